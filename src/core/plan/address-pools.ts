import type { ClusterSpec, SwarmSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";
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

/**
 * The address pools for a new swarm: those of the file, or free ones if the engine's default overlaps a network of a machine. Empty
 * for the default. Pure.
 *
 * @throws BeltError `spec.invalid` if a pool of the file overlaps a network, with a free one.
 */
export function poolsForNew({ swarm, engine }: Pick<ClusterSpec, "swarm" | "engine">, found: NetworksByMachine): Pools {
  const own = ownBridges(engine.daemon);
  const taken = [...new Set([...found.values()].flat()), ...own];
  const isFree = (base: string): boolean => overlapping(base, [...taken, ...usualBridgePools]) === undefined;
  const free = candidates.find(isFree);
  if (swarm.addressPools.length > 0) {
    const clash = clashOf(
      swarm.addressPools.map(({ base }) => base),
      new Map([...found, ["Docker's own bridges", own]]),
    );
    if (clash === undefined) return swarm.addressPools;
    throw new BeltError("spec.invalid", `swarm.addressPools: ${clash}`, {
      hint: free === undefined ? "Choose a free network." : `This one is free: { base: ${free}, size: 24 }`,
    });
  }
  if (overlapping(usual, taken) === undefined) return [];
  if (free !== undefined) return [{ base: free, size: 24 }];
  throw new BeltError("spec.invalid", "no usual network is free for the swarm's overlay networks", {
    hint: "Set swarm.addressPools to networks that no machine uses.",
  });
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
