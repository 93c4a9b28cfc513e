import { chain, memberSets, published, type RulesInput } from "./rules.ts";

/** The table for traffic that bypasses the host's own network stack. */
export const linkTableName = "netdev beltkit";

/** The inputs to the rules for a host's links. */
export interface LinkRulesInput extends Pick<RulesInput, "firewall" | "group" | "members"> {
  /** The Ethernet links with outside traffic; the VLANs on them are included. */
  readonly links: readonly string[];
}

/** The first port that Linux chooses for outgoing connections: /proc/sys/net/ipv4/ip_local_port_range. */
const firstEphemeral = 32_768;

/**
 * The text of a second table, for `nft -f`, which protects containers on macvlan and ipvlan networks. They have their own
 * addresses on the host's link, and their traffic leaves the link before the host's own stack and {@link firewallRules} see it.
 * There is no connection tracking there: packets that would open a TCP connection are dropped, and so are fragments of TCP and
 * datagrams to ports below the range for outgoing connections. Traffic from members and to published ports is accepted. Pure.
 */
export function linkRules(input: LinkRulesInput): string {
  const links = [...new Set(input.links)].sort().map((name) => JSON.stringify(name));
  const head = `type filter hook ingress devices = { ${links.join(", ")} } priority -500; policy accept;`;
  return [
    "# Written by beltkit, as firewall.nft.",
    `table ${linkTableName}`,
    `delete table ${linkTableName}`,
    `table ${linkTableName} {`,
    ...memberSets(input.members),
    ...(links.length === 0 ? [] : chain("beside", head, beside(input))),
    "}",
    "",
  ].join("\n");
}

function beside(input: LinkRulesInput): readonly string[] {
  return [
    "fib daddr type { local, broadcast, anycast, multicast } accept",
    "ip saddr @members accept",
    "ip6 saddr @members6 accept",
    "udp sport 67 udp dport 68 accept",
    "ip6 saddr fe80::/10 udp sport 547 udp dport 546 accept",
    ...published(input),
    // The flags may be in the second fragment, which no rule can see; ordinary TCP avoids fragments.
    "ip protocol tcp ip frag-off & 0x3fff != 0 drop",
    "meta l4proto tcp exthdr frag exists drop",
    "tcp flags & (syn | ack) == syn drop",
    `udp dport < ${firstEphemeral} drop`,
    "meta l4proto != { tcp, udp, icmp, ipv6-icmp } drop",
  ];
}
