import { z } from "zod";
import type { Waiter } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { Cache } from "../cloud/api/cache.ts";
import { removedMeanwhile } from "../cloud/api/explain.ts";
import { hasCode } from "../cloud/api/fault.ts";
import { namedIn } from "../cloud/firewalls.ts";
import { storedKeys } from "../cloud/keys.ts";
import { nameFor, type Tenant, tenantOf } from "../cloud/names.ts";
import { removeWhenUnused, repeatIfLost } from "../cloud/waits.ts";
import type { MachineRequest, ProviderSpec } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { unlessNotFound } from "./api/errors.ts";
import { clusterLabels, ofCluster } from "./labels.ts";
import { optionsOf } from "./options.ts";

const partSchema = z.object({ id: z.int(), name: z.string() });
const networkSchema = partSchema.extend({
  ip_range: z.string(),
  routes: z.array(z.object({ destination: z.string() })).nullish(),
});
const keySchema = partSchema.extend({ fingerprint: z.string() });

/** What a new server refers to, by ids. */
export interface References {
  readonly networks: readonly number[];
  readonly ssh_keys: readonly number[];
  readonly placement_group?: number;
  readonly firewalls?: readonly { readonly firewall: number }[];
}

/** What exists for a cluster. */
interface Found {
  readonly network: z.infer<typeof networkSchema> | undefined;
  /** All keys in the project: a key can be there only once, whoever added it. */
  readonly keys: readonly z.infer<typeof keySchema>[];
  readonly groups: readonly Part[];
  /** All firewalls in the project: the file may name some of them. */
  readonly firewalls: readonly Part[];
}

/** The network, the SSH keys and the placement groups of clusters. */
export class Resources {
  readonly #client: Client;
  readonly #found = new Cache<Found>();

  constructor(client: Client) {
    this.#client = client;
  }

  /**
   * The address range of the machines' network, and whether it has a route to the internet for machines without public addresses.
   *
   * @throws BeltError `provider.refused` if the file names one that does not exist.
   */
  async networkFor(
    spec: ProviderSpec,
    signal: AbortSignal,
  ): Promise<{ readonly range: string; readonly hasWayOut: boolean }> {
    const tenant = tenantOf(spec);
    const { network: named } = optionsOf(tenant.options);
    if (named === undefined) return { range: rangeOf(tenant), hasWayOut: false };
    const { network } = await this.#load(tenant, signal);
    if (!network) throw noNetwork(named);
    const hasWayOut = network.routes?.some(({ destination }) => destination === "0.0.0.0/0") ?? false;
    return { range: network.ip_range, hasWayOut };
  }

