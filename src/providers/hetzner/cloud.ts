import { Batcher } from "../cloud/api/batcher.ts";
import { apiContext } from "../cloud/api/json-api.ts";
import { type Inventory, openInventory } from "../cloud/inventory.ts";
import { type CloudContext, cloudContext } from "../cloud/waits.ts";
import type { Machine, ProviderContext } from "../provider.ts";
import { type Client, openClient } from "./api/client.ts";
import { endpointVariable, tokenVariable } from "./api/errors.ts";
import { Catalog } from "./catalog.ts";
import { ofCluster } from "./labels.ts";
import { machineOf } from "./map.ts";
import { Resources } from "./resources.ts";
import { type Action, deleteServer, findActions, findServer, listServers, type Server } from "./servers.ts";

/** What every part of the provider uses. */
export interface Cloud extends CloudContext {
  readonly client: Client;
  readonly catalog: Catalog;
  readonly resources: Resources;
  readonly inventory: Inventory;
  readonly lookup: Batcher<Machine, Server>;
  /** By their ids. */
  readonly actions: Batcher<number, Action>;
  /** The options of the cluster that the provider is opened for, if any. */
  readonly options: unknown;
}

const api = { tokenVariable, endpointVariable, endpoint: "https://api.hetzner.cloud", version: "v1" };

/** The cloud with the token and endpoint from the environment. Calls nothing; the first call reports what is missing. */
export function openCloud(context: ProviderContext): Cloud {
  const client = openClient(apiContext(context, api));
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
    resources: new Resources(client),
    actions: new Batcher(context.clock, (ids, signal) => findActions(client, ids, signal)),
  };
}
