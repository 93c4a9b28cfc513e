import { isIPv4 } from "node:net";
import type { ClusterSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";
import { networksOverlap, parseIpv4Network } from "../../util/net/ipv4-network.ts";

/** A network that a host must reach, so that no bridge of its engine may take it. */
export interface Destination {
  /** In CIDR notation. */
  readonly network: string;
  /** What it is: "a DNS server". */
  readonly what: string;
  /** Whether it only says where peers may be: a bridge that the user has put inside it is taken to be in an unused part. */
  readonly isRange?: boolean;
}

/** What the cluster file says of the network around a host. */
export interface Surroundings {
  readonly destinations: readonly Destination[];
  /** Which address overlay traffic uses: `private`, `public`, or the name of an interface. */
  readonly dataPath: string;
}

/** Where an engine makes its bridges unless it is told otherwise, in its order: docker0 and docker_gwbridge take the first two. */
export const usualBridgePools = [
  ...["172.17.0.0/16", "172.18.0.0/16", "172.19.0.0/16"],
  ...["172.20.0.0/14", "172.24.0.0/14", "172.28.0.0/14", "192.168.0.0/16"],
];

/** For hosts that reach all of those (RFC 2544, 6598). 10.0.0.0/8 is left to overlay networks. */
const lastResorts = ["198.19.0.0/16", "100.127.0.0/16"];

/** The prefix length of a bridge: a /16 has 16 of them, each for 4,093 containers. */
const bridgeSize = 20;

const hostsAmong = new WeakMap<ClusterSpec["machines"], ClusterSpec["machines"]>();

/** The machines of a file that are existing hosts. Every machine's bootstrap asks, so they are searched once. */
export function withHosts(machines: ClusterSpec["machines"]): ClusterSpec["machines"] {
  return hostsAmong.getOrInsertComputed(machines, () => machines.filter(({ host }) => host));
}

/** The surroundings of a cluster's hosts. Pure. */
export function surroundingsOf(spec: Pick<ClusterSpec, "engine" | "firewall" | "machines" | "swarm">): Surroundings {
  const { engine, firewall, machines, swarm } = spec;
  const proxies = [engine.proxy?.http, engine.proxy?.https].map((url) => url && URL.parse(url.reveal())?.hostname);
  return {
    dataPath: swarm.dataPathAddr ?? swarm.advertise,
    destinations: [
      ...(firewall?.operators ?? []).map((network) => ({ network, what: "in firewall.operators", isRange: true })),
      ...withHosts(machines).flatMap(({ name, host }) =>
        addressesAs(`an address of ${name}`, [host?.address, host?.privateAddress]),
      ),
      ...addressesAs("engine.proxy", proxies),
      ...swarm.addressPools.map(({ base }) => ({ network: base, what: "in swarm.addressPools" })),
    ],
  };
}

/** The IPv4 addresses among some texts, as destinations. */
export function addressesAs(what: string, texts: readonly (string | undefined)[]): readonly Destination[] {
  return texts.flatMap((text = "") => (isIPv4(text) ? [{ network: `${text}/32`, what }] : []));
}

/** Whether a network overlaps no destination. */
export function isFree(network: string, destinations: readonly Destination[]): boolean {
  return overlapsOf(network, destinations).length === 0;
}

/** The first destination that a network of bridges would cut off, as a phrase; `undefined` if there is none. */
export function cutOffBy(network: string, destinations: readonly Destination[]): string | undefined {
  const cut = overlapsOf(network, destinations).find(({ isRange, isWider }) => !(isRange && isWider));
  return cut && `${network} overlaps ${cut.network.replace(/\/32$/, "")}, ${cut.what}`;
}

/** Networks wider than a /8 stand for the default route, as the two halves that VPN clients add. */
function overlapsOf(network: string, destinations: readonly Destination[]) {
  const own = parseIpv4Network(network);
  return destinations.flatMap((destination) => {
    const other = parseIpv4Network(destination.network);
    const overlaps = own && other && other.prefix >= 8 && networksOverlap(own, other);
    return overlaps ? [{ ...destination, isWider: other.prefix < own.prefix }] : [];
  });
}

/** The pools in which bridges cut nothing off: the usual ones that are free, or else an unusual one. Empty if there is none. Pure. */
export function freeBridgePools(destinations: readonly Destination[]): readonly string[] {
  const [usual = [], unusual = []] = [usualBridgePools, lastResorts].map((pools) =>
    pools.filter((pool) => isFree(pool, destinations)),
  );
  return usual.length > 0 ? usual : unusual.slice(0, 1);
}

/** A subnet for one more bridge, beside those that exist. Pure. */
export function freeBridgeSubnet(destinations: readonly Destination[], bridges: readonly string[]): string | undefined {
  const taken = [...destinations, ...bridges.map((network) => ({ network, what: "a bridge" }))];
  return freeBridgePools(taken)[0]?.replace(/\d+$/, String(bridgeSize));
}

/** Pools as the value of `default-address-pools`. */
export function asAddressPools(pools: readonly string[]): readonly { readonly base: string; readonly size: number }[] {
  return pools.map((base) => ({ base, size: bridgeSize }));
}

/** The networks that keys of daemon.json give to bridges. */
export function bridgePoolsIn(keys: Readonly<Record<string, unknown>>): readonly string[] {
  const bases = [keys["default-address-pools"]].flat().map((pool): unknown => Object(pool)["base"]);
  return [keys["bip"], ...bases].filter((value) => typeof value === "string");
}

/**
 * The refusal of the user's own networks for bridges, with a free one; `undefined` if they cut nothing off. Pure.
 *
 * @param place where the keys are set.
 */
export function takenBridgePools(
  keys: Readonly<Record<string, unknown>>,
  destinations: readonly Destination[],
  { place, code }: { readonly place: string; readonly code: "spec.invalid" | "engine.unfit" },
): BeltError | undefined {
  const [clash] = bridgePoolsIn(keys).flatMap((pool) => cutOffBy(pool, destinations) ?? []);
  if (clash === undefined) return undefined;
  const [free] = freeBridgePools(destinations);
  return new BeltError(code, `${place}: the bridge network ${clash}`, {
    hint: `Remove bip and default-address-pools there, or choose a free network${free ? `, such as ${free}` : ""}.`,
  });
}
