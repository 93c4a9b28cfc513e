import type { ClusterSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isAlive, isManager } from "../../swarm/members.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Observed } from "../observe/observed.ts";

/** A manager whose host no longer has the address at which the others expect it. */
export interface MovedManager {
  readonly name: string;
  readonly node: SwarmNode;
}

/** The managers that moved, also those whose engines cannot start as their nodes for that reason. Pure. */
export function movedManagers({ machines }: Pick<Observed, "machines">): readonly MovedManager[] {
  return machines.flatMap(({ name, machine, node, former = [] }) => {
    const known = [...(node ? [node] : []), ...former].find(isManager);
    return known && hasMoved(machine) ? [{ name, node: known }] : [];
  });
}

/**
 * The error for managers that moved without another one that could take them back: their engines would not become managers again after
 * a restart. `undefined` if there are none. Pure.
 */
export function strandedManagers(spec: ClusterSpec, observed: Observed): BeltError | undefined {
  const { nodes, machines, swarmKnown = false } = observed;
  const named = new Set(spec.machines.flatMap(({ name, role }) => (role === "manager" ? [name] : [])));
  const moved = new Set(
    nodes
      ? movedManagers(observed).map(({ name }) => name)
      : machines.flatMap(({ name, machine }) => (swarmKnown && named.has(name) && hasMoved(machine) ? [name] : [])),
  );
  const ids = new Set(movedManagers(observed).map(({ node }) => node.id));
  if (moved.size === 0 || nodes?.some((node) => isAlive(node) && !ids.has(node.id))) return undefined;
  const were = machines.flatMap(({ name, machine }) =>
    moved.has(name) ? [`${name} no longer has the address ${machine?.given?.formerAddress}`] : [],
  );
  const names = [...moved];
  const restarts = names.map((name) =>
    quoteCommand(["belt", "ssh", name, "--", "sudo", "systemctl", "restart", "docker"]),
  );
  return new BeltError("host.unfit", `${were.join(", ")}, and the swarm has no other working manager to rejoin`, {
    hint: `Give ${compressNames(names)} the previous address back permanently, also as the source address of outgoing traffic. Then: ${restarts.join("; ")}`,
  });
}

function hasMoved(machine: Machine | undefined): boolean {
  return machine?.given?.formerAddress !== undefined;
}
