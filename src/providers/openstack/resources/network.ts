import { isBeltError } from "../../../util/errors.ts";
import { answerOf, unlessGone } from "../../cloud/api/fault.ts";
import { nameFor, type Tenant, tenantOf } from "../../cloud/names.ts";
import type { ResourceChange, ResourceKind, ResourceProblem, ResourceReport } from "../../resources/resource.ts";
import type { Client } from "../api/client.ts";
import type { Cloud } from "../cloud.ts";
import { refused } from "../names.ts";
import { changeItem, type Item, listItems, listOwn, makeItem, pathOf, removeItem } from "../network/items.ts";
import { externalNetwork, namedSite, ownNetwork } from "../network/site.ts";
import { defaultNameServers, defaultRange, hasOwnNetwork, optionsOf } from "../options.ts";

/** The cluster's network, with its subnet and router. One that the file names is neither made nor removed. */
export function networkKind(cloud: Cloud): ResourceKind {
  return {
    kind: "network",
    stage: "before",
    inspect: (scope, signal) => inspect(cloud.client, tenantOf(scope), signal).catch(asReport),
    ensure: async (scope, signal) => {
      const tenant = tenantOf(scope);
      if (hasOwnNetwork(optionsOf(tenant.options))) await ensure(cloud, tenant, signal);
      cloud.sites.forget(scope.clusterId);
    },
    remove: (clusterId, signal) => {
      cloud.sites.forget(clusterId);
      return remove(cloud, clusterId, signal);
    },
  };
}

/** A name that is unknown or ambiguous is a problem of the cluster file, not a failed call. */
function asReport(error: unknown): ResourceReport {
  if (!isBeltError(error, "provider.refused") || answerOf(error)) throw error;
  return { changes: [], problems: [{ key: ["openstack"], message: error.message, hint: error.hint ?? "" }] };
}

async function inspect(client: Client, tenant: Tenant, signal: AbortSignal): Promise<ResourceReport> {
  const { clusterId } = tenant;
  const options = optionsOf(tenant.options);
  const { ipRange = defaultRange, nameServers = defaultNameServers } = options;
  const [ports, site] = await Promise.all([
    listOwn(client, "port", { clusterId }, signal),
    hasOwnNetwork(options) ? ownNetwork(client, clusterId, signal) : namedSite(client, options, signal),
  ]);
  const elsewhere = ports.find(({ device_id, network_id }) => device_id !== "" && network_id !== site.network?.id);
  if (elsewhere) return { changes: [], problems: [cannotChange("network", `the network ${elsewhere.network_id}`)] };
  if ("subnets" in site) return { changes: [] };
  const { subnet, router } = site;
  if (subnet && options.ipRange !== undefined && subnet.cidr !== ipRange)
    return { changes: [], problems: [cannotChange("ipRange", subnet.cidr)] };
  const servers = nameServers.length === 0 ? "the cloud's name servers" : `the name servers ${nameServers.join(", ")}`;
  const changes: ResourceChange[] = [];
  if (!subnet) changes.push({ verb: "create", what: `create the network ${ipRange} with ${servers}`, risk: "none" });
  else if (hasOtherServers(subnet, options.nameServers))
    changes.push({ verb: "update", what: `give the network ${servers}`, risk: "none" });
  if (!router?.external_gateway_info) {
    const { name } = await externalNetwork(client, options, signal);
    changes.push({ verb: "create", what: `create a router to the external network ${name}`, risk: "none" });
  } else if (!subnet || !(await isConnected(client, router, subnet, signal)))
    changes.push({ verb: "update", what: "connect the network to its router", risk: "none" });
  return { changes };
}

function cannotChange(key: string, now: string): ResourceProblem {
  return {
    key: ["openstack", key],
    message: `the cluster is in ${now}, and cannot move to another network`,
    hint: `Set openstack.${key} as it was, or create a new cluster.`,
  };
}

