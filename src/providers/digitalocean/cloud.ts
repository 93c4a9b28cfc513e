import { Batcher } from "../cloud/api/batcher.ts";
import { Cache } from "../cloud/api/cache.ts";
import { apiContext } from "../cloud/api/json-api.ts";
import { type Inventory, type Lookup, openInventory } from "../cloud/inventory.ts";
import { type CloudContext, cloudContext } from "../cloud/waits.ts";
import type { ProviderContext } from "../provider.ts";
import { api } from "./account.ts";
import { type Client, openClient } from "./api/client.ts";
import { listSizes, type Size } from "./catalog.ts";
import {
  type Action,
  type Begun,
  type Droplet,
  deleteDroplet,
  findActions,
  findDroplet,
  listDroplets,
} from "./droplets.ts";
import { machineOf } from "./map.ts";
import { Vpcs } from "./resources/network.ts";
import { clusterTag } from "./tags.ts";

/** What every part of the provider uses. */
export interface Cloud extends CloudContext {
  readonly client: Client;
  readonly vpcs: Vpcs;
  readonly inventory: Inventory;
  readonly lookup: Lookup<Droplet>;
  readonly actions: Batcher<Begun, Action>;
  /** All sizes on sale; requested once. */
  sizes(signal: AbortSignal): Promise<readonly Size[]>;
}

/** The cloud with the token and endpoint from the environment. Calls nothing; the first call reports what is missing. */
export function openCloud(context: ProviderContext): Cloud {
  const client = openClient(apiContext(context, api));
  const sizes = new Cache<readonly Size[]>();
  return {
    ...cloudContext(context),
    ...openInventory<Droplet>(
      {
        list: (clusterId, signal) => listDroplets(client, clusterTag(clusterId), signal),
        find: (id, signal) => findDroplet(client, id, signal),
        remove: (id, signal) => deleteDroplet(client, id, signal),
        machineOf,
      },
      context.clock,
    ),
    client,
    vpcs: new Vpcs(client, cloudContext(context)),
    sizes: (signal) => sizes.get("", () => listSizes(client, signal)),
    actions: new Batcher(context.clock, (begun, signal) => findActions(client, begun, signal)),
  };
}
