import type { SwarmNode } from "./engine.ts";
import { machineNameOf } from "./machine-name.ts";
import type { ManagerState } from "./quorum.ts";

/** The one definition of a voting manager, for the guards, the plan and every view. */

/**
 * Whether a node is a Raft member: it has a manager status. Its role only says what it should be: a manager cut off by a
 * recreated swarm keeps the role without being a member, and one that is being demoted stays a member until its status is gone.
 */
export function isMember(node: SwarmNode): node is SwarmNode & { readonly manager: object } {
  return node.manager !== undefined;
}

/** Whether a node is a manager in any sense: a current one, a future one, or one that is being demoted. */
export function isManager(node: SwarmNode): boolean {
  return node.role === "manager" || isMember(node);
}

/** Whether a member currently counts towards the majority: the others reach it, and it is not down. */
export function isAlive({ manager, status }: SwarmNode): boolean {
  return manager?.reachability === "reachable" && status !== "down";
}

/** For how long the managers must list a node as down whose engine is connected to them, until they have missed its return. */
export const missedAfterMs = 10_000;

/** The Raft members, as input for the guard. `nameOf` returns the name that users know a node by. */
export function membersOf(
  nodes: readonly SwarmNode[],
  nameOf: (node: SwarmNode) => string = (node) => machineNameOf(node) || node.id, // a node that never came has no host name
): readonly ManagerState[] {
  return nodes.filter(isMember).map((node) => ({
    id: node.id,
    name: nameOf(node),
    reachable: isAlive(node),
    leader: node.manager.leader,
  }));
}
