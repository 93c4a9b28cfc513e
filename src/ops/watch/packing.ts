import type { SwarmService } from "../../swarm/engine.ts";
import type { NodeLoad } from "../../swarm/tasks/node-load.ts";
import { suits } from "../../swarm/tasks/placement.ts";

/** Whether a node, real or imagined, takes one more task of a service. */
export function accepts(load: NodeLoad, service: SwarmService): boolean {
  return load.roomFor(service) > 0 && suits(service, load.node);
}

/** The same text for all services that fit on the same nodes. */
function demandKey({ id, constraints, platforms, reserves, hostPorts, maxPerNode }: SwarmService): string {
  return JSON.stringify([constraints, platforms, reserves, hostPorts, maxPerNode > 0 && id]);
}

/** Finds the first place for one task after another. Places only fill up, so a search goes on where the last for that demand ended. */
export function firstFit<Place>(
  placesFor: (service: SwarmService) => readonly Place[],
  takes: (place: Place, service: SwarmService) => boolean,
): (service: SwarmService) => Place | undefined {
  const passed = new Map<string, number>();
  return (service) => {
    const [key, places] = [demandKey(service), placesFor(service)];
    for (let index = passed.get(key) ?? 0; ; index += 1) {
      const place = places[index];
      if (place !== undefined && !takes(place, service)) continue;
      passed.set(key, index);
      return place;
    }
  };
}

/** Tries for one node after another whether its tasks fit on the others, and gives the first service that would have to stay. */
export function stayingFinder(
  loads: readonly NodeLoad[],
): (nodeId: string, tasks: readonly SwarmService[]) => SwarmService | undefined {
  const known = new Map<string, readonly NodeLoad[]>();
  const withRoom = (service: SwarmService): readonly NodeLoad[] => {
    const key = demandKey(service);
    return known.getOrInsertComputed(key, () => loads.filter((load) => accepts(load, service)));
  };
  return (nodeId, tasks) => {
    const tried = new Map<NodeLoad, NodeLoad>();
    const find = firstFit(withRoom, (load, one) => load.node.id !== nodeId && accepts(tried.get(load) ?? load, one));
    for (const service of tasks.filter(({ isGlobal }) => !isGlobal)) {
      const load = service.isReplicated && find(service);
      if (!load) return service;
      tried.set(load, (tried.get(load) ?? load.copy()).add(service));
    }
    return undefined;
  };
}
