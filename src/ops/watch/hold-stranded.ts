import { type ClusterSpec, isNodeSpec, type NodeSpec } from "../../config/types.ts";
import type { LiveCluster } from "../../core/context.ts";
import { nodeToBe, strandedIn, strandedText } from "../../core/data/homes.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { holdOf } from "../../swarm/tasks/holds.ts";
import { fits, type PlacementNode } from "../../swarm/tasks/placement.ts";
import { BeltError } from "../../util/errors.ts";
import { holdServices } from "../drain/held-services.ts";

interface Arrival {
  readonly manager: ManagerApi;
  readonly coming: NodeSpec;
  /** The host name of a machine that is about to join. */
  readonly hostname?: string;
  readonly activates?: boolean;
}

/**
 * Called before a machine takes tasks: ties each service that waits for its data to the nodes with that data, if it could start on this
 * machine. Upkeep releases it once it is back there.
 *
 * @throws BeltError `guard.data` if no placement can express that.
 */
export async function holdStranded(
  context: LiveCluster,
  { manager, coming, hostname, activates }: Arrival,
  signal: AbortSignal,
): Promise<void> {
  const [services, history, nodes] = await Promise.all([
    manager.services.list(signal),
    manager.tasks.history(signal),
    manager.nodes.list(signal),
  ]);
  const known = nodes.find((one) => machineNameOf(one) === coming.name);
  const node = { ...(known ?? nodeToBe(coming)), ...(hostname && { hostname }) };
  const all = [...nodes, ...yetToJoin(context.spec, nodes)].map((one) => (!known && one.id === node.id ? node : one));
  if (node.availability !== "active" && !activates) return;
  for (const stranded of strandedIn({ services, history, nodes })) {
    const { service, vacant, placed } = stranded;
    if ((known && vacant.includes(known)) || !service.constraints.every((one) => fits(one, node))) continue;
    const tasks = [...placed, ...vacant.map(({ id }) => ({ serviceId: service.id, nodeId: id, isEnding: false }))];
    const hold = !service.waitsFor && holdOf({ tasks, nodes: all }, service);
    if (hold) await holdServices(context, { manager, holds: new Map([[service, hold]]) }, signal);
    else if (!service.waitsFor?.includes(node.hostname))
      throw new BeltError("guard.data", `${service.name} could start on ${coming.name}, but ${strandedText(stranded)}`);
  }
}

function yetToJoin({ machines, extras = [] }: ClusterSpec, nodes: readonly PlacementNode[]): readonly PlacementNode[] {
  const joined = new Set(nodes.map(machineNameOf));
  return [...machines, ...extras].filter(isNodeSpec).flatMap((one) => (joined.has(one.name) ? [] : nodeToBe(one)));
}
