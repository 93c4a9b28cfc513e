import { hasEnded } from "../../state/lock/folder-lock.ts";
import type { SeenLock } from "../../state/store.ts";
import type { Engine } from "../../swarm/engine.ts";
import { clearSwarmLock, readSwarmLock, type SwarmHolder, swarmLockExpiryMs } from "../../swarm/swarm-lock.ts";
import { type LiveCluster, machinesByName } from "../context.ts";
import { querySwarm } from "../observe/query-swarm.ts";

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

/** Who holds the lock in the swarm, according to a manager. `expired` is an estimate by this host's clock, and permits no takeover. */
export async function swarmHolder(
  { deps }: Pick<LiveCluster, "deps">,
  manager: Engine,
  signal: AbortSignal,
): Promise<LockState["swarm"]> {
  const { holder } = await readSwarmLock(manager, signal);
  if (!holder) return undefined;
  const expired = deps.clock.now() - holder.beatMs > swarmLockExpiryMs || (await hasEnded(holder, deps));
  return { ...holder, expired };
}

/** Breaks the lock, here and in the swarm: its holder can change nothing more. */
export async function breakLocks(context: LiveCluster, signal: AbortSignal): Promise<void> {
  await context.lock.place.break();
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  if (answer.kind === "answered") await clearSwarmLock(answer.by.engine, undefined, signal);
}
