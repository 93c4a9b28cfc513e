import { isBeltError } from "../../../util/errors.ts";
import { reservesAddress } from "../../cloud/addresses.ts";
import { tenantOf } from "../../cloud/names.ts";
import type { PlannedMachine } from "../../provider.ts";
import type { ResourceKind, ResourceScope } from "../../resources/resource.ts";
import type { Cloud } from "../cloud.ts";
import { listItems, listOwn } from "../network/items.ts";
import { ownerOfPort, type Port, provideAddress } from "../network/ports.ts";
import { optionsOf } from "../options.ts";

/**
 * Floating addresses that somebody has taken from their machines. They are given back before anything else, because belt cannot reach
 * a machine without its address.
 */
export function lostAddressKind(cloud: Cloud): ResourceKind {
  return {
    kind: "floating-ip",
    stage: "before",
    needs: ["network"],
    inspect: async (scope, signal) => ({
      changes: (await withoutAddress(cloud, scope, signal)).map(({ planned }) => ({
        verb: "update",
        what: `give ${planned.name} a floating IP again`,
        risk: "none",
      })),
    }),
    ensure: async (scope, signal) => {
      for (const { planned, port } of await withoutAddress(cloud, scope, signal)) {
        const site = await cloud.sites.site(tenantOf(scope), signal);
        const isReserved = reservesAddress(planned, optionsOf(planned.options));
        const { clusterId, clusterName } = scope;
        // One machine without an address must not keep others from being made.
        await provideAddress(
          cloud,
          { clusterId, clusterName, name: planned.name, isReserved, port, site },
          signal,
        ).catch((error: unknown) => {
          if (!isBeltError(error, "provider.refused", "provider.capacity")) throw error;
          cloud.note(`${planned.name} stays without a floating IP: ${error.message}. ${error.hint}`);
        });
      }
    },
    remove: async () => [], // the kind address has them
  };
}

/** The machines that were made with a floating address, and whose port has none now. */
async function withoutAddress(
  { client, lookup }: Cloud,
  { clusterId, planned: all }: ResourceScope,
  signal: AbortSignal,
): Promise<readonly { readonly planned: PlannedMachine; readonly port: Port }[]> {
  const wanting = new Map(all.flatMap((one) => (optionsOf(one.options).publicAddress ? [[one.name, one]] : [])));
  if (wanting.size === 0) return [];
  const [ports, addresses] = await Promise.all([
    listOwn(client, "port", { clusterId }, signal),
    listItems(client, "floatingip", { project_id: (await client.session(signal)).projectId }, signal),
  ]);
  const served = new Set(addresses.map(({ port_id }) => port_id));
  const found = ports.map(async (port) => {
    const planned = wanting.get(ownerOfPort(port).name);
    if (!planned || port.device_id === "" || served.has(port.id)) return [];
    const server = await lookup.query({ id: port.device_id, clusterId }, signal);
    return server?.marks.clusterId === clusterId && server.marks.publicAddress === "floating"
      ? [{ planned, port }]
      : [];
  });
  return (await Promise.all(found)).flat();
}
