import { isIPv6 } from "node:net";

/** An IPv6 network in CIDR notation, as numbers; `first` and `last` are its lowest and highest addresses. */
export interface Ipv6Network {
  readonly first: bigint;
  readonly last: bigint;
  /** The canonical notation (RFC 5952), which differs from the input if that had bits set beyond the prefix. */
  readonly canonical: string;
}

/** Parses `2001:db8::/32`; `undefined` if the text is not a network. */
export function parseIpv6Network(text: string): Ipv6Network | undefined {
  const [, address = "", length] = /^([0-9a-f:.]+)\/(\d{1,3})$/i.exec(text) ?? [];
  const prefix = Number(length);
  if (!isIPv6(address) || prefix > 128) return undefined;
  const size = 1n << BigInt(128 - prefix);
  const first = (numberOf(address) / size) * size;
  return { first, last: first + size - 1n, canonical: `${shortest(groupsOf(first))}/${prefix}` };
}

/** URLs write IPv6 addresses canonically, in brackets. Source: the URL standard, IPv6 serializer. */
function shortest(address: string): string {
  return new URL(`http://[${address}]`).hostname.slice(1, -1);
}

function numberOf(address: string): bigint {
  const [head = "", tail = ""] = shortest(address).split("::");
  const [left, right] = [head.split(":").filter(Boolean), tail.split(":").filter(Boolean)];
  const zeros = Array.from({ length: 8 - left.length - right.length }, () => "0");
  return [...left, ...zeros, ...right].reduce((sum, group) => (sum << 16n) | BigInt(`0x${group}`), 0n);
}

function groupsOf(address: bigint): string {
  return (address.toString(16).padStart(32, "0").match(/.{4}/g) ?? []).join(":");
}
