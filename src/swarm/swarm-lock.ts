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
  beatMs: z.number(),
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

/** The command that wants the lock. */
export interface Asker {
  readonly owner: string;
  readonly nowMs: number;
  /** Whether a lock's owner is known to have ended. */
  readonly isGone: (holder: SwarmHolder) => Promise<boolean>;
}

/** The current holder, if it is another command that renewed the lock recently and has not ended. */
export async function otherHolder({ holder }: SwarmLockState, asker: Asker): Promise<SwarmHolder | undefined> {
  if (!holder || holder.owner === asker.owner || asker.nowMs - holder.beatMs > swarmLockExpiryMs) return undefined;
  return (await asker.isGone(holder)) ? undefined : holder;
}

/** The result of an attempt to write the lock; `lost` names the command that holds it or was faster. */
export type SwarmLockTry =
  | { readonly kind: "written" }
  | { readonly kind: "outdated" }
  | { readonly kind: "lost"; readonly to: SwarmHolder | undefined };

/** What to write. A renewal must find its own lock: if that is gone, someone else may have held the lock in between. */
export interface SwarmLockWrite {
  readonly holder: SwarmHolder;
  readonly isRenewal: boolean;
  readonly isGone: Asker["isGone"];
  /** If the cluster object no longer has this version, the result is `outdated`: each command that takes the lock changes it. */
  readonly version?: number | undefined;
}

/**
 * Writes or renews the lock by compare-and-set on the version of the cluster object: if two commands try at once, one of them
 * finds the other's name. `fence` is raised above the previous value.
 */
export async function writeSwarmLock(
  manager: ManagerClient,
  { holder, isRenewal, isGone, version }: SwarmLockWrite,
  signal: AbortSignal,
): Promise<SwarmLockTry> {
  return await despiteConflicts(async () => {
    const state = await readSwarmLock(manager, signal);
    const other = await otherHolder(state, { owner: holder.owner, nowMs: holder.beatMs, isGone });
    if (other || (isRenewal && state.holder?.owner !== holder.owner)) return { kind: "lost", to: state.holder };
    const isOwn = state.holder?.owner === holder.owner;
    if (!isOwn && version !== undefined && state.swarm.version !== version) return { kind: "outdated" };
    const fence = isOwn ? holder.fence : Math.max(holder.fence, (state.holder?.fence ?? 0) + 1);
    const pause = isOwn ? state.holder?.pause : undefined;
    const labels = { ...state.swarm.labels, [lockLabel]: JSON.stringify({ ...holder, fence, pause }) };
    await manager.swarm.setLabels(labels, state.swarm.version, signal);
    return { kind: "written" };
  });
}

/** Asks the lock's owner to pause its rollout; `by` is told to it. Nothing happens if it has released the lock meanwhile. */
export async function askToPause(
  manager: ManagerClient,
  { owner, by }: { readonly owner: string; readonly by: string },
  signal: AbortSignal,
): Promise<void> {
  await despiteConflicts(async () => {
    const { swarm, holder } = await readSwarmLock(manager, signal);
    if (holder?.owner !== owner) return;
    const labels = { ...swarm.labels, [lockLabel]: JSON.stringify({ ...holder, pause: by }) };
    await manager.swarm.setLabels(labels, swarm.version, signal);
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
