import { mapBounded } from "../../util/async/concurrency.ts";
import { type Removal, refusedAll, refusedAmong } from "../cloud/remove.ts";
import type { Machine } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { deleteDroplet, deleteDropletsByTag, listDroplets } from "./droplets.ts";
import { machineOf } from "./map.ts";
import { clusterTag } from "./tags.ts";

/** How many single deletions run in parallel. */
const sideBySide = 8;

/** Deletes droplets; a whole cluster takes one call. */
export function removalOn(cloud: Cloud): Removal {
  const { client, inventory, clock } = cloud;
  return {
    clock,
    words: { ordered: (name) => `DigitalOcean accepted the deletion of ${name}`, remains: "still lists it" },
    fadingMs: 3 * 60_000,
    lookEveryMs: 3000,
    order: async (clusterId, machines, signal) => {
      const isAll = machines.length > 1 && (await areAll(cloud, clusterId, machines, signal));
      const refused = isAll
        ? await deleteAll(cloud, clusterId, machines, signal)
        : refusedAmong(machines, await mapBounded(machines, sideBySide, ({ id }) => deleteDroplet(client, id, signal)));
      signal.throwIfAborted();
      inventory.drop(machines.filter(({ id }) => !refused.has(id)));
      return refused;
    },
    remaining: async (clusterId, _machines, signal) =>
      new Set((await inventory.list(clusterId, signal)).map(({ id }) => id)),
  };
}

/** Whether these machines are all that has the cluster's tag: a droplet that someone tagged by hand must not be deleted. */
async function areAll(
  cloud: Cloud,
  clusterId: string,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<boolean> {
  const names = new Set(machines.map(({ name }) => name));
  const droplets = await listDroplets(cloud.client, clusterTag(clusterId), signal);
  return droplets.every((droplet) => {
    const machine = machineOf(droplet, clusterId);
    return machine !== undefined && names.has(machine.name);
  });
}

async function deleteAll(
  { client }: Cloud,
  clusterId: string,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Error>> {
  try {
    await deleteDropletsByTag(client, clusterTag(clusterId), signal);
    return new Map();
  } catch (error) {
    signal.throwIfAborted();
    return refusedAll(machines, error);
  }
}
