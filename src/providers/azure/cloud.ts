import type { Clock } from "../../util/async/clock.ts";
import { Together } from "../cloud/together.ts";
import type { Machine, ProviderContext } from "../provider.ts";
import { type Client, openClient } from "./api/client.ts";
import { Catalog } from "./catalog.ts";
import { Elsewhere } from "./fallback.ts";
import { Inventory } from "./inventory.ts";
import { Places } from "./locations.ts";
import { readSettings } from "./settings.ts";
import { findVm, listStatuses, type PlacedVm, readStatus, type VmStatus } from "./vms.ts";

/** What every part of the provider uses. */
export interface Cloud {
  readonly client: Client;
  readonly places: Places;
  readonly inventory: Inventory;
  readonly looks: Looks;
  readonly catalog: Catalog;
  readonly elsewhere: Elsewhere;
  readonly clock: Clock;
  readonly env: ProviderContext["env"];
  readonly random: () => number;
  /** A counter that increases with each call. */
  count(): number;
}

/** The cloud with credentials and endpoint from the environment. Calls nothing; the first call reports what is missing. */
export function openCloud(context: ProviderContext): Cloud {
  const { clock, env, cluster, random } = context;
  let counted = 0;
  const client = openClient(readSettings(env), context);
  const places = new Places(client, cluster);
  const elsewhere = new Elsewhere(client);
  const inventory = new Inventory({ client, clock, places, elsewhere });
  return {
    client,
    places,
    inventory,
    looks: openLooks(client, inventory, clock),
    elsewhere,
    clock,
    env,
    random,
    count: () => ++counted,
    catalog: new Catalog(client),
  };
}

/** Looks at machines and their power: at one alone by its name, at several at the same time with one list. */
export interface Looks {
  readonly vms: Together<Machine, PlacedVm>;
  readonly statuses: Together<PlacedVm, VmStatus>;
}

export function openLooks(client: Client, inventory: Inventory, clock: Clock): Looks {
  return {
    vms: new Together(clock, async (machines, signal) => {
      const [only] = machines;
      if (only && machines.length === 1) return [await findOne(client, inventory, only, signal)];
      const clusters = Map.groupBy(machines, ({ clusterId }) => clusterId);
      const present = await Promise.all([...clusters].map(([id, some]) => inventory.present(id, some, signal)));
      return machines.map(({ id }) => present.find((some) => some.has(id))?.get(id));
    }),
    statuses: new Together(clock, async (vms, signal) => {
      const [only] = vms;
      if (only && vms.length === 1) return [await readStatus(client, only, signal)];
      const all = await listStatuses(client, signal);
      return vms.map(({ id }) => all.get(id.toLowerCase()));
    }),
  };
}

/** A newer machine may have the name. */
async function findOne(
  client: Client,
  inventory: Inventory,
  machine: Machine,
  signal: AbortSignal,
): Promise<PlacedVm | undefined> {
  const place = await inventory.placeOf(machine, signal);
  if (!place) return undefined;
  const vm = await findVm(client, place, signal);
  return vm?.vmId === machine.id ? { ...vm, resourceGroup: place.resourceGroup } : undefined;
}