  /** Which of these firewalls, by name or id, do not exist. Calls nothing if there are none. */
  async missingFirewalls(names: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    return names.length === 0 ? [] : namedIn(await this.#listFirewalls(signal), names).missing;
  }

  /** What `ensure` would do, for the user. Keys are created by the first change; until then only their absence can be told. */
  async inspect(spec: ProviderSpec, signal: AbortSignal): Promise<readonly string[]> {
    const tenant = tenantOf(spec);
    const { region, network } = optionsOf(tenant.options);
    const found = await this.#load(tenant, signal);
    const hasKey = found.keys.some(({ name }) => name.startsWith(nameFor(spec)));
    return [
      ...(found.network || network !== undefined
        ? []
        : [`create a private network in ${region} with ${rangeOf(tenant)}`]),
      ...(hasKey ? [] : ["add the cluster's SSH key to the project"]),
      ...missingGroups(spec, found).map((name) => `create the placement group ${name}`),
    ];
  }

  /** Creates what is missing. @throws BeltError `provider.refused` if the file names a network that does not exist. */
  async ensure(spec: ProviderSpec, signal: AbortSignal): Promise<void> {
    const tenant = tenantOf(spec);
    const { region: network_zone, network } = optionsOf(tenant.options);
    const found = await this.#load(tenant, signal);
    if (!found.network && network !== undefined) throw noNetwork(network);
    const labels = clusterLabels(spec);
    const ip_range = rangeOf(tenant);
    if (!found.network) {
      const subnets = [{ type: "cloud", ip_range, network_zone }];
      await makePart(this.#client, "networks", { name: nameFor(spec), ip_range, subnets, labels }, signal);
    }
    const there = new Set(found.keys.map(({ fingerprint }) => fingerprint));
    for (const { fingerprint, line } of storedKeys(await spec.authorizedKeys())) {
      if (there.has(fingerprint)) continue;
      const name = `${nameFor(spec)}-${fingerprint.replaceAll(":", "").slice(0, 8)}`;
      await makePart(this.#client, "ssh_keys", { name, public_key: line, labels }, signal);
    }
    for (const name of missingGroups(spec, found))
      await makePart(this.#client, "placement_groups", { name, type: "spread", labels }, signal);
    this.#found.delete(spec.clusterId);
  }

  /** What the server of a request refers to. @throws BeltError `provider.refused` if something of it was removed meanwhile. */
  async referencesOf(request: MachineRequest, signal: AbortSignal): Promise<References> {
    const { network, keys, groups, firewalls } = await this.#found.get(request.clusterId, () =>
      this.#load(request, signal),
    );
    const desired = storedKeys(request.authorizedKeys).map(({ fingerprint }) => fingerprint);
    const ssh_keys = keys.flatMap(({ id, fingerprint }) => (desired.includes(fingerprint) ? [id] : []));
    const groupName = spreadName(request);
    const group = groups.find(({ name }) => name === groupName);
    const { firewalls: names = [] } = optionsOf(request.options);
    const existing = namedIn(firewalls, names);
    const isWhole = ssh_keys.length === desired.length && existing.missing.length === 0;
    if (!network || !isWhole || (groupName !== undefined && !group)) {
      this.#found.delete(request.clusterId);
      throw removedMeanwhile("the network, an SSH key, a placement group or a firewall", request);
    }
    return {
      networks: [network.id],
      ssh_keys,
      ...(group ? { placement_group: group.id } : {}),
      ...(names.length > 0 ? { firewalls: existing.found.map(({ id }) => ({ firewall: id })) } : {}),
    };
  }

  /** Removes what beltkit made for a cluster. Resolves with what that was, for the user. */
  async remove(clusterId: string, waiter: Waiter, signal: AbortSignal): Promise<readonly string[]> {
    this.#found.delete(clusterId);
    const client = this.#client;
    const removed: string[] = [];
    for (const kind of ["networks", "placement_groups", "ssh_keys"] as const)
      for (const part of await listParts(client, kind, { clusterId, item: partSchema }, signal))
        removed.push(await removePart({ ...waiter, client }, kind, part, signal));
    return removed;
  }

  async #load(tenant: Tenant, signal: AbortSignal): Promise<Found> {
    const { clusterId, options } = tenant;
    const { network: named } = optionsOf(options);
    const query = named === undefined ? { label_selector: ofCluster(clusterId) } : {};
    const [networks, keys, groups, firewalls] = await Promise.all([
      this.#client.list({ kind: "networks", query, item: networkSchema }, { doing: "list the networks" }, signal),
      this.#client.list({ kind: "ssh_keys", item: keySchema }, { doing: "list the SSH keys" }, signal),
      listParts(this.#client, "placement_groups", { clusterId, item: partSchema }, signal),
      this.#listFirewalls(signal),
    ]);
    const isIt = ({ id, name }: Part): boolean => named === undefined || name === named || String(id) === named;
    return { network: networks.find(isIt), keys, groups, firewalls };
  }

  async #listFirewalls(signal: AbortSignal): Promise<readonly Part[]> {
    return await this.#client.list({ kind: "firewalls", item: partSchema }, { doing: "list the firewalls" }, signal);
  }
}

function rangeOf({ options }: Tenant): string {
  return optionsOf(options).ipRange ?? "10.98.0.0/16";
}

function missingGroups(spec: ProviderSpec, { groups }: Found): readonly string[] {
  const desired = new Set(spec.requests.flatMap((request) => spreadName({ ...spec, ...request }) ?? []));
  return [...desired].filter((desiredName) => !groups.some(({ name }) => name === desiredName));
}

function noNetwork(network: string): BeltError {
  return new BeltError("provider.refused", `there is no network ${network} in the project`, {
    hint: "Correct hetzner.network in the cluster file, or remove it so that belt creates a network for the cluster.",
  });
}

/**
 * The name of the placement group that keeps a machine and others on different hardware; `undefined` if none does. A group has at
 * most ten servers, so machines whose names differ in the last digit of their number share one. Source: Hetzner's documentation,
 * placement groups.
 */
export function spreadName(
  machine: Pick<MachineRequest, "clusterId" | "clusterName" | "name" | "role" | "options">,
): string | undefined {
  const { spread } = optionsOf(machine.options);
  if (spread === "none" || (spread === "managers" && machine.role !== "manager")) return undefined;
  const alike = machine.name.replace(/\d(?=\D*$)/, "");
  return alike === "" ? nameFor(machine) : nameFor(machine, alike);
}

/** What a cluster has besides its servers, as the API names its lists. */
export type PartKind = "firewalls" | "networks" | "placement_groups" | "primary_ips" | "ssh_keys";

/** Something that servers share. Its name is unique among its kind in the project. */
export interface Part {
  readonly id: number;
  readonly name: string;
}

const nouns: Readonly<Record<PartKind, string>> = {
  firewalls: "firewall",
  networks: "network",
  placement_groups: "placement group",
  primary_ips: "reserved address",
  ssh_keys: "SSH key",
};

/** How long a part may still be in use after its servers left the list. */
const releasingMs = 3 * 60_000;

/** The cluster's resources of one type. */
export async function listParts<T extends Part>(
  client: Client,
  kind: PartKind,
  { clusterId, item }: { readonly clusterId: string; readonly item: z.ZodType<T> },
  signal: AbortSignal,
): Promise<readonly T[]> {
  const query = { label_selector: ofCluster(clusterId) };
  return await client.list({ kind, query, item }, { doing: `list the ${nouns[kind]}s` }, signal);
}

/** Creates a part. After a lost reply the call is repeated; if the API then says that the name is taken, the first one took effect. */
export async function makePart(
  client: Client,
  kind: PartKind,
  body: { readonly name: string; readonly [field: string]: unknown },
  signal: AbortSignal,
): Promise<void> {
  const about = { doing: `create the ${nouns[kind]} ${body.name}` };
  const post = () => client.send({ method: "POST", path: `/${kind}`, body }, z.unknown(), about, signal);
  await repeatIfLost(post, signal, (error) => hasCode(error, /^uniqueness_error$/));
}

/** Removes a part once nothing uses it any more. Resolves with what it was, for the user. */
export async function removePart(
  cloud: Waiter & { readonly client: Client },
  kind: PartKind,
  { id, name }: Part,
  signal: AbortSignal,
): Promise<string> {
  const what = `the ${nouns[kind]} ${name}`;
  const call = { method: "DELETE", path: `/${kind}/${id}` } as const;
  const remove = () => cloud.client.send(call, z.unknown(), { doing: `remove ${what}` }, signal).catch(unlessNotFound);
  const isInUse = (error: unknown): boolean => hasCode(error, /^(resource_in_use|must_be_unassigned|locked|conflict)$/);
  // The last attempt fails with Hetzner's own reason.
  if (!(await removeWhenUnused(cloud, { what, ms: releasingMs, isInUse }, signal, remove))) await remove();
  return what;
}
