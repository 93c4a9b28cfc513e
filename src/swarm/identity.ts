import type { NodeId } from "../util/names.ts";
import type { SwarmNode } from "./engine.ts";
import { isMember } from "./members.ts";

/** The node label that links a node to its machine; it contains the provider's machine id. */
export const machineLabel = "belt.machine";

/** The node label with its machine's name, if that is not the host name. Nothing else tells the name once the machine is gone. */
export const nameLabel = "belt.name";

/** The label of the swarm's cluster object with the cluster's id, set in the same call that creates the swarm. */
export const clusterLabel = "belt.cluster-id";

/** The label of a rebuilt swarm's cluster object with the time of the rebuild. Lost managers may still have the swarm from before. */
export const rebuiltLabel = "belt.rebuilt";

/** The id of the machine that a node was linked to when it joined. */
export function machineOf(node: SwarmNode): string | undefined {
  return node.labels[machineLabel];
}

/**
 * The former nodes of a machine that left the swarm by itself and joined again, so that its engine now reports another id. Only
 * nodes that are down or at the machine's own address count, because the link label alone may have moved to another machine with
 * a node's state. Workers only: a Raft member has to be demoted before it can be removed.
 */
export function formerNodes(
  nodes: readonly SwarmNode[],
  now: { readonly machineId: string; readonly nodeId: NodeId; readonly addresses: readonly (string | undefined)[] },
): readonly SwarmNode[] {
  return nodes.filter(
    (node) =>
      machineOf(node) === now.machineId &&
      node.id !== now.nodeId &&
      node.role === "worker" &&
      !isMember(node) &&
      (node.status === "down" || now.addresses.includes(node.address)),
  );
}
