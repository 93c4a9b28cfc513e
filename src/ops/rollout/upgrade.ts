import { type ClusterContext, emit, machinesByName } from "../../core/context.ts";
import type { KeptEngine } from "../../core/hosts/engine/kept-engine.ts";
import { aptDeadlineMs } from "../../core/hosts/packages/apt.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { refuseBadEngines, warningsFor } from "../../core/plan/known-bad.ts";
import { requireNodes } from "../../core/plan/no-swarm.ts";
import { type PresentView, pickViews } from "../../core/plan/pick.ts";
import type { GuardReport } from "../../core/plan/planned.ts";
import { type Approval, isApproved } from "../../core/run/approval.ts";
import { forgetInterrupted } from "../../core/run/interrupted.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { RolloutChange } from "../../state/journal/rollout-value.ts";
import { flagsFor, undoing } from "../../state/journal/rollouts.ts";
import type { Outcome } from "../../state/result.ts";
import { isMember } from "../../swarm/members.ts";
import { type Move, movesOf } from "../../swarm/tasks/moves.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withProgress } from "../../util/async/wait.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardVolumes, withDataOn } from "../drain/data-guard.ts";
import { readWorkload } from "../drain/move-tasks.ts";
import { overlayWarnings } from "../membership/engine-guard.ts";
import { findUndoable, rolloutToUndo, wayBackAfter } from "./history.ts";
import { noteNotUndone } from "./not-undone.ts";
import { isCordoned, rollOrder } from "./order.ts";
import {
  enginesIn,
  engineUpgrades,
  hostUpgrades,
  keepsTasks,
  type Upgrade,
  type UpgradeKind,
  type WhatToUpgrade,
} from "./packages.ts";
import { closeRollout, namesOf, type RolloutKind, type RolloutOptions, Runner, type RunnerOptions } from "./runner.ts";
import { laterElsewhere } from "./status.ts";
import { engineReturns, forgetSettings, onceRestored, restoreBroken } from "./undo.ts";

/** How many machines look for newer packages at a time. */
const maxAtOnce = 16;

/** What to upgrade on which machines. */
export interface UpgradeTarget {
  readonly what: WhatToUpgrade;
  readonly names: readonly string[];
  /** The engine's version: see {@link engineUpgrades}. */
  readonly to?: string | undefined;
  /** When the rollout to undo was started; by default, it is the last one of the journal. */
  readonly since?: string | undefined;
}

/** How to upgrade machines. Those that the approval has no `upgrade` for are left as they are. */
export interface UpgradeOptions extends UpgradeTarget, RolloutOptions, Approval {
  /** @deprecated Use `actions`. */
  readonly confirmed?: readonly string[] | undefined;
}

/** What an upgrade would do to one machine. */
export interface PlannedUpgrade {
  readonly name: string;
  readonly role: "manager" | "worker" | undefined;
  /** `undefined` if only an interrupted command is left to finish. */
  readonly change: Upgrade | undefined;
  /** What happens to each service with tasks there. */
  readonly moves: readonly Move[];
}

/** The upgrades in their order, without machines that need none, and the guard's verdict on the managers. */
export interface UpgradePlan {
  readonly upgrades: readonly PlannedUpgrade[];
  /** The engine's version on the machines that have it already, by name; empty unless engines are upgraded. */
  readonly current: Readonly<Record<string, string>>;
  readonly guard: GuardReport;
  /** Known faults of the new engines, encrypted overlay networks that are cut meanwhile, and what stays outdated; absent if there are none. */
  readonly warnings?: readonly string[];
}

