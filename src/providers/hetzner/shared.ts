import type { SharedResources } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { releaseAddresses } from "./network/addresses.ts";
import { compareFirewalls, ensureFirewalls, removeFirewalls } from "./network/firewalls.ts";

/** What a cluster's machines share: a network, keys, placement groups and firewalls. Removed last, with reserved addresses, and only what beltkit made. */
export function openShared(cloud: Cloud): SharedResources {
  const { client, resources } = cloud;
  return {
    inspect: async (spec, signal) =>
      (
        await Promise.all([
          resources.inspect(spec, signal),
          compareFirewalls(client, spec, signal).then(({ changes }) => changes),
        ])
      ).flat(),
    ensure: async (spec, signal) => {
      await resources.ensure(spec, signal);
      await ensureFirewalls(cloud, spec, signal); // in place before the first machine exists
    },
    remove: async (clusterId, signal) => {
      const firewalls = await removeFirewalls(cloud, clusterId, signal);
      const addresses = await releaseAddresses(cloud, clusterId, signal);
      return [...firewalls, ...addresses, ...(await resources.remove(clusterId, cloud, signal))];
    },
  };
}
