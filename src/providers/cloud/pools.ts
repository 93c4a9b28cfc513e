import { type Ipv4Network, networksOverlap, parseIpv4Network } from "../../util/net/ipv4-network.ts";
import type { Problem, ProviderSpec } from "../provider.ts";

/** Private networks to suggest instead of an overlapping pool. */
const others = ["10.128.0.0/9", "10.0.0.0/9", "172.16.0.0/12", "192.168.0.0/16"] as const;

/**
 * Reports the swarm's address pools that overlap the machines' own network: containers could then not reach the machines in the
 * shared part.
 *
 * @param ranges the networks that the machines are in, such as `10.0.1.0/24`.
 */
export function poolProblems({ pools }: Pick<ProviderSpec, "pools">, ranges: readonly string[]): readonly Problem[] {
  const networks = ranges.flatMap((range) => parseIpv4Network(range) ?? []);
  return pools.flatMap((pool) => {
    const own = parseIpv4Network(pool);
    const network = own && networks.find((one) => networksOverlap(own, one));
    if (!network) return [];
    const free = others.find((other) => isFree(other, networks));
    return [
      {
        message: `the swarm's address pool ${pool} overlaps the machines' network ${network.canonical}`,
        hint: `Set swarm.addressPools to another private network${free === undefined ? "" : `, such as ${free}`}.`,
      },
    ];
  });
}

function isFree(text: string, networks: readonly Ipv4Network[]): boolean {
  const network = parseIpv4Network(text);
  return network !== undefined && !networks.some((one) => networksOverlap(network, one));
}