/** What {@link upgradeMachines} would do. Refreshes apt's lists on the machines, and changes nothing else. */
export async function planUpgrade(
  context: ClusterContext,
  request: UpgradeTarget,
  signal: AbortSignal,
): Promise<UpgradePlan> {
  const { names, what } = request;
  const kind = kindOf(context, request);
  const { observed, due, drained, found } = await findDue(context, kind, request, signal);
  const nodes = drained.flatMap(({ node }) => node ?? []);
  const manager = nodes.length > 0 ? await managerAmong(context, machinesIn(observed), "", signal) : undefined;
  const work =
    manager && (await withDataOn(context, { work: await readWorkload(context, manager, signal), nodes }, signal));
  const upgrades = due.map(({ name, machine, node }) => {
    const role = node && (isMember(node) ? "manager" : "worker");
    return {
      name,
      role,
      change: found.get(machine.id),
      moves: work && node && nodes.includes(node) ? movesOf(work, new Set([node.id])) : [],
    } as const;
  });
  const current = pickViews(names, observed.machines).flatMap(({ name, machine }) => {
    const version = found.get(machine.id) ? undefined : kind.current?.(machine);
    return version === undefined ? [] : [[name, version] as const];
  });
  const allowed: GuardReport = { verdict: "allowed", reasons: [], offer: undefined };
  const foreseen =
    what === "undo"
      ? onceRestored(
          observed,
          due.filter(({ machine }) => found.get(machine.id)),
        )
      : observed;
  const versions = new Map(
    upgrades.flatMap(({ name, change }) => enginesIn([change]).map((to) => [name, to] as const)),
  );
  const later = what === "undo" && observed.nodes && (await laterElsewhere(context, sinceOf(context, request), signal));
  const warnings = [
    ...(later ? [later] : []),
    ...[...new Set(versions.values())].flatMap((to) =>
      warningsFor(to).map(({ what }) => `Docker Engine ${to}: ${what}`),
    ),
    ...(await overlayWarnings(context, observed, versions, signal)),
    ...(kind.warnings?.() ?? []),
  ];
  return {
    upgrades,
    ...(warnings.length > 0 && { warnings }),
    current: Object.fromEntries(current),
    guard: what === "undo" && !observed.nodes ? allowed : judgeChange("upgrade", drained, foreseen),
  };
}

/**
 * Upgrades machines as a rollout that cordons each, unless nothing restarts there. The same command resumes it.
 *
 * @throws BeltError `guard.*`, `engine.install` if a machine has no such version, all before anything is changed.
 */
export async function upgradeMachines(
  context: ClusterContext,
  options: UpgradeOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  // Asked once: the undo's own steps change what the journal says can be undone.
  const request = options.what === "undo" ? { ...options, since: sinceOf(context, options) } : options;
  const results = new RunResults(context);
  const { what, names, confirmed = names } = request;
  const change = changeOf(context, request);
  const before = await machinesByName(context, signal);
  const approved = confirmed.filter((name) =>
    isApproved(request, { action: "upgrade", id: before.get(name)?.id ?? "" }),
  );
  const rollout = { ...request, names: approved, results };
  const later = what === "undo" && (await laterElsewhere(context, sinceOf(context, request), signal));
  if (later) emit(context, { event: "note", message: later });
  // Again at the end: the undo may be what brings the managers back.
  const takeBack = async (): Promise<void> => {
    if (change.kind !== "undo" || !context.spec.watch || later) return;
    await (await import("../../core/shared/revision.ts"))
      .takeBackRevision(context, sinceOf(context, request), signal)
      .catch((error: unknown) => {
        signal.throwIfAborted();
        if (isBeltError(error, "guard.lock")) throw error;
        emit(context, {
          event: "note",
          message: `the watchers may still use the cluster file of the rollout being undone (${messageOf(error)}); correct the file, then run: belt up`,
        });
      });
  };
  await takeBack();
  const found = new Map<string, KeptEngine>();
  const isReady =
    what !== "undo" || (await restoreBroken(context, { ...rollout, found, since: sinceOf(context, request) }, signal));
  const left = isReady ? await upgradeIn(context, { ...rollout, change }, signal) : approved;
  if (what === "undo") await forgetSettings(context, results.failed, signal);
  await noteNotUndone(context, found, signal);
  await takeBack();
  if (left.length === 0) await context.journal.closeOpen(({ on }) => names.includes(on));
  // Nobody is to resume the interrupted commands whose rollouts were undone.
  for (const undone of (left.length === 0 &&
    what === "undo" &&
    findUndoable(context.journal.state.rollouts)?.commands) ||
    [])
    await forgetInterrupted(context.journal, undone.replace("belt ", ""));
  const command = what === "undo" ? undoing : `belt upgrade ${what}`;
  const machines = await machinesByName(context, signal); // some may have died meanwhile
  const isOver = (name: string): boolean => !left.includes(name) && (names.includes(name) || !machines.has(name));
  await closeRollout(context, what, signal, isOver);
  const done = approved.filter((name) => !left.includes(name)).flatMap((name) => machines.get(name) ?? []);
  const there = left.filter((name) => machines.has(name));
  const again = [
    ...command.split(" "),
    ...(what === "undo" ? [] : [compressNames(there)]),
    ...flagsFor({ change, options: request }),
  ];
  const outcome = conclude(context, results, done, there.length > 0 ? quoteCommand(again) : "belt up");
  const back = what === "undo" ? undefined : wayBackAfter(outcome.failures, context.journal);
  return { ...outcome, back };
}

