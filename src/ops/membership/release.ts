import { type ClusterContext, emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { planEngineRelease, releaseEngine } from "../../core/hosts/engine/release-engine.ts";
import { readNodeCertificate } from "../../core/hosts/swarm-state.ts";
import { removeWatcher } from "../../core/hosts/watcher-files.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine, RemoveOutcome } from "../../providers/provider.ts";
import { placeName } from "../../state/journal/resource-place.ts";
import type { Engine } from "../../swarm/engine.ts";
import { clusterLabel } from "../../swarm/identity.ts";
import { throughElection } from "../../swarm/managers.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { forceLeave } from "./force-leave.ts";

/** How many hosts are released at a time. */
const maxAtOnce = 16;

/** How long an engine may take to start a swarm, in milliseconds. */
const initMs = 30_000;

const leftBehind =
  "the host was not cleaned up: if it comes back, it still has the cluster's SSH key, certificates, registry logins and firewall";

/**
 * Undoes beltkit's changes on machines that continue to exist without the cluster: they leave the cluster's swarm, if they are
 * still in it, and their engines get their own configuration back. A host without any of our changes is left alone.
 *
 * @returns the hosts that failed; they must stay in the cluster's records.
 */
export async function releaseMachines(
  context: LiveCluster,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const taken = machines.filter(({ given }) => given?.taken && !given.abandoned);
  const all = [...(await machinesByName(context, signal)).values(), ...taken];
  const ours = new Set(all.flatMap(({ privateAddress, publicAddress }) => [privateAddress, publicAddress]));
  for (const { name, given } of machines)
    if (given?.taken && given.abandoned) emit(context, { event: "note", machine: name, message: leftBehind });
  const results = await mapBounded(taken, maxAtOnce, (machine) => release(context, { machine, ours }, signal));
  signal.throwIfAborted();
  return taken.flatMap((machine, index): readonly RemoveOutcome[] => {
    const result = results[index];
    if (result?.status !== "rejected") return [];
    const { reason } = result;
    return [{ kind: "failed", machine, error: reason instanceof Error ? reason : new Error(messageOf(reason)) }];
  });
}

interface Releasing {
  readonly machine: Machine;
  /** The addresses of all machines of the cluster. */
  readonly ours: ReadonlySet<string | undefined>;
}

async function release(
  context: Pick<ClusterContext, "deps" | "id" | "journal" | "sessions" | "spec">,
  { machine, ours }: Releasing,
  signal: AbortSignal,
): Promise<void> {
  const session = await reach(context, machine, signal).catch((error: unknown) => {
    throw wayOut(machine, error);
  });
  if (context.spec.watch) await removeWatcher(session.connection, context.spec.name, signal);
  if (context.journal.state.places.has(placeName({ at: "haproxy", group: machine.group }))) {
    const { removeHaproxy } = await import("../../core/resources/haproxy/host.ts");
    await removeHaproxy(session.connection, signal);
  }
  const plan = await planEngineRelease(session.connection, signal);
  const running = await leaveAndCount(context, { session, ours }, signal);
  await releaseEngine(session.connection, { ...plan, restart: running === 0 }, signal);
  if (running > 0 && plan.isNeeded)
    emit(context, {
      event: "note",
      machine: machine.name,
      message: `${running} containers are running, so the engine was not restarted: it uses its own configuration again after its next restart`,
    });
}

function wayOut({ name, user, clusterName }: Machine, error: unknown): unknown {
  if (isBeltError(error, "ssh.host-key"))
    return new BeltError(error.code, error.message, {
      hint: `If the host was reinstalled, or another operator adopted it again: belt release ${name} --force, which leaves the host as it is`,
      cause: error,
    });
  if (!isBeltError(error, "ssh.unreachable")) return error;
  return new BeltError(error.code, error.message, {
    hint: `If the host is gone for good: belt release ${name} --force, which leaves the host as it is. If it comes back, remove the line of belt-${clusterName} from ~${user}/.ssh/authorized_keys there`,
    retryable: error.retryable,
    cause: error,
  });
}

/** Marks a host that does not answer as abandoned: nothing on it is undone. */
export function abandoned(machine: Machine): Machine {
  const { given, state } = machine;
  return given && state.kind === "failed" ? { ...machine, given: { ...given, abandoned: true } } : machine;
}

/** Leaves the cluster's swarm; resolves with how many containers run afterwards. 0 if no engine answers. */
async function leaveAndCount(
  context: Pick<ClusterContext, "deps" | "id" | "journal">,
  { session, ours }: { readonly session: Session; readonly ours: Releasing["ours"] },
  signal: AbortSignal,
): Promise<number> {
  const { engine } = session;
  try {
    const swarmId = context.journal.state.swarmId ?? (await unrecordedSwarm(context, engine, signal));
    if (swarmId !== undefined && (await isIn(session, { swarmId, ours }, signal)))
      await forceLeave(context, session, signal);
    return (await engine.info(signal)).containersRunning;
  } catch (error) {
    signal.throwIfAborted();
    if (isBeltError(error, "engine.unreachable")) return 0;
    throw error;
  }
}

/** The id of a swarm that an interrupted command started on this engine; the engine may still be at it. */
async function unrecordedSwarm(
  { deps: { clock }, id, journal }: Pick<ClusterContext, "deps" | "id" | "journal">,
  engine: Engine,
  signal: AbortSignal,
): Promise<string | undefined> {
  const isBegun = journal.records.some(
    (one) => one.kind === "intent" && one.operation === "init" && one.on === engine.name,
  );
  if (!isBegun) return undefined;
  const local = await poll(
    { clock },
    { ms: initMs, what: `${engine.name} did not finish creating its swarm` },
    signal,
    async () => {
      const { swarm } = await engine.info(signal);
      return swarm.state === "pending" ? undefined : swarm;
    },
  );
  if (!local?.isManager) return undefined;
  const swarm = await throughElection(clock, signal, () => engine.swarm.inspect(signal));
  return swarm.labels[clusterLabel] === id ? swarm.id : undefined;
}

/**
 * Whether an engine is in the cluster's swarm. A manager tells the swarm's id, and a worker has it in its certificate, also when its
 * managers are gone. One that is still joining has only their addresses.
 */
async function isIn(
  { engine, connection }: Session,
  { swarmId, ours }: { readonly swarmId: string; readonly ours: Releasing["ours"] },
  signal: AbortSignal,
): Promise<boolean> {
  const { swarm, rootFolder = "/var/lib/docker" } = await engine.info(signal);
  if (swarm.state === "inactive") return false;
  const own = swarm.swarmId ?? (await readNodeCertificate(connection, rootFolder, signal))?.swarmId;
  return own === undefined ? swarm.managers.some((at) => ours.has(at.replace(/:\d+$/, ""))) : own === swarmId;
}
