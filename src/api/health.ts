import { type ClusterContext, reach } from "../core/context.ts";
import { installedAs } from "../core/hosts/watcher-files.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import type { Condition } from "../ops/doctor/condition.ts";
import { type HealthOptions, type HealthReading, healthOf } from "../ops/doctor/health.ts";
import { withDeadline } from "../util/async/deadline.ts";
import { messageOf } from "../util/errors.ts";
import { quoteCommand } from "../util/process/shell.ts";
import { compressNames } from "../util/ranges/ranges.ts";

/** How late a backup may be, as a factor of the time between two: making one takes a while. */
const grace = 1.2;

/** How long the place of the backups may take to answer, in milliseconds: whoever lost a cluster is waiting. */
const listMs = 3000;

/** Everything that is wrong with a cluster now. */
export async function health(
  context: ClusterContext,
  observed: Observed,
  options: HealthReading,
  signal: AbortSignal,
): Promise<readonly Condition[]> {
  return (
    await Promise.all([
      healthOf(context, observed, options, signal),
      overdueBackup(context, signal),
      overdueVolumes(context, observed, signal),
      ofWatcher(context, observed, signal),
      exposedWatchers(context, observed),
      ofBalancer(context, observed, options, signal),
    ])
  ).flat();
}

async function ofBalancer(
  context: ClusterContext,
  observed: Observed,
  { balancer }: HealthOptions,
  signal: AbortSignal,
): Promise<readonly Condition[]> {
  if (!context.spec.balancer) return [];
  const { balancerConditions, balancerStatus } = await import("../ops/doctor/balancer.ts");
  const status = (await balancer) ?? (await balancerStatus(context, machinesIn(observed), signal));
  return balancerConditions(context, status, observed);
}

/** Machines with an installed watcher that somebody has opened for tasks without belt. */
function exposedWatchers({ spec }: ClusterContext, { machines }: Observed): readonly Condition[] {
  return machines
    .filter(({ name, node }) => spec.watch?.machines?.includes(name) && node && node.availability !== "drain")
    .map(({ name }) => ({
      kind: "problem",
      name: "nodes",
      machines: [name],
      what: `${name} is not drained, and a task there could read the credentials of its watcher`,
      fix: `belt swarm drain ${name}`,
    }));
}

/** A watched cluster that nobody heals. A watcher that is at work renews the lock instead of its heartbeat. */
async function ofWatcher(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Condition[]> {
  const manager = machinesIn(observed).get(observed.by ?? "");
  if (!context.spec.watch || !manager) return [];
  const condition = (kind: Condition["kind"], what: string, fix: string) => [
    { kind, name: "watcher", what, fix } as const,
  ];
  const installed = context.spec.watch.machines ?? [];
  const [{ livingWatchers, readRecord }, { swarmHolder }, { stalledWatchers }] = await Promise.all([
    import("../core/shared/record.ts"),
    import("../core/run/lock-state.ts"),
    import("../core/shared/older-watchers.ts"),
  ]);
  const ask = async (inner: AbortSignal): Promise<readonly Condition[]> => {
    const { engine } = await reach(context, manager, inner);
    const [record, { nowMs = context.deps.clock.now() }] = await Promise.all([
      readRecord(engine, inner),
      engine.info(inner),
    ]);
    if (record.pausedBy)
      return condition("warning", `the watchers are paused by ${record.pausedBy}`, "belt watch resume");
    const stalls = await stalledWatchers(context, { manager: engine, record }, "now", inner);
    const stalled = livingWatchers(record, nowMs).flatMap((id) => stalls.get(id) ?? []);
    if (stalled.length > 0) return stalled.flatMap(({ what, fix }) => condition("warning", what, fix));
    const living = livingWatchers(record, nowMs).map((id) => record.watchers[id]?.who);
    const silent = installed.filter((name) => !living.includes(installedAs(name)));
    if (living.length > 0 && silent.length === 0) return [];
    const holder = await swarmHolder(context, engine, inner);
    if (holder?.command === "belt watch" && !holder.expired) return [];
    if (silent.length > 0) {
      const what = `no watcher on ${compressNames(silent)} has been heard from for three minutes`;
      const fix = quoteCommand(["belt", "watch", "install", compressNames(silent)]);
      return condition("warning", living.length > 0 ? what : `${what}, so nothing is healed`, fix);
    }
    return condition("warning", "no watcher has been heard from for three minutes, so nothing is healed", "belt watch");
  };
  const late = { ms: listMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([manager]) };
  return await withDeadline(late, context.deps.clock, signal, ask).catch((error: unknown) => {
    signal.throwIfAborted();
    return condition("unknown", `cannot tell whether a watcher runs: ${messageOf(error)}`, "belt watch status");
  });
}

/** What is wrong if the cluster file says how often volumes are backed up, and that has not passed for longer. */
async function overdueVolumes(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Condition[]> {
  const { everyMs } = context.spec.backup?.volumes ?? {};
  const manager = everyMs === undefined ? undefined : machinesIn(observed).get(observed.by ?? "");
  if (everyMs === undefined || !manager) return [];
  const { backupCommand: fix, readVolumeRecord } = await import("../ops/volumes/record.ts");
  const condition = (kind: Condition["kind"], what: string) => [{ kind, name: "backup", what, fix } as const];
  const late = { ms: listMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([manager]) };
  try {
    const { backedUpAt } = await withDeadline(late, context.deps.clock, signal, async (inner) =>
      readVolumeRecord((await reach(context, manager, inner)).engine, inner),
    );
    if (backedUpAt === undefined) return condition("warning", "no backup of all volumes has passed yet");
    const isLate = context.deps.clock.now() - Date.parse(backedUpAt) > everyMs * grace;
    return isLate ? condition("warning", `the last backup of all volumes is from ${backedUpAt.slice(0, 19)}Z`) : [];
  } catch (error) {
    signal.throwIfAborted();
    return condition("unknown", `cannot tell how old the backups of volumes are: ${messageOf(error)}`);
  }
}

/** What is wrong if the cluster file says how often backups are made, and the newest is older. */
async function overdueBackup(context: ClusterContext, signal: AbortSignal): Promise<readonly Condition[]> {
  const { spec, deps } = context;
  const { name, backup } = spec;
  if (backup?.everyMs === undefined) return [];
  const [{ storeOf }, { backupsIn }] = await Promise.all([
    import("./backup-store.ts"),
    import("../ops/backup/store.ts"),
  ]);
  const { place } = storeOf(context, deps);
  const condition = (kind: Condition["kind"], what: string) => [{ kind, name: "backup", what } as const];
  try {
    const late = { ms: listMs, what: "no answer" };
    const [newest] = await withDeadline(late, deps.clock, signal, (inner) => backupsIn(place, name, inner));
    if (!newest) return condition("warning", `there is no backup of ${name} in ${place.name}; belt backup makes one`);
    if (newest.at < (await context.keyring.rotatedMs()))
      return condition(
        "warning",
        `the newest backup of ${name} has keys that were replaced since; belt backup makes a new one`,
      );
    const ageMs = deps.clock.now() - newest.at;
    if (ageMs <= backup.everyMs * grace) return [];
    const age = `${Math.floor(ageMs / 3_600_000)} h old`;
    return condition(
      "warning",
      `the newest backup of ${name} is ${age}; belt backup timer prints a timer that makes them`,
    );
  } catch (error) {
    signal.throwIfAborted();
    return condition(
      "unknown",
      `cannot tell how old the newest backup of ${name} is: ${place.name}: ${messageOf(error)}`,
    );
  }
}
