import { despiteConflicts } from "../../swarm/conflict.ts";
import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { BeltError } from "../../util/errors.ts";

/**
 * Gives a node a role through a manager; does nothing if it has it.
 *
 * @throws BeltError `swarm.half-joined` if the manager does not list it; `engine.conflict` if others keep changing it.
 */
export async function setRole(
  manager: Pick<Engine, "name" | "nodes">,
  id: string,
  role: SwarmNode["role"],
  signal: AbortSignal,
): Promise<void> {
  await despiteConflicts(async () => {
    const node = await manager.nodes.get(id, signal);
    if (!node) throw new BeltError("swarm.half-joined", `${manager.name} does not list the node ${id}`);
    if (node.role !== role) await manager.nodes.update(node, { role }, signal);
  });
}
