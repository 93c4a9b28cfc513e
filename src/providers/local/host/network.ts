import { z } from "zod";
import { BeltError, messageOf } from "../../../util/errors.ts";
import { namesIn, pathExists } from "../../../util/fs/host-files.ts";
import type { Problem } from "../../provider.ts";
import { gatewayOf, parseSubnet, type Subnet, subnetOf } from "../../subnet.ts";
import type { ClusterRecord, MachineRecord } from "../store.ts";
import type { Host } from "./host.ts";

const routesSchema = z.array(z.object({ dst: z.string().optional() }));
const addressesSchema = z.array(
  z.object({
    addr_info: z.array(z.object({ local: z.string().optional(), prefixlen: z.number().optional() })).default([]),
  }),
);

/** The prefix of all clusters' bridge names. */
export const bridgePrefix = "beltbr";

/** The networks of this host: those of its own addresses, and those that it has routes to. */
export interface HostNetworks {
  readonly addresses: readonly Subnet[];
  readonly routes: readonly Subnet[];
}

/** Reads the host's addresses, and its routes from all tables. Source: ip-address(8), ip-route(8). */
export async function hostNetworks(host: Host, signal: AbortSignal): Promise<HostNetworks> {
  const [addresses, routes] = await Promise.all([
    host.command(["ip", "-json", "-4", "address", "show"], { signal }),
    host.command(["ip", "-json", "-4", "route", "show", "table", "all"], { signal }),
  ]);
  return {
    addresses: addressesSchema
      .parse(JSON.parse(addresses || "[]"))
      .flatMap(({ addr_info }) => addr_info)
      .flatMap(({ local = "", prefixlen = 32 }) => subnetOf(`${local}/${prefixlen}`) ?? []),
    routes: routesSchema
      .parse(JSON.parse(routes || "[]"))
      // Default routes, and the halves of one that some VPNs set, match everything and reserve nothing.
      .flatMap(({ dst = "" }) => subnetOf(dst) ?? [])
      .filter(({ prefix }) => prefix > 1),
  };
}

/**
 * Creates a cluster's bridge with the links of its running machines, and NAT for their outbound traffic; keeps what exists. Call with
 * the host locked.
 */
export async function ensureNetwork(host: Host, cluster: ClusterRecord, signal: AbortSignal): Promise<void> {
  const { bridge } = cluster;
  const { gateway, prefix } = addressing(cluster);
  const lines = [
    ...((await hasLink(bridge)) ? [] : [`link add ${bridge} address ${hardwareAddress(gateway)} type bridge`]),
    `address replace ${gateway}/${prefix} dev ${bridge}`,
    `link set ${bridge} up`,
  ];
  await host.command(["ip", "-batch", "-"], { signal, stdin: `${lines.join("\n")}\n` });
  for (const { id } of await unplugged(host, cluster))
    await host.command(["ip", "link", "set", id, "master", bridge], { signal }).catch((error: unknown) => {
      // A machine that starts or is removed deletes its link without the lock.
      if (!/Cannot find device|No such device/.test(messageOf(error))) throw error;
    });
  await addRules(host, cluster, signal);
}

/** The machines whose link exists, but not on the cluster's bridge, as after the bridge was deleted. */
export async function unplugged(host: Host, { clusterId, bridge }: ClusterRecord): Promise<readonly MachineRecord[]> {
  const ports = new Set(await namesIn(`/sys/class/net/${bridge}/brif`));
  const links = new Set(await namesIn("/sys/class/net"));
  const machines = await host.store.machines(clusterId);
  return machines.filter(({ id, phase }) => phase === "made" && links.has(id) && !ports.has(id));
}

/** Removes a cluster's bridge and rules, if they still exist. Call with the host locked. */
export async function removeNetwork(host: Host, cluster: ClusterRecord, signal: AbortSignal): Promise<void> {
  await removeRules(host, cluster.clusterId, signal);
  if (await hasLink(cluster.bridge)) await host.command(["ip", "link", "delete", cluster.bridge], { signal });
}

/** Whether the host has a network interface with this name. */
export async function hasLink(name: string): Promise<boolean> {
  return await pathExists(`/sys/class/net/${name}`);
}

/**
 * The hardware address for an IPv4 address on a cluster's network. Without a fixed one, a bridge takes the lowest address of its
 * ports, which changes as machines are added, and a link gets a random one at each power-on. In both cases, the others would send
 * to the old address until their neighbor entry expires, half a minute later.
 */
export function hardwareAddress(address: string): string {
  const octets = address.split(".").map((octet) => Number(octet).toString(16).padStart(2, "0"));
  return ["02", "be", ...octets].join(":");
}

