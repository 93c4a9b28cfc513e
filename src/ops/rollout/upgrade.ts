import { type ClusterContext, machinesByName } from "../../core/context.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { faultsOf, refuseBadEngines } from "../../core/plan/known-bad.ts";
import { requireNodes } from "../../core/plan/no-swarm.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import { type PresentView, pickViews } from "../../core/plan/pick.ts";
import type { GuardReport } from "../../core/plan/planned.ts";
import { conclude } from "../../core/run/outcome.ts";
import { flagsOf, type Leniency } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import { isMember } from "../../swarm/members.ts";
import { type Move, movesOf } from "../../swarm/tasks/moves.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { readWorkload } from "../drain/move-tasks.ts";
import { overlayWarnings } from "../membership/engine-guard.ts";
import { rollOrder } from "./order.ts";
import { closeRollout, roll } from "./roll.ts";
import { engineReturns, forgetUndone, restoreStopped } from "./undo.ts";
import { wayBackAfter } from "./undoable.ts";
import { engineUpgrades } from "./upgrade-engine.ts";
import { hostUpgrades } from "./upgrade-hosts.ts";
import { commandFor, enginesIn, type Upgrade, type UpgradeKind, type WhatToUpgrade } from "./upgrade-kind.ts";

/** How many machines look for newer packages at a time. */
const maxAtOnce = 16;

/** What to upgrade on which machines. */
export interface UpgradeTarget {
  readonly what: WhatToUpgrade;
  readonly names: readonly string[];
  /** The engine's version: see {@link engineUpgrades}. */
  readonly to?: string | undefined;
}

/** How to upgrade machines. */
export interface UpgradeOptions extends UpgradeTarget, Leniency {
  /** Those of the machines whose upgrade was confirmed; the others are left as they are. All if absent. */
  readonly confirmed?: readonly string[] | undefined;
  /** How long all services must run again before the next machine, in milliseconds, instead of `rollout.hold` of the file. */
  readonly holdMs?: number | undefined;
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
  /** Known faults of the new engines, and encrypted overlay networks that are cut meanwhile; absent if there are none. */
  readonly warnings?: readonly string[];
}

/** What {@link upgradeMachines} would do. Refreshes apt's lists on the machines, and changes nothing else. */
export async function planUpgrade(
  context: ClusterContext,
  wanted: UpgradeTarget,
  signal: AbortSignal,
): Promise<UpgradePlan> {
  const { names, what } = wanted;
  const mayMend = what === "undo"; // the managers' engines may be what does not run
  const kind = kindOf(context, wanted);
  const { observed, due, found } = await findDue(context, { kind, names, mayMend }, signal);
  const isSwarm = due.some(({ node }) => node);
  const manager = isSwarm ? await managerAmong(context, machinesIn(observed), "", signal) : undefined;
  const work = manager && (await readWorkload(context, manager, signal));
  const upgrades = due.map(({ name, machine, node }) => {
    const role = node && (isMember(node) ? "manager" : "worker");
    return {
      name,
      role,
      change: found.get(machine.id),
      moves: work && node ? movesOf(work, new Set([node.id])) : [],
    } as const;
  });
  const current = pickViews(names, observed.machines).flatMap(({ name, machine }) => {
    const version = found.get(machine.id) ? undefined : kind.current?.(machine);
    return version === undefined ? [] : [[name, version] as const];
  });
  const allowed: GuardReport = { verdict: "allowed", reasons: [], offer: undefined };
  const versions = new Map(
    upgrades.flatMap(({ name, change }) => enginesIn([change]).map((to) => [name, to] as const)),
  );
  const warnings = [
    ...[...new Set(versions.values())].flatMap((to) => faultsOf(to).map(({ what }) => `Docker Engine ${to}: ${what}`)),
    ...(await overlayWarnings(context, observed, versions, signal)),
  ];
  return {
    upgrades,
    ...(warnings.length > 0 && { warnings }),
    current: Object.fromEntries(current),
    guard: mayMend && !observed.nodes ? allowed : judgeChange("upgrade", due, observed),
  };
}

/**
 * Upgrades machines in turn: see {@link roll}. The first failure ends it, and the same command goes on.
 *
 * @throws BeltError `guard.*`, `engine.install` if a machine has no such version, all before anything is changed.
 */
