import { unneededAddresses } from "../../cloud/addresses.ts";
import type { ReservedAddresses } from "../../provider.ts";
import type { Cloud } from "../cloud.ts";
import { optionsOf } from "../options.ts";
import { idTag, reservedTag } from "../tags.ts";
import { listPublicAddresses, removeNetworkPart } from "./interfaces.ts";

/**
 * Static public addresses. Each is a resource named after its machine, which is not deleted with it: a new machine of the same name
 * gets it when its interface is created.
 */
export function openAddresses({ client, resourceGroups }: Cloud): ReservedAddresses {
  return {
    attach: async (machine) => machine,
    release: async (clusterId, desired, signal) => {
      const released: string[] = [];
      for (const resourceGroup of await resourceGroups.groupsOf(clusterId, signal)) {
        const all = await listPublicAddresses(client, resourceGroup, signal);
        const ours = all.flatMap(({ name, ipAddress, ipConfiguration, tags }) => {
          const machine = tags?.[idTag] === clusterId ? tags[reservedTag] : undefined;
          return machine === undefined ? [] : [{ name, ipAddress, machine, isInUse: Boolean(ipConfiguration) }];
        });
        for (const { name, ipAddress, machine } of unneededAddresses(ours, desired, optionsOf)) {
          await removeNetworkPart(client, { resourceGroup, kind: "publicIPAddresses", name }, signal);
          released.push(`the reserved address ${ipAddress ?? name} of ${machine}`);
        }
      }
      return released;
    },
  };
}
