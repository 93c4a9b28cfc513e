import type { DnsSpec } from "../../providers/dns/dns.ts";
import type { FirewallSpec } from "../../providers/firewall-spec.ts";
import type { BalancerSpec } from "../../providers/resources/balancer.ts";
import { rotated } from "../../util/async/serial.ts";
import { parseIpv4Network } from "../../util/net/ipv4-network.ts";
import { parseIpv6Network } from "../../util/net/ipv6-network.ts";
import { parseRange } from "../../util/ranges/ranges.ts";
import { Secret } from "../../util/secret.ts";
import { parseDurationMs } from "../../util/text/durations.ts";
import { type BalancerBlock, forwardsOf } from "../schema/balancer.ts";
import { anywhere, parsePorts } from "../schema/firewall.ts";
import { hostSpecOf } from "../schema/host-settings.ts";
import type { ProviderBlocks } from "../schema/provider-blocks.ts";
import type { ClusterFile } from "../schema/schema.ts";
import type { ClusterSpec, EngineSpec, MachineSpec, RolloutSpec } from "../types.ts";

/** Converts a valid cluster file for the rest of beltkit: ranges expanded, overrides applied. */
export function toSpec(file: ClusterFile, blocks: ProviderBlocks, dns: DnsSpec | undefined): ClusterSpec {
  const { values: providerOptions, defaultImages, defaultKeys, mtu } = blocks;
  const balancer = file.balancer && balancerOf(file.balancer);
  const firewall = file.firewall ?? impliedFirewall(file, blocks);
  const { certExpiry, ...swarm } = file.swarm;
  return {
    name: file.name,
    provider: file.provider,
    providerOptions,
    defaultImages,
    defaultKeys,
    providerPaths: file.providers,
    ssh: { user: file.ssh.user, authorizedKeys: file.ssh.authorizedKeys, jump: file.ssh.jump, reach: file.ssh.reach },
    ...hostsOf(file),
    engine: engineOf(file.engine, mtu),
    swarm: {
      ...swarm,
      ...(certExpiry === undefined ? {} : { certExpiryHours: (parseDurationMs(certExpiry) ?? 0) / 3_600_000 }),
    },
    limits: { ...file.limits, maxHourlyPrice: file.limits.maxHourlyPrice },
    firewall: firewall && withHaproxy(firewallOf(file, firewall), balancer),
    ...(balancer && { balancer }),
    ...(dns && { dns }),
    ...(file.hooks && { hooks: hooksOf(file.hooks) }),
    drain: file.drain,
    ...(file.pinToData && { pinToData: true }),
    rebalance: file.rebalance,
    ...rolloutsOf(file),
    ...(file.backup && { backup: backupOf(file.backup) }),
    ...(file.watch && { watch: watchOf(file.watch, file), extras: extrasOf(file) }),
    ...(Object.values(file.groups).some((group) => disksOf(group).disks) && { hasDisks: true }),
    protect: file.protect,
    groups: Object.keys(file.groups),
    machines: Object.entries(file.groups).flatMap(([name, group]) => machinesOf(name, group, file)),
  };
}

function engineOf({ proxy, registries, ...engine }: ClusterFile["engine"], mtu: number | undefined): EngineSpec {
  return {
    ...engine,
    version: engine.version,
    ...(mtu === undefined ? {} : { mtu }),
    ...(proxy && {
      proxy: { http: new Secret(proxy.http), https: new Secret(proxy.https ?? proxy.http), no: proxy.no },
    }),
    ...(registries.length > 0 && {
      registries: registries.map(({ password, ...login }) => ({ ...login, password: new Secret(password) })),
    }),
  };
}

function hostsOf({ host, groups }: ClusterFile): Pick<ClusterSpec, "host" | "groupHosts"> {
  const own = Object.entries(groups).flatMap(([name, group]) =>
    group.host ? [[name, hostSpecOf(...(host ? [host] : []), group.host)] as const] : [],
  );
  return {
    ...(host && { host: hostSpecOf(host) }),
    ...(own.length > 0 && { groupHosts: Object.fromEntries(own) }),
  };
}

function rolloutsOf({ rollout, groups }: ClusterFile): Pick<ClusterSpec, "rollout" | "groupRollouts"> {
  const own = Object.entries(groups).flatMap(([name, group]) =>
    group.rollout ? [[name, rolloutOf(group.rollout)] as const] : [],
  );
  return {
    ...(rollout && { rollout: rolloutOf(rollout) }),
    ...(own.length > 0 && { groupRollouts: Object.fromEntries(own) }),
  };
}

