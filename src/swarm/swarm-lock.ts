import { z } from "zod";
import { despiteConflicts } from "./conflict.ts";
import type { ManagerApi, SwarmNode, SwarmObject } from "./engine.ts";
import { requireKnownLabels } from "./format.ts";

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
  pidNamespace: z.string().optional(),
  user: z.string(),
  command: z.string(),
  since: z.string(),
  /** The last renewal, by the holder's clock: it tells renewals apart, and no other host compares it with a time. */
  beatMs: z.number(),
  /** The same by the swarm's clock. Others add it before their own write hides it; the holder's next renewal removes it. */
  swarmBeatMs: z.number().optional(),
  /** The id of the leader whose clock that is, if it is known. */
  swarmBeatBy: z.string().optional(),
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
type ManagerClient = Pick<ManagerApi, "nodes" | "swarm">;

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
  requireKnownLabels(swarm);
  await manager.swarm.setLabels({ ...swarm.labels, [lockLabel]: JSON.stringify(holder) }, swarm.version, signal);
}

/**
 * When a lease was renewed at the latest, by this leader's clock. An earlier leader may have stamped it, with another clock. But a new
 * leader rewrites its own node when it takes office, so the time since then is safe to count.
 */
function renewedMs({ swarm, holder }: SwarmLockState, leader: SwarmNode | undefined): number | undefined {
  const stampMs = holder?.swarmBeatMs ?? swarm.updatedMs;
  if (stampMs === undefined || holder?.swarmBeatBy === leader?.id) return stampMs;
  return Math.max(stampMs, leader?.updatedMs ?? stampMs);
}

/**
 * For how long a lease is known not to have been renewed, in milliseconds.
 *
 * @param nowMs the leader's time; by default, that of the swarm's last change.
 */
export function leaseAgeMs(state: SwarmLockState, nodes: readonly SwarmNode[], nowMs = state.swarm.updatedMs): number {
  return nowMs === undefined ? 0 : nowMs - (renewedMs(state, nodes.find(isLeader)) ?? nowMs);
}

function isLeader({ manager }: SwarmNode): boolean {
  return manager?.leader === true;
}

/** The lease and its age. A leader stamps what is written, so unless the lease is known to have expired, it is written again. */
export async function measureLease(
  manager: ManagerClient,
  seen: SwarmLockState,
  signal: AbortSignal,
): Promise<SwarmLockState & { readonly ageMs: number }> {
  const nodes = await manager.nodes.list(signal);
  const ageMs = leaseAgeMs(seen, nodes);
  if (ageMs > swarmLockExpiryMs) return { ...seen, ageMs };
  const leader = nodes.find(isLeader);
  await amend(manager, signal, (state) => ({ swarmBeatMs: renewedMs(state, leader), swarmBeatBy: leader?.id }));
  const state = await readSwarmLock(manager, signal);
  return { ...state, ageMs: leaseAgeMs(state, await manager.nodes.list(signal)) }; // there may have been an election
}

/** Asks the lock's owner to pause its rollout; `by` names who asked. Nothing happens if it has released the lock meanwhile. */
export async function askToPause(
  manager: ManagerClient,
  { owner, by }: { readonly owner: string; readonly by: string },
  signal: AbortSignal,
): Promise<void> {
  await amend(manager, signal, ({ holder }) => (holder?.owner === owner ? { pause: by } : undefined));
}

/** Changes another command's lease without renewing it. */
async function amend(
  manager: ManagerClient,
  signal: AbortSignal,
  changeOf: (state: SwarmLockState) => Partial<SwarmHolder> | undefined,
): Promise<void> {
  await despiteConflicts(async () => {
    const { swarm, holder } = await readSwarmLock(manager, signal);
    const change = holder && changeOf({ swarm, holder });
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
    requireKnownLabels(swarm);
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
