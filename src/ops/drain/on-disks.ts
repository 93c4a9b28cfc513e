import type { LiveCluster } from "../../core/context.ts";
import { diskMountsOf, isBelow, keptMounts } from "../../core/data/holdings.ts";
import { strandedIn } from "../../core/data/homes.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { holdOf } from "../../swarm/tasks/holds.ts";
import type { Hold } from "../../swarm/tasks/temporary-spec.ts";
import { type Holds, holdServices } from "./held-services.ts";

/**
 * Ties the services with data on these machines' disks to the machines' names, so that they wait for the successors: the other
 * machines of a group have the same folders, with other files.
 */
export async function holdForDisks(
  context: LiveCluster,
  manager: Holds["manager"],
  views: readonly Pick<MachineView, "name" | "node">[],
  signal: AbortSignal,
): Promise<void> {
  const [services, history, nodes] = await Promise.all([
    manager.services.list(signal),
    manager.tasks.history(signal),
    manager.nodes.list(signal),
  ]);
  // While its node is down, a service tries other nodes, which lack its folder.
  const down = new Set(nodes.flatMap(({ id, status }) => (status === "ready" ? [] : id)));
  const placed = views.some(({ node }) => down.has(node?.id ?? ""))
    ? history.filter(({ state }) => state === "running")
    : history;
  const stranded = strandedIn({ services, history: placed, nodes });
  const holds = new Map<SwarmService, Hold>();
  for (const service of services.filter(({ waitsFor }) => !waitsFor)) {
    const vacant = stranded.find((one) => one.service === service)?.vacant ?? [];
    const tasks = [
      ...placed.filter(({ serviceId, nodeId, isEnding }) => serviceId === service.id && !isEnding && !down.has(nodeId)),
      ...vacant.map(({ id }) => ({ serviceId: service.id, nodeId: id, isEnding: false })),
    ];
    const paths = keptMounts(service).map(({ source, device }) => device ?? source);
    const isAtHome = views.some(
      ({ name, node }) =>
        tasks.some(({ nodeId }) => nodeId === node?.id) &&
        diskMountsOf(context.spec, name).some((mount) => paths.some((path) => isBelow(path, mount))),
    );
    const hold = isAtHome && holdOf({ tasks, nodes }, service);
    if (hold) holds.set(service, hold);
  }
  await holdServices(context, { manager, holds }, signal);
}
