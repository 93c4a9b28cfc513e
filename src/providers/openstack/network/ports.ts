import { removedMeanwhile } from "../../cloud/api/explain.ts";
import type { Machine, MachineRequest } from "../../provider.ts";
import type { Cloud } from "../cloud.ts";
import { descriptionOf, detailsIn } from "../marks.ts";
import { refused } from "../names.ts";
import { optionsOf } from "../options.ts";
import { changeItem, type Item, listOwn, makeItem, removeItem } from "./items.ts";
import type { Site } from "./site.ts";

/**
 * A machine's place in its network. belt makes it before the server: the floating address is then there when the server boots, and
 * the port shows a server that Nova's lists lack. Nova binds it only while it builds the server, so a free port proves nothing.
 */
export type Port = Item<"port">;

export type FloatingIp = Item<"floatingip">;

type Owner = Pick<Machine, "clusterId" | "clusterName" | "group" | "name">;

/** The name of a machine's port. */
export function portName({ clusterName, group, name }: Omit<Owner, "clusterId">): string {
  return `${clusterName}/${group}/${name}`;
}

/** The group and the machine that a port is for. */
export function ownerOfPort({ name }: Port): Pick<Owner, "group" | "name"> {
  const [, group = "", machine = ""] = name.split("/");
  return { group, name: machine };
}

/** The ports of a machine's name: one, unless a lost reply has left a second. */
export async function portsOf({ client }: Cloud, owner: Owner, signal: AbortSignal): Promise<readonly Port[]> {
  return await listOwn(client, "port", { clusterId: owner.clusterId, filter: { name: portName(owner) } }, signal);
}

/** A free port for a new machine: the one that an earlier attempt has left, or a new one. */
export async function providePort(
  cloud: Cloud,
  request: MachineRequest,
  left: readonly Port[],
  signal: AbortSignal,
): Promise<Port> {
  const [{ network, subnets }, groups] = await Promise.all([
    cloud.sites.site(request, signal),
    cloud.sites.securityGroups(request, request.group, signal),
  ]);
  const fits = ({ network_id, security_groups }: Port): boolean =>
    network_id === network.id && security_groups.toSorted().join() === groups.toSorted().join();
  const kept = left.find(fits);
  for (const port of left) if (port !== kept) await removeItem(cloud, "port", port, signal);
  const fields = {
    clusterId: request.clusterId,
    name: portName(request),
    network_id: network.id,
    security_groups: groups,
    ...(optionsOf(request.options).subnet !== undefined && { fixed_ips: subnets.map(({ id }) => ({ subnet_id: id })) }),
    // Without it, a port has no security groups, and lets everything in.
    ...(!network.port_security_enabled && { port_security_enabled: true }),
  };
  return kept ?? (await makeItem(cloud, "port", fields, signal));
}

/** The name of the machine that a floating address is for, and whether it outlives that machine. */
export function ownerOfAddress({ description }: FloatingIp, clusterId: string) {
  const [name = "", flag] = detailsIn(description, clusterId) ?? [];
  return { name, isReserved: flag === "reserved" };
}

/** The description of a machine's floating address. */
export function addressMark({ clusterId, name }: Pick<Owner, "clusterId" | "name">, isReserved: boolean): string {
  return descriptionOf(clusterId, name, ...(isReserved ? ["reserved"] : []));
}

/** What a floating address is wanted for. */
interface AddressWish extends Pick<Owner, "clusterId" | "clusterName" | "name"> {
  readonly isReserved: boolean;
  readonly port: Port;
  readonly site: Site;
}

/** Gives a port the floating address of its machine's name, or a new one. Neutron would also take one from another server. */
export async function provideAddress(cloud: Cloud, wish: AddressWish, signal: AbortSignal): Promise<FloatingIp> {
  const { clusterId, name, isReserved, port, site } = wish;
  if (site.externalId === undefined) throw removedMeanwhile("the router", wish);
  const description = addressMark(wish, isReserved);
  const filter = { description, floating_network_id: site.externalId };
  const all = await listOwn(cloud.client, "floatingip", { clusterId, filter }, signal);
  const own = all.find(({ port_id }) => port_id === port.id) ?? all.find(({ port_id }) => port_id === "");
  if (own?.port_id === "") await changeItem(cloud.client, "floatingip", own, { port_id: port.id }, signal);
  if (own) return own;
  const [taken] = all;
  if (taken && isReserved)
    throw refused(
      `the reserved address ${taken.floating_ip_address} of ${name} is in use on another port, ${taken.port_id}`,
      `If that port may lose it: openstack floating ip unset --port ${taken.id}`,
    );
  return await makeItem(cloud, "floatingip", { clusterId, ...filter, port_id: port.id }, signal);
}

/** Removes a port and its floating address, unless that is reserved. Resolves with what they were, for the user. */
export async function releasePort(
  cloud: Cloud,
  clusterId: string,
  port: Port,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const removed: string[] = [];
  for (const address of await listOwn(cloud.client, "floatingip", { clusterId, filter: { port_id: port.id } }, signal))
    if (!ownerOfAddress(address, clusterId).isReserved)
      removed.push(await removeItem(cloud, "floatingip", address, signal));
  return [...removed, await removeItem(cloud, "port", port, signal)];
}