export async function upgradeMachines(
  context: ClusterContext,
  wanted: UpgradeOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  const earlier = context.journal.records.length;
  const results = new RunResults(context);
  const { what, names, confirmed = names } = wanted;
  const isReady = what !== "undo" || (await restoreStopped(context, { names: confirmed, results }, signal));
  const left = isReady ? await upgradeIn(context, { ...wanted, names: confirmed, results }, signal) : confirmed;
  if (left.length === 0) await context.journal.closeOpen(({ on }) => names.includes(on));
  if (left.length === 0 && what === "undo") await forgetUndone(context);
  const command = commandFor(what);
  const machines = await machinesByName(context, signal); // some may have died meanwhile
  const isOver = (name: string): boolean => !left.includes(name) && (names.includes(name) || !machines.has(name));
  await closeRollout(context, `belt ${command}`, isOver);
  const done = confirmed.filter((name) => !left.includes(name)).flatMap((name) => machines.get(name) ?? []);
  const there = left.filter((name) => machines.has(name));
  const resumeCommand = [
    ...command.split(" "),
    ...(what === "undo" ? [] : [compressNames(there)]),
    ...flagsFor(wanted),
  ];
  const outcome = conclude(
    context,
    results,
    done,
    quoteCommand(["belt", ...(there.length > 0 ? resumeCommand : ["up"])]),
  );
  const back = what === "undo" ? undefined : wayBackAfter(outcome.failures, context.journal.records, earlier);
  return { ...outcome, back };
}

/** {@link upgradeMachines} as a part of another command. Returns the names of machines that are still to be upgraded. */
export async function upgradeIn(
  context: ClusterContext,
  wanted: UpgradeOptions & { readonly results: RunResults },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { holdMs, results } = wanted;
  const kind = kindOf(context, wanted);
  const { observed, due, found } = await findDue(context, { kind, names: wanted.names }, signal);
  refuseBadEngines(enginesIn([...found.values()]), wanted);
  enforce(judgeChange("upgrade", due, observed), wanted.acceptNoSpare);
  await guardVolumes(context, { observed, targets: due, returns: true }, wanted, signal);
  const work = { phase: kind.phase, flags: flagsFor(wanted), work: (view: PresentView) => kind.apply(view, signal) };
  const done = await roll(context, due, { overrides: wanted, holdMs, results, ...work }, signal);
  return due.map(({ name }) => name).filter((name) => !done.some((one) => one.name === name));
}

/** The options of the command that goes on. */
function flagsFor(wanted: UpgradeOptions): readonly string[] {
  const { to, holdMs } = wanted;
  return [
    ...(to === undefined ? [] : ["--to", to]),
    ...(holdMs === undefined ? [] : ["--hold", `${holdMs / 1000}s`]),
    ...flagsOf(wanted, true),
  ];
}

function kindOf(context: ClusterContext, { what, to }: UpgradeTarget): UpgradeKind {
  if (what === "undo") return engineReturns(context);
  return what === "engine" ? engineUpgrades(context, to) : hostUpgrades(context);
}

interface Finding {
  readonly kind: UpgradeKind;
  readonly names: readonly string[];
  /** Whether it is enough to find them, although no manager answers. */
  readonly mayMend?: boolean;
}

interface Due {
  readonly observed: Observed;
  /** In the order in which they are upgraded. */
  readonly due: readonly PresentView[];
  /** By machine id. */
  readonly found: ReadonlyMap<string, Upgrade | undefined>;
}

/** The machines that need an upgrade, and those that an interrupted command left without their tasks. */
async function findDue(
  context: ClusterContext,
  { kind, names, mayMend = false }: Finding,
  signal: AbortSignal,
): Promise<Due> {
  const observed = await observe(context, true, signal);
  if (context.journal.state.swarmId !== undefined && !mayMend) requireNodes(observed);
  const targets = pickViews(names, observed.machines);
  const settled = await mapBounded(
    targets,
    maxAtOnce,
    async ({ machine }) => [machine.id, await kind.find(machine, signal)] as const,
  );
  signal.throwIfAborted();
  const found = new Map(
    settled.map((result) => {
      if (result.status === "rejected") throw result.reason;
      return result.value;
    }),
  );
  const due = targets.filter(({ machine, node }) => found.get(machine.id) || (node && wasCordoned(node)));
  return { observed, due: rollOrder(due), found };
}
