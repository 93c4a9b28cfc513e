import { networksOverlap, parseIpv4Network } from "../../../util/net/ipv4-network.ts";
import { Cache } from "../../cloud/api/cache.ts";
import { removedMeanwhile } from "../../cloud/api/explain.ts";
import { nameFor, type Tenant } from "../../cloud/names.ts";
import type { Client } from "../api/client.ts";
import type { Marks } from "../marks.ts";
import { choiceHint, refused, theOne } from "../names.ts";
import { hasOwnNetwork, type OpenStackOptions, optionsOf } from "../options.ts";
import { type Item, listItems, listOwn } from "./items.ts";

/** The network that machines are in, and how they get public addresses there. */
export interface Site {
  readonly network: Item<"network">;
  /** Those with IPv4 that machines may be in. */
  readonly subnets: readonly Item<"subnet">[];
  readonly publicAddress: Marks["publicAddress"];
  /** The network that floating addresses come from. */
  readonly externalId: string | undefined;
}

/** What new machines of a cluster refer to, looked up once. Its methods throw BeltError `provider.refused`. */
export class Sites {
  readonly #client: Client;
  readonly #sites = new Cache<Site>();
  readonly #own = new Cache<readonly Item<"security_group">[]>();
  readonly #named = new Cache<readonly string[]>();

  constructor(client: Client) {
    this.#client = client;
  }

  site(tenant: Tenant, signal: AbortSignal): Promise<Site> {
    const options = optionsOf(tenant.options);
    return this.#sites.get(tenant.clusterId, () =>
      hasOwnNetwork(options) ? ownSite(this.#client, tenant, signal) : namedSite(this.#client, options, signal),
    );
  }

  /** The ids of the security groups of a group's machines. */
  async securityGroups(tenant: Tenant, group: string, signal: AbortSignal): Promise<readonly string[]> {
    const { clusterId, options } = tenant;
    const [own, named] = await Promise.all([
      this.#own.get(clusterId, () => listOwn(this.#client, "security_group", { clusterId }, signal)),
      this.#named.get(clusterId, () => namedGroups(this.#client, optionsOf(options), signal)),
    ]);
    if (!own.some(({ name }) => name === nameFor(tenant))) throw removedMeanwhile("the security group", tenant);
    return [...groupsAround(own, tenant, group), ...named];
  }

