import {
  answerDeadlineMs,
  bootDeadlineMs,
  type ClusterContext,
  emit,
  type LiveCluster,
  reach,
} from "../../core/context.ts";
import { recordEngine } from "../../core/hosts/cluster-engine.ts";
import { keepEngine } from "../../core/hosts/engine/kept-engine.ts";
import { findUpgrade } from "../../core/hosts/packages/upgrade-engine.ts";
import type { HostUpgrade } from "../../core/hosts/packages/upgrade-packages.ts";
import { findHostUpgrade, upgradePackages } from "../../core/hosts/packages/upgrade-packages.ts";
import { runSteps } from "../../core/hosts/run-steps.ts";
import { settingsDigests } from "../../core/hosts/settings-drift.ts";
import { upgradeSteps } from "../../core/hosts/steps/index.ts";
import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import { guardElection } from "../../core/observe/manager-state.ts";
import { observe } from "../../core/observe/observe.ts";
import { type EngineUpgrade, type RuntimeChange, upgradeText } from "../../core/plan/engine-upgrade.ts";
import { matchesVersion } from "../../core/plan/engine-versions.ts";
import { faultOf, wayOut } from "../../core/plan/known-bad.ts";
import { settingsLabel } from "../../core/plan/owned-labels.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Phase } from "../../state/events.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { hasLargeSnapshot } from "../membership/engine-guard.ts";
import { noteSettings } from "../membership/reach-again.ts";
import { findUndoable } from "./history.ts";

/** What an upgrade changes on a machine: the versions of its engine and runtime, or its packages; or what an engine goes back to. */
export type Upgrade =
  | { readonly from: string; readonly to: string; readonly runtime?: readonly RuntimeChange[] }
  | HostUpgrade
  | { readonly former: string };

/** Docker Engine, or all other packages; or engines that go back to what they were before the last rollout. */
export type WhatToUpgrade = "engine" | "hosts" | "undo";

/** One kind of upgrade. */
export interface UpgradeKind {
  readonly phase: Phase;
  /** Looks for an upgrade, and installs nothing. `undefined` if the machine is up to date. */
  readonly find: (machine: Machine, signal: AbortSignal, isCordoned: boolean) => Promise<Upgrade | undefined>;
  /** The engine's version on a machine that was found up to date; absent if that is not what is upgraded. */
  readonly current?: (machine: Machine) => string | undefined;
  /** What `find` has found to be outdated, but this kind does not upgrade. */
  readonly warnings?: () => readonly string[];
  /** Upgrades a machine, which has no tasks unless it {@link keepsTasks}, and resolves with what was done, in a few words. */
  readonly apply: (view: PresentView, signal: AbortSignal) => Promise<string>;
}

/** Whether an upgrade is known to restart nothing, so that its node is not drained. */
export function keepsTasks(upgrade: Upgrade | undefined): boolean {
  return upgrade !== undefined && "inPlace" in upgrade;
}

/** The versions of Docker Engine that these upgrades bring. One of only the runtime brings none. */
export function enginesIn(upgrades: readonly (Upgrade | undefined)[]): readonly string[] {
  return upgrades.flatMap((upgrade) => (upgrade && "to" in upgrade && upgrade.to !== upgrade.from ? [upgrade.to] : []));
}

/**
 * Upgrades of Docker Engine, containerd and runc.
 *
 * @param to such as `29.1`. Absent: `engine.version` of the cluster file, else the newest known-good version on each machine.
 * @throws BeltError `usage.invalid` for another version than the file's.
 */
export function engineUpgrades(context: ClusterContext, to: string | undefined): UpgradeKind {
  const { version } = context.spec.engine;
  if (to !== undefined && version !== undefined && !matchesVersion(to, version))
    throw new BeltError("usage.invalid", `the cluster file wants Docker Engine ${version}, not ${to}`, {
      reason: "setting",
      hint: `To change the pinned version: ${quoteCommand(["belt", "cluster", "update", `engine.version=${to}`])}`,
    });
  const found = new Map<Machine["id"], EngineUpgrade>();
  return {
    phase: "engine",
    find: async (machine, signal) => {
      const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
      const upgrade = await findUpgrade({ connection, engineSpec: context.spec.engine }, to ?? version, signal);
      found.set(machine.id, upgrade);
      const { from, runtime, isInstalled } = upgrade;
      return isInstalled ? undefined : { from, to: upgrade.to, ...(runtime && { runtime }) };
    },
    current: ({ id }) => found.get(id)?.from,
    apply: async (view, signal) => {
      const upgrade = found.get(view.machine.id);
      return upgrade ? await install(context, view, upgrade, signal) : "";
    },
  };
}

/** Installs an engine on a machine without tasks, and starts it with the settings of the cluster file. */
async function install(
  context: ClusterContext,
  view: PresentView,
  upgrade: EngineUpgrade,
  signal: AbortSignal,
): Promise<string> {
  const { machine, node } = view;
  const session = await reach(context, machine, signal);
  await keepBefore(context, { ...view, withRuntime: true }, signal);
  const host = { session, operation: "bootstrap", isNew: false, isNode: node !== undefined } as const;
  const engine = { ...context.spec.engine, install: "auto" } as const; // whoever asks for an upgrade wants the packages
  const { facts } = await runSteps(
    { ...context, spec: { ...context.spec, engine } },
    host,
    upgradeSteps(upgrade),
    signal,
  );
  await recordEngine(context.journal, upgrade.engine);
  const digest = await settingsDigests(context);
  if (digest && node?.labels[settingsLabel] !== undefined)
    await noteSettings(context, view, digest(machine, facts.engineVersion ?? "", facts), signal);
  return upgrade.isInstalled ? upgrade.to : upgradeText(upgrade);
}

