import { defaultDataPathPort } from "../../../swarm/ports.ts";
import { quoteCommand } from "../../../util/process/shell.ts";

/**
 * Reports the chain that drops incoming packets which its rules do not name, unless a rule names a port that only swarms use:
 * `iptables`, `iptables-legacy`, or one of nftables such as `inet filter input`. A chain counts by its policy, or by a last rule
 * without a condition. IPv6 and our own table are left out. Listing the rules can load a kernel module, so a look lists only those
 * of modules that are there.
 */
export const inputRulesScript = `
judge() {
  chain=$(awk -v program="$1" '
    /^table/ { other = /^table (ip6|arp|bridge|netdev) / || /beltkit/; table = $2 " " $3 }
    $1 == "chain" { chain = table " " $2; input = 0 }
    /hook input/ && !other { input = 1; if (/policy drop/) closed = chain }
    input && /^[ \\t]*(counter )?(drop|reject)/ { closed = chain }
    /^\\*/ { other = !/^\\*filter/ }
    !other && (/^:INPUT DROP/ || /^-A INPUT -j (DROP|REJECT)/) { closed = program }
    /dports? .*7946/ { named = 1 }
    END { if (closed) print (named ? "named" : closed == "ip filter INPUT" ? program : closed) }')
  [ -z "$chain" ] || say filter input
  case $chain in ''|named) ;; *) say closedBy "$chain" ;; esac
}
if [ -z "$PEEK" ] || there nf_tables || built_in NF_TABLES; then
  { nft -s list ruleset || iptables-save; } 2>/dev/null | judge iptables
fi
if grep -qsx filter /proc/net/ip_tables_names; then
  if command -v iptables-legacy-save >/dev/null; then iptables-legacy-save | judge iptables-legacy
  else iptables-save | judge iptables; fi
fi`;

/**
 * The commands that let the swarm's machines in past a chain of {@link inputRulesScript}, also with ESP, which encrypted overlay networks
 * use. Without `sources`, everybody is let in.
 */
export function inputCommands(
  chain: string,
  {
    sources,
    dataPathPort = defaultDataPathPort,
  }: { readonly sources: readonly string[]; readonly dataPathPort?: number | undefined },
): readonly string[] {
  const ports = [["tcp", "2377", "7946"], ["udp", `${dataPathPort}`, "7946"], ["esp"]] as const;
  return ports.map(([protocol, ...numbers]) => {
    if (chain.startsWith("iptables")) {
      const from = sources.length === 0 ? [] : ["-s", sources.join(",")];
      const to = protocol === "esp" ? [] : ["-m", "multiport", "--dports", numbers.join(",")];
      return quoteCommand([chain, "-I", "INPUT", ...from, "-p", protocol, ...to, "-j", "ACCEPT"]);
    }
    const from =
      sources.length === 0 ? [] : ["ip", "saddr", sources.length === 1 ? sources.join() : `{ ${sources.join(", ")} }`];
    const match = protocol === "esp" ? ["meta", "l4proto", "esp"] : [protocol, "dport", `{ ${numbers.join(", ")} }`];
    return quoteCommand(["nft", "insert", "rule", ...chain.split(" "), ...from, ...match, "accept"]);
  });
}
