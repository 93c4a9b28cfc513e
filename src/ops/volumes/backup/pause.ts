/**
 * The pause of services for a backup. The cluster's lock is held only to stop them. A lease on their stack then keeps its deploys waiting,
 * and shows that the backup lives. They start again without the lock, which another command may hold for hours.
 */
import { isDeepStrictEqual } from "node:util";
import { emit, type LiveCluster } from "../../../core/context.ts";
import type { Managers } from "../../../core/observe/managers.ts";
import { whenFree } from "../../../core/run/lock-wait.ts";
import { findLease, holderOf, leaseLabel, requireUnleased, stackLease } from "../../../core/run/stack-lease.ts";
import type { Held } from "../../../core/run/under-lock.ts";
import { hasOlderBackupWatcher } from "../../../core/shared/older-watchers.ts";
import { LockHeld } from "../../../state/lock/folder-lock.ts";
import { despiteConflicts } from "../../../swarm/conflict.ts";
import type { ManagerApi, RawObject, ServiceSpecs } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { listServices } from "../../../swarm/stacks/live.ts";
import { stackLabel } from "../../../swarm/stacks/spec.ts";
import { type Halt, haltedSpec, haltLabel, haltOf, refuseHalted, resumedSpec } from "../../../swarm/tasks/data-spec.ts";
import { objectAt } from "../../../swarm/tasks/previous-spec.ts";
import { holdingSpec, keepingPrevious } from "../../../swarm/tasks/temporary-spec.ts";
import { BeltError } from "../../../util/errors.ts";
import { releaseReturned } from "../../drain/held-services.ts";
import { backupCommand } from "../record.ts";
import { ServiceGroup, usualStartMs } from "../services.ts";
import { type Mounter, type Survey, servicesOn, survey } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";

/** How long a backup waits for a deploy of the same stack, or for another backup's pause, in milliseconds. */
const patienceMs = 600_000;

/** A service that a backup has stopped. */
export interface Paused extends ServiceSpecs {
  readonly halt: Halt;
}

/** Files that must not change while they are copied. */
interface Resting {
  readonly host: VolumeHost;
  readonly volumes: readonly string[];
}

interface Pause extends Resting {
  /** The services to stop. `host` has just been read. */
  readonly stopsIn: (seen: Survey) => readonly Mounter[];
}

/** The services that backups have stopped, whether those still run or not. */
export async function pausedServices({ calls }: Managers, signal: AbortSignal): Promise<readonly Paused[]> {
  return (await listServices(calls, { label: [haltLabel] }, signal)).flatMap((service) => {
    const halt = haltOf(service.spec);
    return halt?.command === backupCommand ? { ...service, halt } : [];
  });
}

/**
 * Stops services, copies, and starts them again whatever happens. It ends without the lock.
 *
 * @throws BeltError `volume.failed` if they did not stay stopped, so that the copy is worthless, or do not run afterwards.
 */
export async function whileStopped(held: Held, pause: Pause, copy: () => Promise<void>): Promise<void> {
  const { context, signal } = held;
  const { host, volumes } = pause;
  await using _lock = { [Symbol.asyncDispose]: held.unlock };
  const { managers, stops } = await lockFor(held, pause);
  const stacks = new Set(stops.map(({ spec }) => stackOf(spec)));
  const leases = new Map([...stacks].map((stack) => [stack, stackLease(context, { managers, stack }, signal)]));
  await using _leases = {
    [Symbol.asyncDispose]: async () => {
      for (const lease of leases.values()) await lease[Symbol.asyncDispose]();
    },
  };
  for (const lease of leases.values()) await lease.take(held.holder);
  const names = stops.map(({ name }) => name);
  const group = new ServiceGroup(context, managers, names);
  const own = async (inner: AbortSignal): Promise<readonly Paused[]> =>
    (await pausedServices(managers, inner)).filter(({ halt }) =>
      leases.values().some(({ name }) => name === halt.lease),
    );
  // A service that was scaled up and down again has the same spec, but another previous one.
  const readSpecs = async () => new Map((await own(signal)).map(({ id, spec, previous }) => [id, [spec, previous]]));
  const tasks = await managers.tasks.list(host.node?.id, signal);
  const keepsLock = await hasOlderBackupWatcher(context, managers, signal);
  if (names.length > 0) emit(context, { event: "note", message: `stopping ${names.join(", ")} for the backup` });
  try {
    const halt = { command: backupCommand, node: host.node?.hostname ?? host.name };
    await group.scaleDown((spec) => haltedSpec(spec, { ...halt, lease: leases.get(stackOf(spec))?.name }), signal);
    const before = await readSpecs();
    if (!keepsLock) await held.unlock();
    await group.awaitStopped(host, { volumes, tasks }, signal);
    await whileUnused(pause, copy, signal);
    if (before.size < names.length || !isDeepStrictEqual(before, await readSpecs()))
      throw disturbed(volumes, `${names.join(", ")} was started or updated`);
  } finally {
    await resume(held, managers, await own(new AbortController().signal));
  }
}

/** Copies files that nothing writes. @throws BeltError `volume.failed` if a container that may write them ran meanwhile. */
export async function whileUnused(
  { host, volumes }: Resting,
  copy: () => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const writers = () =>
    host
      .usersOf(volumes)
      .filter(({ mounts }) => !mounts.filter(({ source }) => volumes.includes(source)).every((one) => one.isReadOnly));
  const ended = new Set(writers().flatMap(({ name, isRunning }) => (isRunning ? [] : name)));
  const early = writers().find(({ isRunning }) => isRunning);
  if (!early) await copy().then(() => host.read(signal));
  const writer = writers().find(({ name, isRunning }) => isRunning || !ended.has(name));
  if (writer) throw disturbed(volumes, `${writer.name} ran`);
}

