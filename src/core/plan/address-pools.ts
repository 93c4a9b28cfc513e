import { type ClusterSpec, isNodeSpec, type SwarmSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";
import { type Finding, warning } from "../../util/finding.ts";
import { type Ipv4Network, networksOverlap, parseIpv4Network } from "../../util/net/ipv4-network.ts";
import { bridgePoolsIn, usualBridgePools } from "./bridge-pools.ts";

type Pools = SwarmSpec["addressPools"];

/** The networks that a machine has routes to, in CIDR notation, by machine name. */
export type NetworksByMachine = ReadonlyMap<string, readonly string[]>;

/** Where the engine's own default pool is. */
const usual = "10.0.0.0/8";

/**
 * Pools to choose from, the best first. Those in 10.0.0.0/8 begin at the far end, because the networks of clouds and offices begin
 * at the near one, and a machine has no route to each subnet of them. The others are rarely used by anyone (RFC 1918, 2544, 6598).
 */
const candidates = [
  ...Array.from({ length: 16 }, (_, index) => `10.${(15 - index) * 16}.0.0/12`),
  ...["172.16.0.0/16", "198.18.0.0/15", "100.64.0.0/10"],
];

/** The prefix length of the engine's own subnets. */
export const usualSize = 24;

type Machines = Pick<ClusterSpec, "machines" | "extras">;

/** The most nodes that a file asks for. */
export function nodeCount({ machines, extras = [] }: Machines): number {
  return machines.filter(isNodeSpec).length + extras.length;
}

/** The addresses of an overlay network, without its first, its last and its gateway. */
export function roomIn(size: number): number {
  return 2 ** (32 - size) - 3;
}

/** The prefix length at which the ingress network holds each node, and a task with a published port on each. */
function sizeFor(nodes: number): number {
  let size = usualSize;
  while (roomIn(size) <= 2 * nodes) size -= 1;
  return size;
}

/**
 * Warns of more nodes than the ingress network has addresses. It stops nothing: a swarm without published ports does not use that
 * network, and its owner may have made a larger one. Pure.
 *
 * @param actual the prefix length of the swarm's subnets; `undefined` for a new swarm.
 */
export function ingressFindings(spec: Machines & Pick<ClusterSpec, "swarm">, actual?: number): readonly Finding[] {
  const [nodes, size] = [nodeCount(spec), actual ?? spec.swarm.addressPools[0]?.size];
  if (size === undefined || nodes < roomIn(size)) return [];
  const what = `the ingress network is too small: each of ${nodes} nodes and each published service needs an address, and a /${size} has only ${roomIn(size)}`;
  const fix =
    actual === undefined
      ? `set the size in swarm.addressPools to ${sizeFor(nodes)}, or remove swarm.addressPools`
      : `unless you have already enlarged it, recreate the network ingress with --ingress and a --subnet of /${sizeFor(nodes)}; no service can publish ports meanwhile`;
  return [warning("swarm.small-ingress", "swarm", what, fix)];
}

/**
 * The address pools for a new swarm: those of the file, or free ones if the engine's default overlaps a network of a machine or has
 * subnets too small for the nodes. Empty for the default. Pure.
 *
 * @throws BeltError `spec.invalid` if a pool of the file overlaps a network, with a free one.
 */
export function poolsForNew(spec: Machines & Pick<ClusterSpec, "swarm" | "engine">, found: NetworksByMachine): Pools {
  const { swarm, engine } = spec;
  const own = ownBridges(engine.daemon);
  const taken = [...new Set([...found.values()].flat()), ...own];
  const isFree = (base: string): boolean => overlapping(base, [...taken, ...usualBridgePools]) === undefined;
  if (swarm.addressPools.length > 0) {
    const clash = clashOf(
      swarm.addressPools.map(({ base }) => base),
      new Map([...found, ["Docker's own bridges", own]]),
    );
    if (clash === undefined) return swarm.addressPools; // asked for each machine: nothing before this may count them all
    const [free, size] = [candidates.find(isFree), sizeFor(nodeCount(spec))];
    throw new BeltError("spec.invalid", `swarm.addressPools: ${clash}`, {
      hint: free === undefined ? "Choose a free network." : `This pool is free: { base: ${free}, size: ${size} }`,
    });
  }
  const size = sizeFor(nodeCount(spec));
  if (overlapping(usual, taken) === undefined) return size === usualSize ? [] : [{ base: usual, size }];
  const free = candidates.find(isFree);
  if (free !== undefined) return [{ base: free, size }];
  throw new BeltError(
    "spec.invalid",
    "no address range is free for the swarm's overlay networks: every range that belt tries overlaps a network in use",
    {
      hint: "Set swarm.addressPools to networks that no machine uses.",
    },
  );
}

/** The first overlap of some pools with the machines' networks, as a sentence; `undefined` if there is none. Pure. */
export function clashOf(pools: readonly string[], found: NetworksByMachine): string | undefined {
  for (const base of pools)
    for (const [name, networks] of found) {
      const network = overlapping(base, networks);
      if (network !== undefined) return `${base} overlaps ${network}, a network of ${name}`;
    }
  return undefined;
}

function overlapping(base: string, networks: readonly string[]): string | undefined {
  const pool = parseIpv4Network(base);
  const others = networks.flatMap((text): readonly (readonly [string, Ipv4Network])[] => {
    const network = parseIpv4Network(text);
    return network && network.prefix > 0 ? [[text, network]] : [];
  });
  return pool && others.find(([, network]) => networksOverlap(pool, network))?.[0];
}

/** The networks of the engine's own bridges, as its configuration says. */
function ownBridges(daemon: Readonly<Record<string, unknown>>): readonly string[] {
  return [...bridgePoolsIn(daemon), ...("default-address-pools" in daemon ? [] : usualBridgePools.slice(0, 2))];
}
