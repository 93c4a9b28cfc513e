import { type ClusterContext, emit } from "../../core/context.ts";
import { requireRoomToRestart } from "../../core/hosts/engine/restart-room.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { restartEngine } from "../../core/hosts/swarm-state.ts";
import type { Session } from "../../core/sessions.ts";

const startScript = `
for name; do timeout 60 docker start "$name" </dev/null >/dev/null 2>&1 || say stopped "$name" & done
wait`;

/**
 * Restarts an engine that answers, but does no work for its swarm. No plan announces that, so the host's own containers are named,
 * and started again whatever their restart policy.
 *
 * @param why continues "restarting its engine".
 */
export async function restartIdleEngine(
  context: Pick<ClusterContext, "deps">,
  { connection, engine }: Pick<Session, "connection" | "engine">,
  why: string,
  signal: AbortSignal,
): Promise<void> {
  const note = (message: string): void => emit(context, { event: "note", machine: engine.name, message });
  const own = await ownContainers(engine, signal);
  if (own.length > 0) await requireRoomToRestart(connection, signal);
  note(`restarting its engine${why}${own.length > 0 ? `. Containers that restart with it: ${own.join(", ")}` : ""}`);
  await restartEngine(connection, signal);
  if (own.length === 0) return;
  const script = { title: "start the host's own containers", text: startScript, args: own, deadlineMs: 90_000 };
  const stopped = (await mustRunScript(connection, script, signal)).get("stopped");
  if (stopped) note(`could not start these containers again: ${stopped.toSorted().join(", ")}`);
}

/** The names of the running containers that belong to no service. */
export async function ownContainers(engine: Session["engine"], signal: AbortSignal): Promise<readonly string[]> {
  return (await engine.storage.containers(signal))
    .filter(({ isRunning, labels }) => isRunning && !("com.docker.swarm.service.name" in labels))
    .map(({ name }) => name)
    .sort();
}
