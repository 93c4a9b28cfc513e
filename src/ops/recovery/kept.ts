import { emit, type LiveCluster, machinesByName } from "../../core/context.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import type { StoredObject } from "../../swarm/engine.ts";
import { messageOf } from "../../util/errors.ts";

/** The secrets and configs that a swarm has now. Resolves with `undefined`, and says why, if nobody can tell. */
export async function keptNow(context: LiveCluster, signal: AbortSignal): Promise<readonly StoredObject[] | undefined> {
  try {
    const { engine } = await leaderAmong(context, await machinesByName(context, signal), signal);
    return await engine.swarm.stored(signal);
  } catch (error) {
    signal.throwIfAborted();
    emit(context, { event: "note", message: `secrets and configs could not be compared: ${messageOf(error)}` });
    return undefined;
  }
}

/** Says which secrets and configs a swarm had before and has no more. */
export async function reportLost(
  context: LiveCluster,
  before: readonly StoredObject[],
  signal: AbortSignal,
): Promise<void> {
  if (before.length === 0) return;
  const now = await keptNow(context, signal);
  const ids = new Set(now?.map(({ id }) => id));
  for (const { kind, name, id } of now ? before : [])
    if (!ids.has(id)) emit(context, { event: "note", message: `the ${kind} ${name} (${id}) is missing` });
}