/** The host's own address on the cluster's bridge, and the prefix length of the network. */
export function addressing(cluster: ClusterRecord): { readonly gateway: string; readonly prefix: number } {
  const subnet = parseSubnet(cluster.subnet);
  if (!subnet) throw new BeltError("state.damaged", `invalid cluster network "${cluster.subnet}"`);
  return { gateway: gatewayOf(subnet), prefix: subnet.prefix };
}

/** The rules of one cluster, by table. Their comment is used to find and remove them. */
export function desiredRules(cluster: ClusterRecord): readonly { readonly table: string; readonly rule: string }[] {
  const { bridge, subnet } = cluster;
  const comment = `-m comment --comment ${commentOf(cluster.clusterId)}`;
  return [
    { table: "nat", rule: `-A POSTROUTING -s ${subnet} ! -d ${subnet} ${comment} -j MASQUERADE` },
    // The host now forwards packets, including those that its own neighbors send to machines through it. They are dropped; other
    // clusters' machines are not affected.
    { table: "filter", rule: `-I FORWARD ! -i ${bridgePrefix}+ -o ${bridge} ${comment} -j DROP` },
    // First in the chain, because Docker and firewalls drop forwarded packets unless an earlier rule accepts them.
    { table: "filter", rule: `-I FORWARD -i ${bridge} ${comment} -j ACCEPT` },
    {
      table: "filter",
      rule: `-I FORWARD -o ${bridge} -m conntrack --ctstate RELATED,ESTABLISHED,DNAT ${comment} -j ACCEPT`,
    },
  ];
}

/** Input for `iptables-restore` that deletes every rule of a cluster from the output of `iptables-save`; empty if it has none. */
export function deletions(saved: string, clusterId: string): string {
  const tables = new Map<string, string[]>();
  let table = "";
  for (const line of saved.split("\n")) {
    if (line.startsWith("*")) table = line.slice(1).trim();
    if (line.startsWith("-A ") && isRuleOf(line, clusterId))
      tables.set(table, [...(tables.get(table) ?? []), `-D ${line.slice(3)}`]);
  }
  return restoreInput(tables);
}

/** Whether a network that is there has lost rules, as when the host's firewall is reloaded; false if they cannot be listed. */
export async function lacksRules(host: Host, cluster: ClusterRecord, signal: AbortSignal): Promise<boolean> {
  if (!(await hasLink(cluster.bridge))) return false;
  const saved = await host.command(["iptables-save"], { signal }).catch(() => signal.throwIfAborted());
  return saved !== undefined && countRules(saved, cluster) < desiredRules(cluster).length;
}

function countRules(saved: string, { clusterId }: ClusterRecord): number {
  return saved.split("\n").filter((line) => isRuleOf(line, clusterId)).length;
}

async function addRules(host: Host, cluster: ClusterRecord, signal: AbortSignal): Promise<void> {
  const there = countRules(await host.command(["iptables-save"], { signal }), cluster);
  const desired = desiredRules(cluster);
  if (there === desired.length) return;
  if (there > 0) await removeRules(host, cluster.clusterId, signal);
  const tables = new Map<string, string[]>();
  for (const { table, rule } of desired) tables.set(table, [...(tables.get(table) ?? []), rule]);
  await host.command(["iptables-restore", "--noflush", "--wait"], { signal, stdin: restoreInput(tables) });
}

async function removeRules(host: Host, clusterId: string, signal: AbortSignal): Promise<void> {
  const stdin = deletions(await host.command(["iptables-save"], { signal }), clusterId);
  if (stdin !== "") await host.command(["iptables-restore", "--noflush", "--wait"], { signal, stdin });
}

function commentOf(clusterId: string): string {
  return `beltkit:${clusterId}`;
}

function isRuleOf(line: string, clusterId: string): boolean {
  return line.split(" ").some((name) => name.replaceAll('"', "") === commentOf(clusterId));
}

function restoreInput(tables: ReadonlyMap<string, readonly string[]>): string {
  return [...tables].map(([table, rules]) => `*${table}\n${rules.join("\n")}\nCOMMIT\n`).join("");
}

/** The problem if the cluster file sets another `subnet` for a cluster that already has a network, which cannot change. */
export function movedSubnet(known: ClusterRecord | undefined, desired: string | undefined): Problem | undefined {
  if (!known || desired === undefined || desired === known.subnet) return undefined;
  return {
    message: `the cluster's network is ${known.subnet}, and cannot be changed to ${desired}`,
    hint: `Set \`subnet: ${known.subnet}\`, or remove the cluster first: belt down ${known.clusterName}`,
  };
}
