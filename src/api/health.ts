import { type ClusterContext, reach } from "../core/context.ts";
import { type Picture, takePicture } from "../core/health/picture.ts";
import { installedAs, tasklessWatchers } from "../core/hosts/watcher-files.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import { knownOperators } from "../ops/access/operators.ts";
import { type Condition, conditionOf } from "../ops/doctor/condition.ts";
import { type HealthReading, healthOf } from "../ops/doctor/health.ts";
import { withDeadline } from "../util/async/deadline.ts";
import { messageOf } from "../util/errors.ts";
import { belt, type Finding, problem, unknown, warning } from "../util/finding.ts";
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
  const picture = takePicture(context, observed, options, signal);
  const found = await Promise.all([
    healthOf(context, observed, { ...options, picture }, signal),
    options.allDisks
      ? import("../core/health/encryption.ts").then((one) => one.encryptionFindings(context, observed, signal))
      : [],
    overdueBackup(context, signal),
    ofAccess(context, observed, signal),
    ofVolumes(context, observed, picture, signal),
    ofWatcher(context, observed, signal),
    exposedWatchers(context, observed),
    picture.then((one) => ofBalancer(context, one, signal)),
    ofRecords(context, picture, options, signal),
  ]);
  return found.flat().map(conditionOf);
}

async function ofAccess(context: ClusterContext, observed: Observed, signal: AbortSignal): Promise<readonly Finding[]> {
  const known = await knownOperators(context).catch(() => undefined); // a plan reports a damaged list
  if (!known?.operators.some(({ ended }) => ended)) return [];
  const { accessFindings, surveyAccess } = await import("../ops/access/survey.ts");
  const survey = await surveyAccess(context, { machines: machinesIn(observed), hasSwarm: !!observed.nodes }, signal);
  return accessFindings(survey).filter(({ code }) => code === "access.ended");
}

async function ofBalancer(
  context: ClusterContext,
  { balancer, observed }: Picture,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (!balancer) return [];
  const findings = (await import("../core/health/balancer.ts")).balancerFindings(context, balancer, observed);
  if (balancer.kind !== "found" || !balancer.settings?.proxyProtocol) return findings;
  const { rejectedHeaders } = await import("../core/health/proxy-header.ts");
  return [...findings, ...(await rejectedHeaders(context, balancer, signal))];
}

/** They are read beside the rest of the picture, so that no other check waits for the DNS service. */
async function ofRecords(
  context: ClusterContext,
  picture: Promise<Picture>,
  { dnsAgeMs = 0 }: HealthReading,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (!context.spec.dns) return [];
  const { recordFindings, recordsStatus } = await import("../core/health/records.ts");
  const records = await recordsStatus(context, context.spec.dns, dnsAgeMs, signal);
  return recordFindings({ ...(await picture), records });
}

/** Machines with an installed watcher that somebody has opened for tasks without belt. */
function exposedWatchers({ spec }: ClusterContext, { machines }: Observed): readonly Finding[] {
  const taskless = tasklessWatchers(spec);
  return machines
    .filter(({ name, node }) => taskless.includes(name) && node && node.availability !== "drain")
    .map(({ name }) =>
      problem(
        "nodes.watcher-exposed",
        [name],
        `${name} is not drained, and a task there could read the credentials of its watcher`,
        belt("swarm drain", name),
      ),
    );
}

