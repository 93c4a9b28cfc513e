import { isIP, SocketAddress } from "node:net";
import type { DnsPlugin, DnsTarget, RecordSet } from "../../../providers/dns/dns.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { Balancer } from "../../../providers/resources/balancer.ts";
import type { ResourceScope } from "../../../providers/resources/resource.ts";

/** What records can point at. */
export interface Destinations extends Pick<ResourceScope, "machines" | "service"> {
  /** Absent if the cluster file has no balancer; `found` is absent while it does not exist. */
  readonly balancer?:
    | { readonly isNamed: boolean; readonly found: Pick<Balancer, "addresses" | "hostname"> | undefined }
    | undefined;
}

/** What a name answers with for one type. */
export type Answer = Pick<RecordSet, "type" | "values" | "aliasZone">;

/** What a DNS service can do with a balancer that has a name in place of addresses. */
export type Abilities = Pick<DnsPlugin, "title" | "aliases" | "flattensApex" | "mostAddresses">;

/** Whether a set says where its name points. A mark claims only these. */
export function isPointer({ type }: RecordSet): boolean {
  return type === "A" || type === "AAAA" || type === "CNAME";
}

/** A set's values in the spelling in which they are compared. */
export function valuesOf({ values }: Answer): readonly string[] {
  return [...new Set(values.map(canonical))].sort();
}

/** What a name should answer with, given what it does `now`. That stays if the target's addresses are not known. */
export function answersFor(
  target: DnsTarget,
  now: readonly Answer[],
  { machines, service, balancer }: Destinations,
  { aliases, mostAddresses }: Abilities,
): readonly Answer[] {
  if (target.kind === "balancer") {
    if (!balancer) return now;
    if (!balancer.found) return [];
    const { addresses, hostname } = balancer.found;
    if (!hostname) return addresses.length > 0 ? byFamily(addresses) : now;
    const values = [hostname.name.toLowerCase().replace(/\.$/, "")];
    const { aliasZone } = hostname;
    return [aliases && aliasZone !== undefined ? { type: "A", values, aliasZone } : { type: "CNAME", values }];
  }
  const members = machines.filter(({ name, group }) => (target.kind === "group" ? group : name) === target.name);
  if (members.length === 0) return [];
  const listed = new Set(now.flatMap(valuesOf));
  const known = members.flatMap((machine) => {
    const address = addressOf(machine);
    return address === undefined ? [] : { address, isListed: listed.has(address), wish: service.get(machine.id) };
  });
  // Resolvers remember an empty answer for long, so a machine that is out of service is better than none.
  const chosen = [
    known.filter(({ wish, isListed }) => (wish === undefined ? isListed : wish === "in")),
    known.filter(({ isListed }) => isListed),
    known,
  ].find((some) => some.length > 0);
  // Addresses that are listed come first, so that a full set changes only when one of them must go.
  const fitting = chosen?.toSorted((a, b) => Number(b.isListed) - Number(a.isListed)).slice(0, mostAddresses);
  return fitting ? byFamily(fitting.map(({ address }) => address)) : now;
}

/** Whether a name of the balancer is a CNAME, or will be one when the balancer exists. */
export function needsCname({ balancer }: Destinations, { aliases }: Abilities): boolean {
  const hostname = balancer?.found?.hostname;
  return hostname ? !aliases || hostname.aliasZone === undefined : balancer?.isNamed === true && !aliases;
}

function addressOf({ state, publicAddress, privateAddress }: Machine): string | undefined {
  // A machine that is being created may still get a public address.
  const usable = state.kind === "creating" ? [publicAddress] : [publicAddress, privateAddress];
  const address = usable.find((one) => one !== undefined && isIP(one) !== 0);
  return address && canonical(address);
}

function byFamily(addresses: readonly string[]): readonly Answer[] {
  return [
    { type: "A", values: addresses.filter((one) => isIP(one) === 4) },
    { type: "AAAA", values: addresses.filter((one) => isIP(one) === 6) },
  ].flatMap((answer) => (answer.values.length > 0 ? { ...answer, values: valuesOf(answer) } : []));
}

/** An address in the spelling in which it is compared. */
export function canonical(value: string): string {
  return isIP(value) === 6 ? new SocketAddress({ address: value, family: "ipv6" }).address : value;
}
