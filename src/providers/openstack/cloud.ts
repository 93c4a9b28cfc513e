import { type Inventory, type Lookup, openInventory } from "../cloud/inventory.ts";
import { machineMissing } from "../cloud/power.ts";
import { type CloudContext, cloudContext } from "../cloud/waits.ts";
import type { Machine, ProviderContext } from "../provider.ts";
import { Client } from "./api/client.ts";
import { Catalog } from "./catalog.ts";
import { Sites } from "./network/site.ts";
import { deleteServer, findServer, listCluster, machineOf, type Server } from "./servers.ts";

/** What every part of the provider uses. */
export interface Cloud extends CloudContext {
  readonly client: Client;
  readonly catalog: Catalog;
  readonly sites: Sites;
  readonly inventory: Inventory;
  readonly lookup: Lookup<Server>;
  /** Tells the user something. */
  note(message: string): void;
  /** The cluster that the provider is opened for, if any. */
  readonly cluster: ProviderContext["cluster"];
}

/** The cloud of the credentials. Calls nothing; the first call reports what is missing. */
export function openCloud(context: ProviderContext): Cloud {
  const base = cloudContext(context);
  const client = new Client(base, context.cluster?.options);
  return {
    ...base,
    ...openInventory<Server>(
      {
        list: (clusterId, signal) => listCluster(client, clusterId, signal),
        find: (id, signal) => findServer(client, id, signal),
        remove: (id, signal) => deleteServer(client, id, signal),
        machineOf,
      },
      context.clock,
    ),
    client,
    note: (message) => context.note?.(message),
    cluster: context.cluster,
    catalog: new Catalog(client, context.clock),
    sites: new Sites(client),
  };
}

/** The server of a machine as it is now; `undefined` if it is gone, or its marks no longer say that it is this machine. */
export async function serverOf({ lookup }: Cloud, machine: Machine, signal: AbortSignal): Promise<Server | undefined> {
  const server = await lookup.query(machine, signal);
  return server?.marks.clusterId === machine.clusterId && server.marks.name === machine.name ? server : undefined;
}

/** {@link serverOf} for a machine that is to be changed. @throws BeltError `machine.missing`. */
export async function mustFind(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<Server> {
  const server = await serverOf(cloud, machine, signal);
  if (server && machineOf(server).state.kind !== "removing") return server;
  throw machineMissing(`the OpenStack server of ${machine.name} no longer exists`);
}
