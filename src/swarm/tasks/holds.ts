import type { SwarmService, SwarmTask } from "../engine.ts";
import { machineNameOf } from "../machine-name.ts";
import { fits, type PlacementNode } from "./placement.ts";
import type { Hold } from "./temporary-spec.ts";

interface Placed {
  readonly tasks: readonly Pick<SwarmTask, "isEnding" | "nodeId" | "serviceId">[];
  readonly nodes: readonly PlacementNode[];
}

/**
 * The placement with which a service's tasks can only come back to the nodes that they are on, and to each of them; `undefined` if
 * there is none. Nodes go by host name, which stays when a machine joins again.
 */
export function holdOf({ tasks, nodes }: Placed, service: SwarmService): Hold | undefined {
  if (!service.isReplicated) return undefined; // an update runs a job again
  const own = tasks.filter(({ serviceId, nodeId, isEnding }) => serviceId === service.id && nodeId !== "" && !isEnding);
  const byNode = Map.groupBy(own, ({ nodeId }) => nodeId);
  const holders = nodes.filter(({ id }) => byNode.has(id));
  const homes = holders.map(({ hostname }) => hostname);
  const named = holders.some(({ machineName }) => machineName) && { machines: holders.map(machineNameOf) };
  if (homes.length === 0) return undefined;
  if (homes.length === 1) return { homes, ...named, constraints: [`node.hostname==${homes[0]}`] };
  // The scheduler may give a node any of the replicas, and as many as the fullest one had.
  const perNode = Math.max(...byNode.values().map(({ length }) => length));
  const isBySlot = service.mounts?.some(({ source }) => source.includes(".Task."));
  if (isBySlot || own.length <= perNode * (homes.length - 1)) return undefined;
  const others = nodes.filter(
    (node) => !homes.includes(node.hostname) && service.constraints.every((one) => fits(one, node)),
  );
  return { homes, ...named, constraints: others.map(({ hostname }) => `node.hostname!=${hostname}`), perNode };
}