  /** Makes the next machine of this cluster look again. */
  forget(clusterId: string): void {
    for (const cache of [this.#sites, this.#own, this.#named]) cache.delete(clusterId);
  }
}

/** The ids of those of a cluster's own security groups that belong around the machines of a group. */
export function groupsAround(own: readonly Item<"security_group">[], tenant: Tenant, group: string): readonly string[] {
  return [nameFor(tenant), nameFor(tenant, group)].flatMap((name) => own.find((one) => one.name === name)?.id ?? []);
}

/** The ids of the existing security groups that the options name. */
export async function namedGroups(
  client: Client,
  { firewalls = [] }: OpenStackOptions,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const all = firewalls.length === 0 ? [] : await listItems(client, "security_group", {}, signal);
  return firewalls.map((name) => theOne(all, name, { noun: "security group", key: "openstack.firewalls" }).id);
}

/** The parts of a cluster's own network that exist. */
export async function ownNetwork(client: Client, clusterId: string, signal: AbortSignal) {
  const [[network], subnets, [router]] = await Promise.all([
    listOwn(client, "network", { clusterId }, signal),
    listOwn(client, "subnet", { clusterId }, signal),
    listOwn(client, "router", { clusterId }, signal),
  ]);
  return { network, subnet: subnets.find(({ network_id }) => network_id === network?.id), router };
}

async function ownSite(client: Client, tenant: Tenant, signal: AbortSignal): Promise<Site> {
  const { network, subnet, router } = await ownNetwork(client, tenant.clusterId, signal);
  const externalId = router?.external_gateway_info?.network_id;
  if (!network || !subnet || !externalId) throw removedMeanwhile("the network", tenant);
  const publicAddress = optionsOf(tenant.options).publicAddress ? "floating" : "none";
  return { network, subnets: [subnet], publicAddress, externalId };
}

/** The external network that the options name, or the only one. */
export async function externalNetwork(
  client: Client,
  { externalNetwork: name }: OpenStackOptions,
  signal: AbortSignal,
): Promise<Item<"network">> {
  const key = "openstack.externalNetwork";
  const all = await listItems(client, "network", { "router:external": true }, signal);
  if (name !== undefined) return theOne(all, name, { noun: "external network", key });
  const [only, ...others] = all;
  if (only && others.length === 0) return only;
  const names = all.map((one) => one.name || one.id);
  if (only) throw refused("this OpenStack cloud has several external networks", choiceHint(key, names));
  throw refused(
    "this OpenStack cloud has no external network for a router and floating IPs",
    "Set openstack.network to an existing network, and publicAddress: false if its addresses are private. List them with: openstack network list",
  );
}

/** The existing network that the options name. */
export async function namedSite(client: Client, options: OpenStackOptions, signal: AbortSignal): Promise<Site> {
  const { projectId } = await client.session(signal);
  const { network, subnets } = await namedNetwork(client, options, signal);
  const isExternal = network["router:external"];
  const isOwn = network.project_id === projectId;
  if (isExternal && !isOwn && !network.shared)
    throw refused(
      `the network ${network.name} takes routers and floating IPs, but no servers of this project`,
      "Name it in openstack.externalNetwork instead, and leave openstack.network out.",
    );
  if (subnets.length === 0 && isOwn)
    throw refused(`the network ${network.name} has no subnet with IPv4`, "Add one, or choose another network.");
  const site = { network, subnets, externalId: undefined };
  if (!options.publicAddress) return { ...site, publicAddress: "none" };
  if (isExternal) return { ...site, publicAddress: "fixed" };
  const gateways = await gatewaysOf(client, network, signal);
  if (gateways.length === 0 && subnets.length > 0 && subnets.every(isPublic))
    return { ...site, publicAddress: "fixed" };
  // The routers of another project's network cannot be seen.
  const mustAsk = options.externalNetwork !== undefined || (gateways.length === 0 && !isOwn);
  const external = mustAsk ? await externalNetwork(client, options, signal) : undefined;
  const externalId = external?.id ?? gateways[0];
  if (externalId !== undefined && (!isOwn || gateways.includes(externalId)))
    return { ...site, publicAddress: "floating", externalId };
  throw refused(
    `no router of the project connects the network ${network.name} to ${external?.name ?? "an external network"}, so machines cannot get floating IPs`,
    "Add such a router. If this host reaches the machines' own addresses, directly or through ssh.jump, set openstack.publicAddress: false.",
  );
}

async function namedNetwork(
  client: Client,
  options: OpenStackOptions,
  signal: AbortSignal,
): Promise<Pick<Site, "network" | "subnets">> {
  const [networks, all] = await Promise.all([
    listItems(client, "network", {}, signal),
    listItems(client, "subnet", {}, signal),
  ]);
  const wanted = { noun: "network", key: "openstack.network" };
  const named = options.network === undefined ? undefined : theOne(networks, options.network, wanted);
  const usable = all.filter(({ network_id, ip_version }) => ip_version === 4 && (!named || network_id === named.id));
  const subnets =
    options.subnet === undefined
      ? usable
      : [theOne(usable, options.subnet, { noun: "IPv4 subnet", key: "openstack.subnet" })];
  return { network: named ?? theOne(networks, subnets[0]?.network_id ?? "", wanted), subnets };
}

/** The ids of the external networks that routers connect a network to. */
async function gatewaysOf(client: Client, network: Item<"network">, signal: AbortSignal): Promise<readonly string[]> {
  const [routers, ports] = await Promise.all([
    listItems(client, "router", {}, signal),
    listItems(client, "port", { network_id: network.id }, signal),
  ]);
  const connected = routers.filter(({ id }) => ports.some(({ device_id }) => device_id === id));
  return connected.flatMap(({ external_gateway_info: gateway }) => gateway?.network_id ?? []);
}

const privateRanges = ["10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16"];

function isPublic({ cidr }: Item<"subnet">): boolean {
  const own = parseIpv4Network(cidr);
  const ranges = privateRanges.flatMap((range) => parseIpv4Network(range) ?? []);
  return own !== undefined && !ranges.some((range) => networksOverlap(own, range));
}
