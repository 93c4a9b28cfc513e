import { isAlive } from "../../swarm/members.ts";
import type { MachineView, Observed } from "../observe/observed.ts";

/** Whether a machine may hold the last copy of the swarm's state: no hint may then advise to remove it. Pure. */
export function mayHoldLastState({ node }: MachineView, { nodes, swarmKnown }: Observed): boolean {
  if (!nodes) return swarmKnown === true;
  return node?.role === "manager" && !nodes.some((other) => other.id !== node.id && isAlive(other));
}