function disturbed(volumes: readonly string[], what: string): BeltError {
  return new BeltError(
    "volume.failed",
    `${what} during the backup of ${volumes.join(", ")}, so that backup was discarded`,
    {
      hint: "Run the same command again.",
    },
  );
}

/** Takes the lock at a moment when no other command is at work on the services' stacks. */
async function lockFor(
  { context, relock, unlock, signal }: Held,
  { host, volumes, stopsIn }: Pause,
): Promise<Pick<Survey, "managers"> & { readonly stops: readonly Mounter[] }> {
  const attempt = async () => {
    await relock();
    const seen = await survey(context, signal);
    const { managers } = seen;
    const [leases] = await Promise.all([managers.configs.list(leaseLabel, signal), host.read(signal)]);
    const binds = ({ mounts, spec, tasks }: Mounter): boolean =>
      mounts.some(({ kind, source }) => kind === "bind" && volumes.includes(source)) &&
      (tasks.some(({ nodeId }) => nodeId === host.node?.id) || haltOf(spec)?.node === host.node?.hostname);
    const users = [...servicesOn(seen, host, volumes), ...seen.services.filter(binds)];
    try {
      for (const name of new Set(users.map(({ spec }) => stackOf(spec)))) {
        const objects = leases.filter(({ labels }) => labels[stackLabel] === name);
        await requireUnleased(context, { managers, live: { name, objects } }, signal);
      }
    } catch (error) {
      await unlock();
      throw error;
    }
    for (const { spec } of users) refuseHalted(spec);
    return { managers, stops: stopsIn(seen) };
  };
  return await whenFree(context, () => patienceMs, signal, attempt).catch((error: unknown) => {
    // A stack that stays busy must not end the backups of the others.
    throw error instanceof LockHeld && error.part ? stayedBusy(error, volumes) : error;
  });
}

function stayedBusy(error: LockHeld, volumes: readonly string[]): BeltError {
  return new BeltError("volume.failed", `cannot back up ${volumes.join(", ")}: ${error.message}`, {
    hint: "Wait for that command to finish, then run the same command again.",
  });
}

/** A service outside any stack is leased under its own name. */
function stackOf(spec: RawObject): string {
  return String(objectAt(spec, "Labels")[stackLabel] ?? spec["Name"]);
}

/** Whether the backup that has stopped a service still renews its lease, and what that lease says. */
export async function leaseOf(
  context: Pick<LiveCluster, "deps">,
  manager: ManagerApi,
  { halt }: Paused,
  signal: AbortSignal,
): Promise<{ readonly isAlive: boolean; readonly renewal: string }> {
  const lease = halt.lease === undefined ? undefined : await findLease(manager, halt.lease, signal);
  const holder = lease && (await holderOf(context, manager, lease, signal));
  return { isAlive: holder !== undefined, renewal: lease?.labels[leaseLabel] ?? "" };
}

/** Starts a service again if the backup that stopped it is dead. */
export async function resumeAbandoned(held: Held, managers: Survey["managers"], name: string): Promise<void> {
  const { context, signal } = held;
  await held.relock(); // a backup of belt 0.3 has no lease, and holds the lock instead
  const paused = (await pausedServices(managers, signal)).find((one) => one.name === name);
  if (paused && !(await leaseOf(context, managers, paused, signal)).isAlive) await resume(held, managers, [paused]);
}

/**
 * Gives a service its replicas back, on the node with its data. One compare-and-set does that, so it needs no lock.
 *
 * @returns false if that pause had ended already.
 */
export async function endPause(manager: ManagerApi, { id, halt }: Paused, signal: AbortSignal): Promise<boolean> {
  const { node: hostname } = halt;
  const machine = machineNameOf(
    (await manager.nodes.list(signal)).find((node) => node.hostname === hostname) ?? { hostname },
  );
  const hold = {
    homes: [hostname],
    ...(machine !== hostname && { machines: [machine] }),
    constraints: [`node.hostname==${hostname}`],
  };
  return await despiteConflicts(async () => {
    const now = await manager.services.specs(id, signal);
    if (!now || !isDeepStrictEqual(haltOf(now.spec), halt)) return false;
    await manager.services.replaceSpec(now, holdingSpec(resumedSpec(keepingPrevious(now)), hold), signal);
    return true;
  });
}

/** Ends pauses, and frees the services of their nodes once they run. That also happens after Ctrl-C. */
async function resume(held: Held, managers: Survey["managers"], paused: readonly Paused[]): Promise<void> {
  if (paused.length === 0) return;
  const { context } = held;
  const { signal: never } = new AbortController();
  for (const one of paused) await endPause(managers, one, never);
  await held.unlock();
  const signal = held.signal.aborted ? never : held.signal;
  const names = paused.map(({ name }) => name);
  const group = new ServiceGroup(context, managers, names);
  const verdict = await group.awaitSteady(names, usualStartMs, signal);
  await held.relock();
  await group.settle(signal);
  if (typeof verdict === "string")
    throw new BeltError("volume.failed", `after its backup, ${verdict}`, {
      hint: `See its tasks: belt ps ${names.join(" ")}`,
    });
  await releaseReturned(context, managers, signal);
}
