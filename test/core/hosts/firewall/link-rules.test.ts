import { describe, expect, it } from "vitest";
import { linkRules } from "../../../../src/core/hosts/firewall/link-rules.ts";

const firewall = { operators: [], engineForOperators: false, engineForMembers: true, publish: [] };
const input = { firewall, group: "workers", members: ["10.0.0.12", "fd00::12"], links: ["eth1", "eth0"] };

describe("the firewall of a host's links", () => {
  it("is this text", () => {
    const publish = [{ protocol: "tcp", from: 80, to: 80, sources: ["0.0.0.0/0"], groups: ["workers"] }] as const;
    expect(linkRules({ ...input, firewall: { ...firewall, publish } })).toMatchInlineSnapshot(`
      "# Written by beltkit, as firewall.nft.
      table netdev beltkit
      delete table netdev beltkit
      table netdev beltkit {
      	set members {
      		type ipv4_addr
      		elements = { 10.0.0.12 }
      	}
      	set members6 {
      		type ipv6_addr
      		elements = { fd00::12 }
      	}
      	chain beside {
      		type filter hook ingress devices = { "eth0", "eth1" } priority -500; policy accept;
      		fib daddr type { local, broadcast, anycast, multicast } accept
      		ip saddr @members accept
      		ip6 saddr @members6 accept
      		udp sport 67 udp dport 68 accept
      		ip6 saddr fe80::/10 udp sport 547 udp dport 546 accept
      		tcp dport { 80 } accept
      		ip protocol tcp ip frag-off & 0x3fff != 0 drop
      		meta l4proto tcp exthdr frag exists drop
      		tcp flags & (syn | ack) == syn drop
      		udp dport < 32768 drop
      		meta l4proto != { tcp, udp, icmp, ipv6-icmp } drop
      	}
      }
      "
    `);
  });

  it("has no chain where there is no link to the world, since nft takes none without a link", () => {
    expect(linkRules({ ...input, links: [] })).not.toContain("chain");
  });
});
