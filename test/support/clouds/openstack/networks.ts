import { z } from "zod";
import {
  capacityOf,
  formatSubnet,
  freeAddress,
  gatewayOf,
  overlaps,
  subnetOf,
} from "../../../../src/providers/subnet.ts";
import { addItem, allItems, type Handling, mustFind } from "./items.ts";
import { neutronError, parsedByNeutron } from "./refusals.ts";
import { type Network, otherProject, type Project, type Subnet } from "./state.ts";

const networkSchema = z.strictObject({ admin_state_up: z.boolean().optional(), mtu: z.int().max(1450).optional() });
const nameServers = z.array(z.union([z.ipv4(), z.ipv6()])).max(5);
const subnetSchema = z.strictObject({
  network_id: z.guid(),
  cidr: z.cidrv4(),
  ip_version: z.literal(4),
  enable_dhcp: z.boolean().default(true),
  dns_nameservers: nameServers.default([]),
});

const usual = { name: "", status: "ACTIVE", shared: false, "router:external": false, is_default: false, mtu: 1450 };

/** Networks. Their subnets go with them. */
export const networks: Handling<Network> = {
  create: (project, fields) => {
    const { mtu = usual.mtu } = parsedByNeutron(networkSchema, fields);
    return addItem(project, "network", { ...usual, mtu, subnets: [] });
  },
  release: (project, network) => {
    if (allItems(project, "port").some(({ network_id }) => network_id === network.id))
      throw neutronError(409, "NetworkInUse", `Network ${network.id} has ports.`);
    for (const id of network.subnets) project.items.subnet.delete(id);
  },
};

/** Subnets, for IPv4 only. */
export const subnets: Handling<Subnet> = {
  create: (project, fields) => {
    const { network_id, cidr, ...more } = parsedByNeutron(subnetSchema, fields);
    const network = mustFind(project, "network", network_id);
    if (network.subnets.some((id) => overlaps(rangeOf(mustFind(project, "subnet", id).cidr), rangeOf(cidr))))
      throw neutronError(400, "InvalidInput", `${cidr} overlaps with another subnet.`);
    return Object.assign(addSubnet(project, network, cidr), more);
  },
  update: (_, subnet, fields) => {
    Object.assign(subnet, parsedByNeutron(z.strictObject({ dns_nameservers: nameServers.optional() }), fields));
  },
  release: (project, subnet) => {
    if (allItems(project, "port").some(({ fixed_ips }) => fixed_ips.some(({ subnet_id }) => subnet_id === subnet.id)))
      throw neutronError(409, "SubnetInUse", `Ports have addresses of subnet ${subnet.id}.`);
    const network = mustFind(project, "network", subnet.network_id);
    network.subnets = network.subnets.filter((id) => id !== subnet.id);
  },
};

/** Adds a network with one subnet. It is another project's unless the fields say otherwise. */
export function addNetwork(project: Project, name: string, cidr: string, fields: Partial<Network> = {}): Network {
  const network = addItem(project, "network", { ...usual, name, project_id: otherProject, subnets: [], ...fields });
  addSubnet(project, network, cidr);
  return network;
}

/** An address of a subnet. They come in turn, so that nobody takes a new machine for an old one by its address. @throws Refusal */
export function takeAddress(project: Project, subnet: Subnet): string {
  const range = rangeOf(subnet.cidr);
  const count = project.givenOut.get(subnet.id) ?? 0;
  const address =
    count < capacityOf(range)
      ? freeAddress({ ...range, base: range.base + count }, new Set())
      : freeAddress(range, addressesInUse(project, subnet));
  if (address === undefined)
    throw neutronError(409, "IpAddressGenerationFailure", `No more IP addresses on network ${subnet.network_id}.`);
  project.givenOut.set(subnet.id, count + 1);
  return address;
}

function addressesInUse(project: Project, { id }: Subnet): ReadonlySet<string> {
  const fixed = allItems(project, "port").flatMap(({ fixed_ips }) => fixed_ips.filter((one) => one.subnet_id === id));
  const floating = allItems(project, "floatingip").map((one) => one.floating_ip_address);
  return new Set([...fixed.map(({ ip_address }) => ip_address), ...floating]);
}

function addSubnet(project: Project, network: Network, cidr: string): Subnet {
  const range = rangeOf(cidr);
  const subnet = addItem(project, "subnet", {
    name: "",
    project_id: network.project_id,
    network_id: network.id,
    cidr: formatSubnet(range),
    ip_version: 4,
    gateway_ip: gatewayOf(range),
    dns_nameservers: [],
  });
  network.subnets.push(subnet.id);
  return subnet;
}

function rangeOf(cidr: string) {
  const range = subnetOf(cidr);
  if (!range) throw new Error(`${cidr} is no IPv4 network`);
  return range;
}
