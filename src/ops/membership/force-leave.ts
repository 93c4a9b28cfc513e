import type { ClusterContext } from "../../core/context.ts";
import { readNodeKey, usualRoot } from "../../core/hosts/swarm-state.ts";
import type { Session } from "../../core/sessions.ts";
import { isLockedKey } from "../../swarm/node-key.ts";
import { restartIdleEngine } from "./restart-idle.ts";

/**
 * Makes an engine leave its swarm, whatever its role. An unlock blocks a leave until the manager has found a leader, which one that
 * was removed never does. Only a restart ends that unlock; the engine has no tasks and no vote meanwhile.
 */
export async function forceLeave(
  context: Pick<ClusterContext, "deps">,
  { connection, engine }: Pick<Session, "connection" | "engine">,
  signal: AbortSignal,
): Promise<void> {
  const { swarm, rootFolder = usualRoot } = await engine.info(signal);
  if (swarm.state === "pending" && swarm.isManager && isLockedKey(await readNodeKey(connection, rootFolder, signal))) {
    const why = ", which has waited for a leader since it was unlocked";
    await restartIdleEngine(context, { connection, engine }, why, signal);
  }
  await engine.swarm.leave(true, signal);
}