/**
 * Gives a machine a known-good engine before this state is restored there, if its own would damage the snapshot by sending it. The cluster
 * file is not asked: the manager cannot take its new address otherwise.
 *
 * @throws BeltError `engine.install`, `engine.unfit`
 */
export async function upgradeSender(
  context: ClusterContext,
  session: Session,
  archive: Buffer,
  signal: AbortSignal,
): Promise<void> {
  const { connection, engine, machine } = session;
  const { version } = await engine.info(signal);
  const fault = faultOf(version, "snapshots");
  if (!fault || !hasLargeSnapshot(archive)) return;
  const engineSpec = { ...context.spec.engine, install: "auto", version: undefined } as const;
  const upgrade = await findUpgrade({ connection, engineSpec }, undefined, signal);
  if (faultOf(upgrade.to, "snapshots"))
    throw new BeltError(
      "engine.install",
      `${machine.name}: apt offers no Docker Engine version without this bug: ${fault.what}`,
    );
  const message = `Docker Engine ${version} would damage the large Raft snapshot when this manager moves to its new address, so it is upgraded to ${upgrade.to} first. For the other machines: ${wayOut(context.spec.engine, { ...fault, better: upgrade.to })}`;
  emit(context, { event: "note", machine: machine.name, message });
  const host = { session, operation: "bootstrap", isNew: false, isNode: true } as const;
  await runSteps({ ...context, spec: { ...context.spec, engine: engineSpec } }, host, upgradeSteps(upgrade), signal);
}

type Upgrading = Pick<ClusterContext, "deps" | "journal" | "sessions" | "spec">;

/** How long a machine may take to reboot: large servers test their memory first. */
const rebootMs = 15 * 60_000;

/** Upgrades of all packages but those on hold, such as the engine's, with a reboot where that is needed. */
export function hostUpgrades(context: Upgrading): UpgradeKind {
  const { journal, sessions, spec } = context;
  const behind = new Map<string, string>();
  const examined = new Map<Machine["id"], readonly string[]>();
  return {
    phase: "host",
    find: async (machine, signal, isCordoned) => {
      // An interrupted command may have told it to reboot a moment ago.
      const connection = await sessions.connect(machine, bootDeadlineMs, signal);
      const { heldBack, inPlace, ...upgrade } = await findHostUpgrade({ connection, engineSpec: spec.engine }, signal);
      if (heldBack.length > 0) behind.set(machine.name, heldBack.join(" and "));
      if (inPlace && !isCordoned) {
        examined.set(machine.id, inPlace);
        return { ...upgrade, inPlace };
      }
      return upgrade.packages.length > 0 || upgrade.needsReboot ? upgrade : undefined;
    },
    warnings: () =>
      [...Map.groupBy(behind.keys(), (name) => behind.get(name))].map(([packages, some]) => {
        const names = compressNames(some);
        return `${packages} on ${names} will stay outdated. To upgrade: ${quoteCommand(["belt", "upgrade", "engine", names])}`;
      }),
    apply: async ({ machine }, signal) => {
      const connection = await sessions.connect(machine, answerDeadlineMs, signal);
      const inPlace = examined.get(machine.id);
      const upgrade = () => upgradePackages({ connection, engineSpec: spec.engine }, inPlace, signal);
      if (!(await journal.around("bootstrap", machine.name, upgrade))) return "packages upgraded";
      if (inPlace) {
        const message = `needs a reboot that was not in the plan. To move its tasks and reboot it: ${belt("upgrade hosts", machine.name)}`;
        emit(context, { event: "note", machine: machine.name, message });
        return "packages upgraded, reboot due";
      }
      await journal.around("power", machine.name, () => reboot(context, machine, signal));
      return "packages upgraded, rebooted";
    },
  };
}

/** Reboots a machine from inside, which every provider allows, and waits until it answers again. */
async function reboot(context: Upgrading, machine: Machine, signal: AbortSignal): Promise<void> {
  const { sessions } = context;
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  const before = field(await mustRunScript(connection, rebootScript, signal), "boot");
  await sessions.drop(machine);
  sessions.expectBoot(machine);
  const isBack = async (inner: AbortSignal): Promise<boolean> => {
    await using fresh = await sessions.fresh(machine, answerDeadlineMs, inner);
    return field(await mustRunScript(fresh, bootScript, inner), "boot") !== before;
  };
  const hint = `See why with: belt console ${machine.name}`;
  await until(context, `${machine.name} did not come back from its reboot`, signal, isBack, { ms: rebootMs, hint });
}

const bootScript = { title: "read the boot ID", text: 'say boot "$(cat /proc/sys/kernel/random/boot_id)"' };

/** A moment later, so that this script can end first. */
const rebootScript = { title: "reboot", text: `${bootScript.text}\nsystemd-run -q --on-active=1 systemctl reboot` };

/**
 * Keeps on a machine what its engine is before it is changed, for `belt rollout undo`. What was kept in an earlier rollout stays if
 * that was neither finished nor undone: this one may begin with engines that it has broken.
 *
 * @throws BeltError `swarm.damaged` if the engine leads, and its restart could let a damaged manager take over.
 */
export async function keepBefore(
  context: LiveCluster,
  { machine, node, withRuntime = false }: PresentView & { readonly withRuntime?: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { journal, sessions } = context;
  await guardElection(context, [{ node }], async () => (await observe(context, true, signal)).machines, signal);
  const rollout = findUndoable(journal.state.rollouts)?.startedAt;
  if (rollout === undefined) return;
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  await keepEngine(connection, { rollout, label: node?.labels[settingsLabel] ?? "", withRuntime }, signal);
}