/**
 * {@link upgradeMachines} as a part of another command, by default of `up`. Returns the names of machines that are still to be
 * upgraded.
 */
export async function upgradeIn(
  context: ClusterContext,
  request: UpgradeTarget & RunnerOptions & { readonly results: RunResults; readonly change?: RolloutChange },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { results, change = { kind: "apply", replaces: false } } = request;
  const upgrades = kindOf(context, request, results);
  const { observed, due, drained, found } = await findDue(context, upgrades, request, signal);
  const isBlind = request.what === "undo" && !observed.nodes; // without a manager, no task can move and no quorum is left to lose
  refuseBadEngines(enginesIn([...found.values()]), request);
  if (!isBlind) {
    enforce(judgeChange("upgrade", drained, observed), request.acceptNoSpare);
    await guardVolumes(context, { observed, targets: drained, returns: true }, request, signal);
  }
  const kind: RolloutKind = {
    change,
    phase: upgrades.phase,
    guard: "upgrade",
    method: ({ machine }) => (isBlind ? "alone" : keepsTasks(found.get(machine.id)) ? "live" : "cordon"),
    apply: (view) => upgrades.apply(view, signal),
  };
  const runner = new Runner(context, kind, request, results);
  await runner.run(due, signal);
  return namesOf(due).filter((name) => !runner.done.has(name));
}

function changeOf(context: ClusterContext, target: UpgradeTarget): RolloutChange {
  const { what, to } = target;
  if (what === "undo") return { kind: what, since: sinceOf(context, target) };
  return what === "engine" ? { kind: what, to } : { kind: what };
}

/** @throws BeltError `usage.invalid` if there is no rollout that can be undone. */
function sinceOf({ journal }: ClusterContext, { since }: UpgradeTarget): string {
  return since ?? rolloutToUndo(journal.state.rollouts).startedAt;
}

function kindOf(context: ClusterContext, target: UpgradeTarget, results?: RunResults): UpgradeKind {
  if (target.what === "undo") return engineReturns(context, sinceOf(context, target), results);
  return target.what === "engine" ? engineUpgrades(context, target.to) : hostUpgrades(context);
}

interface Due {
  readonly observed: Observed;
  /** In the order in which they are upgraded. */
  readonly due: readonly PresentView[];
  /** Those of them that are taken out of service. */
  readonly drained: readonly PresentView[];
  /** By machine id. */
  readonly found: ReadonlyMap<string, Upgrade | undefined>;
}

/** The machines that need an upgrade, and those that an interrupted command left without their tasks. */
async function findDue(
  context: ClusterContext,
  kind: UpgradeKind,
  { what, names }: UpgradeTarget,
  signal: AbortSignal,
): Promise<Due> {
  const observed = await observe(context, true, signal);
  if (context.journal.state.swarmId !== undefined && what !== "undo") requireNodes(observed); // undo may be what repairs the managers
  const targets = pickViews(names, observed.machines);
  const pending = new Set(namesOf(targets));
  const wait = {
    ms: aptDeadlineMs * Math.ceil(targets.length / maxAtOnce),
    what: () => `${compressNames([...pending])} did not finish checking for upgrades`,
  };
  const find = async (view: PresentView) =>
    [
      view.machine.id,
      await kind.find(view.machine, signal, isCordoned(view)).finally(() => pending.delete(view.name)),
    ] as const;
  const settled = await withProgress(context.deps, wait, signal, () => mapBounded(targets, maxAtOnce, find));
  signal.throwIfAborted();
  const found = new Map(
    settled.map((result) => {
      if (result.status === "rejected") throw result.reason;
      return result.value;
    }),
  );
  const due = rollOrder(targets.filter((view) => found.get(view.machine.id) || isCordoned(view)));
  return { observed, due, drained: due.filter(({ machine }) => !keepsTasks(found.get(machine.id))), found };
}
