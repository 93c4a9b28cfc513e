import { answerDeadlineMs, type SwarmContext } from "../../core/context.ts";
import { expiredRole } from "../../core/hosts/swarm-state.ts";
import type { Machine } from "../../providers/provider.ts";

/** The role that a machine had in this cluster's swarm, if its certificate for it has expired. @throws BeltError `ssh.*` */
export async function expiredAs(
  { deps, journal, sessions }: SwarmContext,
  machine: Machine,
  signal: AbortSignal,
): Promise<"manager" | "worker" | undefined> {
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  return await expiredRole(connection, { swarmId: journal.state.swarmId, nowMs: deps.clock.now() }, signal);
}
