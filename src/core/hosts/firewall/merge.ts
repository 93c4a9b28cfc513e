import { parseIpv4Network } from "../../../util/net/ipv4-network.ts";
import { parseIpv6Network } from "../../../util/net/ipv6-network.ts";

/** A range of ports; both ends count. */
export interface PortRange {
  readonly from: number;
  readonly to: number;
}

/** Ranges in ascending order, those that touch or overlap as one. */
export function mergePorts(ranges: readonly PortRange[]): readonly PortRange[] {
  const merged: PortRange[] = [];
  for (const range of ranges.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    const last = merged.at(-1);
    if (last === undefined || range.from > last.to + 1) merged.push(range);
    else merged[merged.length - 1] = { from: last.from, to: Math.max(last.to, range.to) };
  }
  return merged;
}

/** Networks in CIDR notation in ascending order, without those that lie inside another one. Invalid ones are left out. */
export function mergeNetworks(networks: readonly string[]): {
  readonly v4: readonly string[];
  readonly v6: readonly string[];
} {
  return {
    v4: outermost(networks.flatMap((text) => parseIpv4Network(text) ?? [])),
    v6: outermost(networks.flatMap((text) => parseIpv6Network(text) ?? [])),
  };
}

/** Whether an address lies in one of the networks. */
export function isWithin(address: string, networks: readonly string[]): boolean {
  return (
    liesIn(parseIpv4Network(`${address}/32`), networks.map(parseIpv4Network)) ||
    liesIn(parseIpv6Network(`${address}/128`), networks.map(parseIpv6Network))
  );
}

/** The ends of a network, as numbers of one kind. */
interface Span {
  readonly first: number | bigint;
  readonly last: number | bigint;
}

function outermost(networks: readonly (Span & { readonly canonical: string })[]): readonly string[] {
  let covered: number | bigint = -1;
  return networks
    .toSorted((a, b) => compare(a.first, b.first) || compare(b.last, a.last))
    .flatMap(({ last, canonical }) => {
      if (last <= covered) return [];
      covered = last;
      return [canonical];
    });
}

function compare(a: number | bigint, b: number | bigint): number {
  return a < b ? -1 : Number(a > b);
}

function liesIn(own: Span | undefined, networks: readonly (Span | undefined)[]): boolean {
  return own !== undefined && networks.some((one) => one && one.first <= own.first && own.last <= one.last);
}
