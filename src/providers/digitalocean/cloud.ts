import type { Clock } from "../../util/async/clock.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { Secret } from "../../util/secret.ts";
import { safeEndpoint } from "../cloud/endpoint.ts";
import { Inventory, type InventorySource } from "../cloud/inventory.ts";
import type { Fetch } from "../cloud/json-api.ts";
import type { ProviderContext } from "../provider.ts";
import { type Client, openClient } from "./api/client.ts";
import { tokenVariable } from "./api/errors.ts";
import { listSizes, type Size } from "./catalog.ts";
import { deleteDroplet, findDroplet, listDroplets } from "./droplets.ts";
import { machineOf } from "./map.ts";
import { type Looks, openLooks } from "./polling.ts";
import { clusterTag } from "./tags.ts";

/** What every part of the provider uses. */
export interface Cloud {
  readonly client: Client;
  readonly inventory: Inventory;
  readonly looks: Looks;
  readonly clock: Clock;
  readonly env: ProviderContext["env"];
  /** All sizes on sale; requested once. */
  sizes(signal: AbortSignal): Promise<readonly Size[]>;
}

/** The variable that points to another API endpoint, for a proxy. */
const endpointVariable = "BELT_DIGITALOCEAN_ENDPOINT";

/** The cloud with the token and endpoint from the environment. Calls nothing; the first call reports what is missing. */
export function openCloud({ clock, random, env }: ProviderContext, fetch: Fetch): Cloud {
  const token = (env[tokenVariable] ?? "").trim();
  const client = openClient({
    clock,
    random,
    fetch,
    endpoint: endpointIn(env),
    token: token === "" ? undefined : new Secret(token),
  });
  let known: readonly Size[] | undefined;
  const sizes = async (signal: AbortSignal): Promise<readonly Size[]> => {
    known ??= await listSizes(client, signal);
    return known;
  };
  const inventory = new Inventory(dropletSource(client), clock);
  return { client, clock, env, sizes, inventory, looks: openLooks(client, clock) };
}

/** @throws BeltError `usage.invalid` for an invalid URL, or one that would send the token in the clear. */
function endpointIn(env: ProviderContext["env"]): string {
  const text = env[endpointVariable] ?? "";
  if (text === "") return "https://api.digitalocean.com";
  return safeEndpoint(endpointVariable, text).replace(/\/+$/, "").replace(/\/v2$/, "");
}

/** How many droplets are read in parallel. */
const sideBySide = 8;

/** Lists droplets for the inventory. */
export function dropletSource(client: Client): InventorySource {
  return {
    list: async (clusterId, signal) => {
      const droplets = await listDroplets(client, clusterTag(clusterId), signal);
      return droplets.flatMap((droplet) => machineOf(droplet, clusterId) ?? []);
    },
    find: async (machines, signal) => {
      const found = await mapBounded(machines, sideBySide, ({ id }) => findDroplet(client, id, signal));
      return found.flatMap((result, index) => {
        if (result.status === "rejected") throw result.reason;
        return (result.value && machineOf(result.value, machines[index]?.clusterId ?? "")) ?? [];
      });
    },
    removeDouble: async ({ first, second }, signal) => {
      if (await findDroplet(client, first.id, signal)) await deleteDroplet(client, second.id, signal);
    },
  };
}
