import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isAlive, isManager } from "../../swarm/members.ts";
import { hostIn } from "../../swarm/ports.ts";
import { majorityOf } from "../../swarm/quorum.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { MachineView, Observed } from "../observe/observed.ts";

/** A manager whose host no longer has the address at which the others expect it. */
export interface MovedManager {
  readonly name: string;
  readonly node: SwarmNode;
}

/** The managers that moved, also those whose engines cannot start as their nodes for that reason. Pure. */
export function movedManagers({ machines }: Pick<Observed, "machines">): readonly MovedManager[] {
  return machines.flatMap(({ name, machine, node, former = [] }) => {
    const known = [...(node ? [node] : []), ...former].find(isManager);
    // Another folder may have moved it already.
    const isThere =
      known &&
      isAlive(known) &&
      machine?.privateAddress !== machine?.given?.formerAddress &&
      hostIn(known.manager?.address ?? "") === machine?.privateAddress;
    return known && hasMoved(machine) && !isThere ? [{ name, node: known }] : [];
  });
}

/** The managers that moved, if too few are left in place to take them back: only `recover` can move such a swarm. Pure. */
export function renumberedManagers(observed: Observed): readonly MachineView[] {
  const { nodes, machines, swarmKnown } = observed;
  if (nodes) {
    const moved = movedManagers(observed);
    if (nodes.some((one) => isAlive(one) && moved.every(({ node }) => node.id !== one.id))) return [];
    return machines.filter((view) => moved.some(({ name }) => name === view.name));
  }
  const managers = machines.filter(({ role }) => role === "manager");
  const stayed = managers.filter(({ machine }) => machine?.state.kind === "running" && !hasMoved(machine));
  if (!swarmKnown || stayed.length >= majorityOf(managers.length)) return [];
  return managers.filter(({ machine }) => hasMoved(machine));
}

/** The error for managers that moved while no other one works: a restart would not make them managers again. Pure. */
export function strandedManagers(observed: Observed): BeltError | undefined {
  const { nodes, machines, swarmKnown } = observed;
  const moved = nodes
    ? renumberedManagers(observed)
    : machines.filter(({ role, machine }) => swarmKnown && role === "manager" && hasMoved(machine));
  if (moved.length === 0) return undefined;
  const were = moved.map(({ name, machine }) => `${name} no longer has the address ${machine?.given?.formerAddress}`);
  const stale = moved.flatMap(({ name, machine }) =>
    machine?.privateAddress === machine?.given?.formerAddress ? name : [],
  );
  const first = stale.length > 0 ? `Correct the privateAddress of ${compressNames(stale)} in the cluster file. ` : "";
  return new BeltError("host.unfit", `${were.join(", ")}, and the swarm has no other working manager to rejoin`, {
    hint: `${first}To move the swarm to its new addresses, with its services, secrets and volumes: belt recover`,
  });
}

/** Whether a host has lost the address with which this folder last brought it up. */
export function hasMoved(machine: Machine | undefined): boolean {
  return machine?.given?.formerAddress !== undefined;
}
