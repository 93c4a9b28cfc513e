import { hasEnded } from "../../state/lock/folder-lock.ts";
import type { SeenLock } from "../../state/store.ts";
import type { ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import {
  clearSwarmLock,
  leaseAgeMs,
  readSwarmLock,
  type SwarmHolder,
  swarmLockExpiryMs,
} from "../../swarm/swarm-lock.ts";
import { isProcessHere } from "../../util/process/liveness.ts";
import { type LiveCluster, machinesByName, reach } from "../context.ts";
import { nodesByMachine } from "../observe/identity.ts";
import { querySwarm, readingDeadlineMs } from "../observe/query-swarm.ts";

/** Who holds a cluster's lock, in its folder and in its swarm. */
export interface LockState {
  readonly folder: SeenLock | undefined;
  readonly swarm: (SwarmHolder & { readonly expired: boolean }) | undefined;
  /** Why the swarm did not answer, if it did not. */
  readonly swarmError: string | undefined;
}

/** Reads the lock, here and in the swarm. */
export async function lockState(context: LiveCluster, signal: AbortSignal): Promise<LockState> {
  const here = await context.lock.place.read();
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  if (answer.kind === "none") return { folder: here, swarm: undefined, swarmError: answer.why };
  return { folder: here, swarm: await swarmHolder(context, answer.by.engine, signal), swarmError: undefined };
}

/** Who holds the lock in the swarm, according to a manager. It writes nothing, and `expired` permits no takeover. */
export async function swarmHolder(
  context: LiveCluster,
  manager: ManagerApi,
  signal: AbortSignal,
): Promise<LockState["swarm"]> {
  const { deps } = context;
  const state = await readSwarmLock(manager, signal);
  const { holder } = state;
  if (!holder) return undefined;
  if (await isProcessHere(holder, deps.hostname)) {
    const expired = deps.clock.now() - holder.beatMs > swarmLockExpiryMs || (await hasEnded(holder, deps));
    return { ...holder, expired };
  }
  const nodes = await manager.nodes.list(signal);
  const nowMs = await leaderTime(context, nodes, signal).catch(() => void signal.throwIfAborted());
  return { ...holder, expired: leaseAgeMs(state, nodes, nowMs) > swarmLockExpiryMs };
}

/** The time by the clock that stamps the swarm's changes; `undefined` if the leader is none of the cluster's machines. */
async function leaderTime(
  context: LiveCluster,
  nodes: readonly SwarmNode[],
  signal: AbortSignal,
): Promise<number | undefined> {
  const machines = [...(await machinesByName(context, signal)).values()];
  const byMachine = nodesByMachine(machines, nodes, new Map());
  const leader = machines.find(({ id }) => byMachine.get(id)?.manager?.leader);
  return leader && (await (await reach(context, leader, signal, readingDeadlineMs)).engine.info(signal)).nowMs;
}

/** Breaks the lock, here and in the swarm: its holder can change nothing more. */
export async function breakLocks(context: LiveCluster, signal: AbortSignal): Promise<void> {
  await context.lock.place.break();
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  if (answer.kind === "answered") await clearSwarmLock(answer.by.engine, undefined, signal);
}