function rolloutOf({ hold, ...rollout }: NonNullable<ClusterFile["rollout"]>): Partial<RolloutSpec> {
  const written = Object.entries(rollout).filter(([, value]) => value !== undefined);
  return { ...Object.fromEntries(written), ...(hold === undefined ? {} : { holdMs: parseDurationMs(hold) ?? 0 }) };
}

function watchOf(
  {
    restartAfter,
    replaceAfter,
    growAfter,
    shrinkAfter,
    machines,
    onActiveManagers,
    prune,
    notify: { webhook, command, heartbeat },
  }: NonNullable<ClusterFile["watch"]>,
  { groups }: ClusterFile,
): ClusterSpec["watch"] {
  return {
    restartAfterMs: parseDurationMs(restartAfter) ?? 0,
    replaceAfterMs: parseDurationMs(replaceAfter) ?? 0,
    growAfterMs: parseDurationMs(growAfter) ?? 0,
    shrinkAfterMs: parseDurationMs(shrinkAfter) ?? 0,
    heal: Object.fromEntries(Object.entries(groups).map(([name, { heal = "restart" }]) => [name, heal])),
    machines: Object.keys(machines),
    ...(onActiveManagers && { onActiveManagers }),
    notify: {
      webhook: webhook ? new Secret(webhook) : undefined,
      command,
      ...(heartbeat && { heartbeat: new Secret(heartbeat) }),
    },
    ...(prune && { prune: freeSpaceOf(prune) }),
  };
}

function freeSpaceOf(text: string): NonNullable<ClusterSpec["watch"]>["prune"] {
  const amount = Number.parseInt(text, 10);
  return text.endsWith("%") ? { share: amount / 100, bytes: 0 } : { share: 0, bytes: amount * 1024 ** 3 };
}

/** A name that is also in `machines` belongs to the floor, so that `belt scale` can raise that. */
function extrasOf(file: ClusterFile): readonly MachineSpec[] {
  return Object.entries(file.groups).flatMap(([name, group]) => {
    const floor = new Set(namesOf(group));
    const extras = group.extra === undefined ? [] : machinesOf(name, { ...group, machines: group.extra }, file);
    return extras.filter((machine) => !floor.has(machine.name));
  });
}

function backupOf({ volumes, ...backup }: NonNullable<ClusterFile["backup"]>): ClusterSpec["backup"] {
  const timed = <Block extends { every?: string | undefined }>({ every, ...rest }: Block) => ({
    ...rest,
    ...(every === undefined ? {} : { everyMs: parseDurationMs(every) }),
  });
  if (!volumes) return timed(backup);
  const { verifyEvery, ...rest } = volumes;
  const verifying = verifyEvery !== undefined && { verifyEveryMs: parseDurationMs(verifyEvery) };
  const to = volumes.to ?? `${backup.to.replace(/\/+$/, "")}/volumes`;
  return { ...timed(backup), volumes: { ...timed(rest), ...verifying, to } };
}

function hooksOf({ timeout, ...commands }: NonNullable<ClusterFile["hooks"]>): ClusterSpec["hooks"] {
  return { ...commands, timeoutMs: parseDurationMs(timeout) ?? 0 };
}

function balancerOf(block: BalancerBlock): BalancerSpec {
  const { drain, check: { port: checked, path } = {}, ...rest } = block;
  const forwards = forwardsOf(block);
  // The other ports may not speak HTTP: 443 does not.
  const common = checked ?? (path === undefined ? undefined : forwards[0]?.to);
  return {
    ...rest,
    ports: forwards.map((one) => ({ ...one, check: { port: common ?? one.to, ...(path !== undefined && { path }) } })),
    drainMs: parseDurationMs(drain) ?? 0,
  };
}

/** HAProxy in a container needs its ports published. Never where a provider would enforce the rest, and so lock the operators out. */
function impliedFirewall(file: ClusterFile, { publishing, firewalls }: ProviderBlocks): ClusterFile["firewall"] {
  const on = file.balancer?.on;
  if (on === undefined || !publishing.has(file.groups[on]?.provider ?? file.provider)) return undefined;
  return [...firewalls.values()].every((one) => one === "none") ? { operators: [], publish: [] } : undefined;
}

