import { type ClusterContext, emit } from "../../core/context.ts";
import { readNodeKey, restartEngine, usualRoot } from "../../core/hosts/swarm-state.ts";
import type { Session } from "../../core/sessions.ts";
import { isLockedKey } from "../../swarm/node-key.ts";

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
    const message = "restarting its engine, which has waited for a leader since it was unlocked";
    emit(context, { event: "note", machine: engine.name, message });
    await restartEngine(connection, signal);
  }
  await engine.swarm.leave(true, signal);
}
