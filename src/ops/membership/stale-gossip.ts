import type { ClusterContext } from "../../core/context.ts";
import { hasStaleGossip, keepsGossipPort } from "../../core/hosts/inspect/taken-ports.ts";
import { onMachines } from "../../core/hosts/on-machines.ts";
import type { Session } from "../../core/sessions.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { ownContainers, restartIdleEngine } from "./restart-idle.ts";
import { readPorts } from "./verify-ports.ts";

/**
 * Restarts an engine that has left a swarm but kept the gossip port, as it does when it takes over a second to tell its peers. In its
 * next swarm it would be ready without overlay networks.
 *
 * @returns whether it was restarted.
 * @throws BeltError `host.unfit` if the restart would interrupt containers, which only their owner may decide.
 */
export async function freeGossipPort(
  context: Pick<ClusterContext, "deps">,
  session: Pick<Session, "connection" | "engine">,
  signal: AbortSignal,
): Promise<boolean> {
  const { connection, engine } = session;
  if (!hasStaleGossip(await readPorts(connection, signal))) return false;
  if ((await engine.info(signal)).swarm.state !== "inactive") return false;
  const own = await ownContainers(engine, signal);
  if (own.length > 0) {
    const fix = onMachines([engine.name], "systemctl", "restart", "docker").and(belt("up"));
    throw new BeltError(
      "host.unfit",
      `the engine on ${engine.name} ${keepsGossipPort}, so overlay networks would not work there`,
      {
        hint: `Only a restart frees the port, and it stops these containers: ${own.join(", ")}. When they may stop, run: ${fix}`,
      },
    );
  }
  await restartIdleEngine(context, session, `, which ${keepsGossipPort}`, signal);
  return true;
}
