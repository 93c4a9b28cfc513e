import { z } from "zod";
import { despiteConflicts } from "./conflict.ts";
import type { Engine, SwarmObject } from "./engine.ts";

/** The label of the swarm's cluster object with the current lock holder. */
const lockLabel = "belt.lock";

/** How long the lock in a swarm is valid after its owner last renewed it, in milliseconds. */
export const swarmLockExpiryMs = 60_000;

const schema = z.object({
  /** Random, and new for every command, to identify the owner. */
  owner: z.string(),
  /** The fencing number, which increases with every owner. */
  fence: z.number(),
  host: z.string(),
  /** The process, uniquely identified: anyone on the same boot of the same host can check whether it still runs. */
  pid: z.number(),
  startTime: z.string(),
  boot: z.string(),
  user: z.string(),
  command: z.string(),
  since: z.string(),
  /** The last renewal, by the holder's clock. */
  beatMs: z.number(),
  /** The same by the swarm's clock. Others add it before their own write hides it; the holder's next renewal removes it. */
  swarmBeatMs: z.number().optional(),
  /** Who has asked the holder to pause its rollout. */
  pause: z.string().optional(),
});

/** The holder of the lock in a swarm. */
export type SwarmHolder = z.infer<typeof schema>;

/** The current holder, and the cluster object that stores the lock. */
export interface SwarmLockState {
  readonly swarm: SwarmObject;
  readonly holder: SwarmHolder | undefined;
}

/** A manager, for its swarm's cluster object. */
type ManagerClient = Pick<Engine, "swarm">;

/** Reads the current lock holder from a manager. */
export async function readSwarmLock(manager: ManagerClient, signal: AbortSignal): Promise<SwarmLockState> {
  return lockIn(await manager.swarm.inspect(signal));
}

/** The current lock holder, from a manager's answer. */
export function lockIn(swarm: SwarmObject): SwarmLockState {
  return { swarm, holder: parse(swarm.labels[lockLabel]) };
}

/** Writes the lock by compare-and-set: of two commands that try at once, one fails with `engine.conflict`. */
export async function writeSwarmLock(
  manager: ManagerClient,
  swarm: SwarmObject,
  holder: SwarmHolder,
  signal: AbortSignal,
): Promise<void> {
  await manager.swarm.setLabels({ ...swarm.labels, [lockLabel]: JSON.stringify(holder) }, swarm.version, signal);
}

/** For how long a lease is known not to have been renewed, in milliseconds. Both times are the swarm's own. */
export function provenAgeMs({ swarm: { updatedMs }, holder }: SwarmLockState): number {
  return updatedMs === undefined ? 0 : updatedMs - (holder?.swarmBeatMs ?? updatedMs);
}

/**
 * Brings {@link provenAgeMs} up to date. The leader shows its clock only by stamping what is written, so the lease is written
 * again, with the time of its last renewal.
 */
export async function measureLease(manager: ManagerClient, signal: AbortSignal): Promise<SwarmLockState> {
  await amend(manager, signal, () => ({}));
  return await readSwarmLock(manager, signal);
}

/** Asks the lock's owner to pause its rollout; `by` is told to it. Nothing happens if it has released the lock meanwhile. */
export async function askToPause(
  manager: ManagerClient,
  { owner, by }: { readonly owner: string; readonly by: string },
  signal: AbortSignal,
): Promise<void> {
  await amend(manager, signal, (holder) => (holder.owner === owner ? { pause: by } : undefined));
}

/** Changes another command's lease without renewing it. */
async function amend(
  manager: ManagerClient,
  signal: AbortSignal,
  changeOf: (holder: SwarmHolder) => Partial<SwarmHolder> | undefined,
): Promise<void> {
  await despiteConflicts(async () => {
    const { swarm, holder } = await readSwarmLock(manager, signal);
    const change = holder && changeOf(holder);
    if (change) await writeSwarmLock(manager, swarm, { swarmBeatMs: swarm.updatedMs, ...holder, ...change }, signal);
  });
}

/** Removes the lock of `owner`, or of anyone if no owner is given. */
export async function clearSwarmLock(
  manager: ManagerClient,
  owner: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  await despiteConflicts(async () => {
    const { swarm, holder } = await readSwarmLock(manager, signal);
    if (holder === undefined || (owner !== undefined && holder.owner !== owner)) return;
    const { [lockLabel]: _, ...labels } = swarm.labels;
    await manager.swarm.setLabels(labels, swarm.version, signal);
  });
}

function parse(text: string | undefined): SwarmHolder | undefined {
  try {
    return text === undefined ? undefined : schema.parse(JSON.parse(text));
  } catch {
    return undefined; // not a valid lock of any version
  }
}