/** Opens HAProxy's ports to anyone, and the ports on which it reaches and checks its targets to the cluster's machines. */
export function withHaproxy(firewall: FirewallSpec, balancer: BalancerSpec | undefined): FirewallSpec {
  if (balancer?.on === undefined) return firewall;
  const groups = [balancer.on];
  const isOpen = (port: number): boolean =>
    firewall.publish.some(
      (one) =>
        one.protocol === "tcp" &&
        one.from <= port &&
        port <= one.to &&
        one.sources.includes(anywhere) &&
        groups.every((group) => one.groups.includes(group)),
    );
  const own = balancer.ports
    .filter(({ port }) => !isOpen(port))
    .map(({ port }) => ({ protocol: "tcp", from: port, to: port, sources: [anywhere], groups }) as const);
  const memberPorts = [...new Set(balancer.ports.flatMap(({ to, check }) => [to, check.port]))].sort((a, b) => a - b);
  return { ...firewall, publish: [...firewall.publish, ...own], memberPorts };
}

function firewallOf(file: ClusterFile, firewall: NonNullable<ClusterFile["firewall"]>): FirewallSpec {
  return {
    operators: [...firewall.operators, ...watcherNetworks(file.watch, firewall.operators)],
    engineForMembers: file.engine.api === "members" || file.engine.api === "operators",
    engineForOperators: file.engine.api === "operators",
    ...(file.swarm.dataPathPort === undefined ? {} : { dataPathPort: file.swarm.dataPathPort }),
    publish: firewall.publish.flatMap(({ ports, from, groups = Object.keys(file.groups) }) => {
      const sources = from === "any" ? [anywhere] : [from].flat();
      return ports.flatMap((text) => {
        const read = parsePorts(String(text));
        return read ? [{ ...read, sources, groups }] : [];
      });
    }),
  };
}

/** Installed watchers log in as operators do. Azure refuses a rule whose sources overlap. */
function watcherNetworks(watch: ClusterFile["watch"], operators: readonly string[]): readonly string[] {
  const addresses = Object.values(watch?.machines ?? {}).flatMap((text) => text.split(" "));
  const networks = [...new Set(addresses)].map((address) => {
    const parse = address.includes(":") ? parseIpv6Network : parseIpv4Network;
    const own = parse(`${address}/${address.includes(":") ? 128 : 32}`);
    const isOpen = operators.some((text) => {
      const other = parse(text);
      return own && other && other.first <= own.first && own.last <= other.last;
    });
    return own && !isOpen ? [own.canonical] : [];
  });
  return networks.flat();
}

type Group = ClusterFile["groups"][string];

function machinesOf(name: string, group: Group, file: ClusterFile): readonly MachineSpec[] {
  const overrides = new Map(
    Object.entries(group.overrides).flatMap(([range, override]) =>
      parseRange(range).map((machine) => [machine, override] as const),
    ),
  );
  return namesOf(group).map((machine, index) => {
    const override = overrides.get(machine);
    const host = group.hosts?.[machine];
    return {
      name: machine,
      group: name,
      role: group.role,
      provider: group.provider ?? file.provider,
      size: override?.size ?? group.size,
      image: override?.image ?? group.image,
      availability: host?.availability ?? group.availability,
      labels: { ...group.labels, ...host?.labels, ...override?.labels },
      ...(host ? { host: hostOf(host, file) } : {}),
      ...zonesOf(group, machine, index),
      ...disksOf(group),
    };
  });
}

/** The names of a group's machines, from its ranges or its hosts. */
function namesOf({ machines, hosts }: Group): readonly string[] {
  if (hosts) return Object.keys(hosts);
  return machines === undefined || machines.trim() === "" ? [] : parseRange(machines);
}

function hostOf(
  { address, privateAddress, user, port, node }: NonNullable<Group["hosts"]>[string],
  { ssh }: ClusterFile,
): MachineSpec["host"] {
  return { address, privateAddress, user: user ?? ssh.user, port, node, jump: ssh.jump };
}

function zonesOf({ zones }: Group, name: string, index: number): Pick<MachineSpec, "zones"> {
  return zones.length === 0 ? {} : { zones: rotated(zones, name, index).map(String) };
}

function disksOf(group: Group): Pick<MachineSpec, "disks"> {
  const disks = Object.entries(group.disks ?? {}).map(([name, { size, ...rest }]) => ({
    name,
    sizeGiB: size,
    ...rest,
  }));
  return disks.length === 0 ? {} : { disks };
}
