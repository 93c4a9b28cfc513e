import { z } from "zod";
import { unneededAddresses } from "../../cloud/reserved.ts";
import type { ReservedAddresses } from "../../provider.ts";
import { isGone } from "../api/gone.ts";
import type { Cloud } from "../cloud.ts";
import { optionsOf } from "../options.ts";
import { idTag, reservedTag } from "../tags.ts";
import { removeNetworkPart } from "./interfaces.ts";

const addressSchema = z.object({
  name: z.string(),
  ipAddress: z.string().nullish(),
  ipConfiguration: z.object({ id: z.string().optional() }).nullish(),
  tags: z.record(z.string(), z.string()).nullish(),
});

/**
 * Static public addresses. Each is a resource named after its machine, which is not deleted with it: a new machine of the same name
 * gets it when its interface is created.
 */
export function openAddresses({ client, places }: Cloud): ReservedAddresses {
  return {
    attach: async (machine) => machine,
    release: async (clusterId, wanted, signal) => {
      const released: string[] = [];
      for (const resourceGroup of await places.groupsOf(clusterId, signal)) {
        const all = await client
          .list(
            addressSchema,
            ({ network }, options) => network.publicIPAddresses.list(resourceGroup, options),
            { doing: "list public addresses", action: "Microsoft.Network/publicIPAddresses/read" },
            signal,
          )
          .catch((error: unknown) => {
            if (isGone(error)) return [];
            throw error;
          });
        const ours = all.flatMap(({ name, ipAddress, ipConfiguration, tags }) => {
          const machine = tags?.[idTag] === clusterId ? tags[reservedTag] : undefined;
          return machine === undefined ? [] : [{ name, ipAddress, machine, isInUse: Boolean(ipConfiguration) }];
        });
        for (const { name, ipAddress, machine } of unneededAddresses(ours, wanted, optionsOf)) {
          await removeNetworkPart(client, { resourceGroup, kind: "publicIPAddresses", name }, signal);
          released.push(`the reserved address ${ipAddress ?? name} of ${machine}`);
        }
      }
      return released;
    },
  };
}
