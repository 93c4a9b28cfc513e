import { type Inventory, type Lookup, openInventory } from "../cloud/inventory.ts";
import { type CloudContext, cloudContext } from "../cloud/waits.ts";
import type { ProviderContext } from "../provider.ts";
import { type Actor, openActions } from "./api/actions.ts";
import { openClient } from "./api/client.ts";
import { Catalog } from "./catalog.ts";
import { ofCluster } from "./labels.ts";
import { machineOf } from "./map.ts";
import { References } from "./references.ts";
import { deleteServer, findServer, listServers, type Server } from "./servers.ts";

/** What every part of the provider uses. */
export interface Cloud extends CloudContext, Actor {
  readonly catalog: Catalog;
  readonly references: References;
  readonly inventory: Inventory;
  readonly lookup: Lookup<Server>;
  /** The options of the cluster that the provider is opened for, if any. */
  readonly options: unknown;
}

/** The cloud with the token and endpoint from the environment. Calls nothing; the first call reports what is missing. */
export function openCloud(context: ProviderContext): Cloud {
  const client = openClient(context);
  return {
    ...cloudContext(context),
    ...openInventory<Server>(
      {
        list: (clusterId, signal) => listServers(client, ofCluster(clusterId), signal),
        find: (id, signal) => findServer(client, id, signal),
        remove: (id, signal) => deleteServer(client, id, signal),
        machineOf,
      },
      context.clock,
    ),
    client,
    options: context.cluster?.options,
    catalog: new Catalog(client, context.clock),
    references: new References(client),
    actions: openActions(client, context.clock),
  };
}