/** Name servers that the file does not set stay as they are, whoever changed them. */
function hasOtherServers({ dns_nameservers: now }: Item<"subnet">, wanted: readonly string[] | undefined): boolean {
  return wanted !== undefined && now.join() !== wanted.join();
}

async function ensure(cloud: Cloud, tenant: Tenant, signal: AbortSignal): Promise<void> {
  const { client } = cloud;
  const options = optionsOf(tenant.options);
  const { ipRange: cidr = defaultRange, nameServers: dns_nameservers = defaultNameServers } = options;
  const own = { clusterId: tenant.clusterId, name: nameFor(tenant) };
  const found = await ownNetwork(client, own.clusterId, signal);
  const gateway = found.router?.external_gateway_info
    ? undefined
    : { external_gateway_info: { network_id: (await externalNetwork(client, options, signal)).id } };
  const network = found.network ?? (await makeItem(cloud, "network", own, signal));
  const fields = { ...own, network_id: network.id, ip_version: 4, cidr, dns_nameservers };
  const subnet = found.subnet ?? (await makeItem(cloud, "subnet", fields, signal));
  if (hasOtherServers(subnet, options.nameServers))
    await changeItem(client, "subnet", subnet, { dns_nameservers }, signal);
  const router = found.router ?? (await makeItem(cloud, "router", { ...own, ...gateway }, signal));
  if (found.router && gateway) await changeItem(client, "router", router, gateway, signal);
  if (found.router && (await isConnected(client, router, subnet, signal))) return;
  // The repeat of a call whose reply was lost is refused.
  await changeInterface(client, "add", router, subnet, signal).catch(async (error: unknown) => {
    if (!(await isConnected(client, router, subnet, signal))) throw error;
  });
}

async function isConnected(
  client: Client,
  router: Item<"router">,
  { network_id }: Item<"subnet">,
  signal: AbortSignal,
): Promise<boolean> {
  return (await listItems(client, "port", { device_id: router.id, network_id }, signal)).length > 0;
}

async function changeInterface(
  client: Client,
  verb: "add" | "remove",
  router: Item<"router">,
  subnet: Item<"subnet">,
  signal: AbortSignal,
): Promise<void> {
  const path = `${pathOf("router", router.id)}/${verb}_router_interface`;
  const doing = `${verb === "add" ? "connect" : "disconnect"} the router ${router.name}`;
  await client.change({ service: "network", method: "PUT", path, body: { subnet_id: subnet.id }, doing }, signal);
}

async function remove(cloud: Cloud, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const { client } = cloud;
  const [networks, subnets, routers] = await Promise.all([
    listOwn(client, "network", { clusterId }, signal),
    listOwn(client, "subnet", { clusterId }, signal),
    listOwn(client, "router", { clusterId }, signal),
  ]);
  for (const network of networks) await refuseInUse(client, network, signal);
  const removed: string[] = [];
  for (const router of routers) {
    for (const subnet of subnets) await changeInterface(client, "remove", router, subnet, signal).catch(unlessGone);
    removed.push(await removeItem(cloud, "router", router, signal));
  }
  for (const network of networks) removed.push(await removeItem(cloud, "network", network, signal));
  return removed;
}

/** Neutron would keep the network for somebody else's server too, but only after that server had lost its router. */
async function refuseInUse(client: Client, network: Item<"network">, signal: AbortSignal): Promise<void> {
  const ports = await listItems(client, "port", { network_id: network.id }, signal);
  const others = ports.filter(({ device_owner }) => !device_owner.startsWith("network:"));
  if (others.length === 0) return;
  const users = others.map(({ id, device_id }) => (device_id ? `the device ${device_id}` : `the port ${id}`));
  throw refused(
    `the network ${network.name} and its router stay, because they are still used by ${users.slice(0, 5).join(", ")}`,
    `Remove those from the network, then run the same command again. List them with: openstack port list --network ${network.id}`,
  );
}
