import { refusedAll, removeWith } from "../cloud/remove.ts";
import { removeEach } from "../outcomes.ts";
import type { Machine, Provider } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { deleteDroplet, deleteDropletsByTag, listDroplets } from "./droplets.ts";
import { machineOf } from "./map.ts";
import { clusterTag } from "./tags.ts";

/** Deletes droplets; a whole cluster takes one call. */
export function openRemove(cloud: Cloud): Provider["remove"] {
  const { client } = cloud;
  return removeWith(cloud, {
    stillThere: (name) => `DigitalOcean accepted the request to delete ${name}, but still lists the droplet`,
    timeoutMs: 3 * 60_000,
    everyMs: 3000,
    request: async (clusterId, machines, signal) => {
      const isAll = machines.length > 1 && (await areAll(cloud, clusterId, machines, signal));
      if (!isAll) return await removeEach(machines, 8, ({ id }) => deleteDroplet(client, id, signal));
      return await deleteDropletsByTag(client, clusterTag(clusterId), signal).then(
        () => new Map(),
        (error) => refusedAll(machines, error),
      );
    },
  });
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