/** A watched cluster that nobody heals. A watcher that is at work renews the lock instead of its heartbeat. */
async function ofWatcher(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const manager = machinesIn(observed).get(observed.by ?? "");
  if (!context.spec.watch || !manager) return [];
  const installed = context.spec.watch.machines ?? [];
  const [{ livingWatchers, readRecord }, { swarmHolder }, { stalledWatchers }, { installAdvice }] = await Promise.all([
    import("../core/shared/record.ts"),
    import("../core/run/lock-state.ts"),
    import("../core/shared/older-watchers.ts"),
    import("../core/shared/revision.ts"),
  ]);
  const ask = async (inner: AbortSignal): Promise<readonly Finding[]> => {
    const { engine } = await reach(context, manager, inner);
    const [record, { nowMs = context.deps.clock.now() }] = await Promise.all([
      readRecord(engine, inner),
      engine.info(inner),
    ]);
    if (record.pausedBy)
      return [
        warning("watcher.paused", "watcher", `the watchers are paused by ${record.pausedBy}`, belt("watch resume")),
      ];
    const stalls = await stalledWatchers(context, { manager: engine, record }, "now", inner);
    const stalled = livingWatchers(record, nowMs).flatMap((id) => stalls.get(id) ?? []);
    if (stalled.length > 0) return stalled;
    const living = livingWatchers(record, nowMs).map((id) => record.watchers[id]?.who);
    const silent = installed.filter((name) => !living.includes(installedAs(name)));
    if (living.length > 0 && silent.length === 0) return [];
    const holder = await swarmHolder(context, engine, inner);
    if (holder?.command === "belt watch" && !holder.expired) return [];
    if (silent.length > 0) {
      const what = `no watcher on ${compressNames(silent)} has been heard from for three minutes`;
      const fix = await installAdvice(context, engine, silent, inner);
      return [warning("watcher.silent", "watcher", living.length > 0 ? what : `${what}, so nothing is healed`, fix)];
    }
    const message = "no watcher has been heard from for three minutes, so nothing is healed";
    return [warning("watcher.silent", "watcher", message, belt("watch"))];
  };
  const late = { ms: listMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([manager]) };
  return await withDeadline(late, context.deps.clock, signal, ask).catch((error: unknown) => {
    signal.throwIfAborted();
    const message = `cannot tell whether a watcher runs: ${messageOf(error)}`;
    return [unknown("watcher.unknown", "watcher", message, belt("watch status"))];
  });
}

async function ofVolumes(
  context: ClusterContext,
  observed: Observed,
  picture: Promise<Picture>,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (!context.spec.backup?.volumes) return [];
  const { volumeBackupFindings } = await import("./volume-health.ts");
  return await volumeBackupFindings(context, { observed, picture, timeoutMs: listMs, grace }, signal);
}

/** What is wrong if the cluster file says how often backups are made, and the newest is older. */
async function overdueBackup(context: ClusterContext, signal: AbortSignal): Promise<readonly Finding[]> {
  const { spec, deps } = context;
  const { name, backup } = spec;
  if (context.stale) {
    const what = "the cluster file cannot be read, so backups are not checked, and belt up will not run";
    return [warning("backup.unchecked", name, what, belt("plan").explained("To see why: "))];
  }
  if (backup?.everyMs === undefined) return [];
  const [{ storeOf }, { backupsIn }] = await Promise.all([
    import("./backup-store.ts"),
    import("../ops/backup/store.ts"),
  ]);
  const { place } = storeOf(context, deps);
  try {
    const late = { ms: listMs, what: "no answer" };
    const [newest] = await withDeadline(late, deps.clock, signal, (inner) => backupsIn(place, name, inner));
    if (!newest)
      return [warning("backup.missing", name, `there is no backup of ${name} in ${place.name}; belt backup makes one`)];
    const outdated = `the newest backup of ${name} has keys that were replaced since; belt backup makes a new one`;
    if (newest.at < (await context.keyring.rotatedMs())) return [warning("backup.old-keys", name, outdated)];
    const ageMs = deps.clock.now() - newest.at;
    if (ageMs <= backup.everyMs * grace) return [];
    const age = `${Math.floor(ageMs / 3_600_000)} h old`;
    const overdue = `the newest backup of ${name} is ${age}; belt backup timer prints a timer that makes them`;
    return [warning("backup.overdue", name, overdue)];
  } catch (error) {
    signal.throwIfAborted();
    const message = `cannot tell how old the newest backup of ${name} is: ${place.name}: ${messageOf(error)}`;
    return [unknown("backup.unknown", name, message)];
  }
}
