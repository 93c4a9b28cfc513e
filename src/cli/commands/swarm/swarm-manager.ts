import type { Cluster } from "../../../api/types.ts";
import type { MachineView, Observed } from "../../../core/observe/observed.ts";
import { noSwarmYet } from "../../../core/plan/no-swarm.ts";
import { healthLine, swarmHealth } from "../../../core/plan/swarm-health.ts";
import type { SwarmNode } from "../../../swarm/engine.ts";
import { BeltError } from "../../../util/errors.ts";

/** A swarm as one of its managers sees it. */
export interface SwarmView {
  readonly nodes: readonly SwarmNode[];
  /** The machine of each node, by the node's id; some nodes may not belong to the cluster. */
  readonly machineOf: ReadonlyMap<string, MachineView>;
  /** A machine that is a manager now: the leader, if it belongs to the cluster. */
  readonly manager: string;
}

/** Asks the cluster's swarm. @throws BeltError `swarm.no-leader` when no manager answers. */
export async function viewSwarm(cluster: Cluster, signal: AbortSignal): Promise<SwarmView> {
  const observed = await cluster.observe({ swarm: true }, signal);
  const members = observed.machines.filter((view) => view.node !== undefined && view.machine?.state.kind === "running");
  const managers = members.filter((view) => view.node?.manager?.reachability === "reachable");
  const chosen = managers.find((view) => view.node?.manager?.leader === true) ?? managers[0];
  if (!observed.nodes || !chosen) throw noManager(cluster, observed);
  const machineOf = new Map(members.flatMap((view) => (view.node ? [[view.node.id, view] as const] : [])));
  return { nodes: observed.nodes, machineOf, manager: chosen.name };
}

/** The hint must not lead to a second swarm if the first is only unreachable. */
function noManager({ name }: Cluster, observed: Observed): BeltError {
  if (observed.swarmless) return noSwarmYet(observed);
  const line = healthLine(swarmHealth(observed));
  const why = observed.swarmError === undefined ? "" : `: ${observed.swarmError}`;
  const message =
    line?.replace(/^swarm:/, `the swarm of cluster ${name}:`) ?? `no manager of cluster ${name} answers${why}`;
  const hint = "Check the machines: belt status";
  return new BeltError("swarm.no-leader", message, {
    hint: line === undefined ? `${hint}. If there is no swarm yet, create it with belt up.` : hint,
    retryable: true,
  });
}
