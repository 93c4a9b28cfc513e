import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { Secret } from "../../util/secret.ts";
import { safeEndpoint } from "../cloud/endpoint.ts";
import { Inventory, type InventorySource } from "../cloud/inventory.ts";
import type { Fetch } from "../cloud/json-api.ts";
import { Together } from "../cloud/together.ts";
import type { Machine, ProviderContext } from "../provider.ts";
import { Catalog } from "./catalog.ts";
import { type Client, openClient } from "./client.ts";
import { endpointVariable, tokenVariable } from "./errors.ts";
import { ofCluster } from "./labels.ts";
import { machineOf } from "./map.ts";
import { Ground } from "./resources.ts";
import { actionSchema, deleteServer, findServer, listServers, type Server } from "./servers.ts";

/** What every part of the provider uses. */
export interface Cloud {
  readonly client: Client;
  readonly catalog: Catalog;
  readonly ground: Ground;
  readonly inventory: Inventory;
  readonly looks: Looks;
  readonly clock: Clock;
  readonly random: () => number;
  readonly env: ProviderContext["env"];
  /** The options of the cluster that the provider is opened for, if any. */
  readonly options: unknown;
}

/** The cloud with the token and endpoint from the environment. Calls nothing; the first call reports what is missing. */
export function openCloud({ clock, random, env, cluster }: ProviderContext, fetch: Fetch): Cloud {
  const token = (env[tokenVariable] ?? "").trim();
  const client = openClient({
    clock,
    random,
    fetch,
    endpoint: endpointIn(env),
    token: token === "" ? undefined : new Secret(token),
  });
  return {
    client,
    clock,
    random,
    env,
    options: cluster?.options,
    catalog: new Catalog(client),
    ground: new Ground(client),
    inventory: new Inventory(serverSource(client), clock),
    looks: openLooks(client, clock),
  };
}

/** @throws BeltError `usage.invalid` for an invalid URL, or one that would send the token in the clear. */
function endpointIn(env: ProviderContext["env"]): string {
  const text = env[endpointVariable] ?? "";
  if (text === "") return "https://api.hetzner.cloud";
  return safeEndpoint(endpointVariable, text).replace(/\/+$/, "").replace(/\/v1$/, "");
}

type Action = z.infer<typeof actionSchema>;

/** How many actions one call can ask for: a page. */
const mostActions = 50;

/** Looks at servers and actions: at one alone by its id, at several at the same time with one list. */
export interface Looks {
  readonly servers: Together<Machine, Server>;
  /** By their ids. */
  readonly actions: Together<number, Action>;
}

export function openLooks(client: Client, clock: Clock): Looks {
  return {
    servers: new Together(clock, async (machines, signal) => {
      const clusters = machines.length === 1 ? [] : [...new Set(machines.map(({ clusterId }) => clusterId))];
      const lists = await Promise.all(clusters.map((id) => listServers(client, ofCluster(id), signal)));
      const byId = new Map(lists.flat().map((server) => [String(server.id), server]));
      return await Promise.all(machines.map(({ id }) => byId.get(id) ?? findServer(client, id, signal)));
    }),
    actions: new Together(clock, async (ids, signal) => {
      const byId = new Map<number, Action>();
      for (let at = 0; at < ids.length; at += mostActions)
        for (const action of await findActions(client, ids.slice(at, at + mostActions), signal))
          byId.set(action.id, action);
      return ids.map((id) => byId.get(id));
    }),
  };
}

async function findActions(client: Client, ids: readonly number[], signal: AbortSignal): Promise<readonly Action[]> {
  const path = `/actions?per_page=${mostActions}&${ids.map((id) => `id=${id}`).join("&")}`;
  const schema = z.object({ actions: z.array(actionSchema) });
  return (await client.send({ method: "GET", path }, schema, { doing: "read actions" }, signal)).actions;
}

/** How many servers are read in parallel. */
const sideBySide = 8;

/** Lists servers for the inventory. */
export function serverSource(client: Client): InventorySource {
  return {
    list: async (clusterId, signal) =>
      (await listServers(client, ofCluster(clusterId), signal)).flatMap((server) => machineOf(server) ?? []),
    find: async (machines, signal) => {
      const found = await mapBounded(machines, sideBySide, ({ id }) => findServer(client, id, signal));
      return found.flatMap((result) => {
        if (result.status === "rejected") throw result.reason;
        return (result.value && machineOf(result.value)) ?? [];
      });
    },
    removeDouble: async ({ first, second }, signal) => {
      if (await findServer(client, first.id, signal)) await deleteServer(client, second.id, signal);
    },
  };
}
