import { addressesAs, type Destination } from "../../plan/bridge-pools.ts";
import type { Fields } from "../steps/script.ts";

/**
 * Reports all IPv4 routes, the links' MTUs, the DNS servers, and where this connection comes from. sudo removes SSH_CONNECTION, but
 * the process that started it still has it.
 */
export const hostNetworkScript = `
while read -r route; do say route "$route"; done <<END
$(ip -4 route show table all 2>/dev/null)
END
while read -r _ link _ _ mtu _; do say link "\${link%%[@:]*} $mtu"; done <<END
$(ip -o link show 2>/dev/null)
END
for file in /etc/resolv.conf /run/systemd/resolve/resolv.conf; do
  [ ! -r $file ] || while read -r word server _; do [ "$word" != nameserver ] || say dns "$server"; done <$file
done
client=$SSH_CONNECTION pid=$PPID
while [ -z "$client" ] && [ "\${pid:-0}" -gt 1 ]; do
  client=$(sed -zn 's/^SSH_CONNECTION=//p' "/proc/$pid/environ" 2>/dev/null | tr -d '\\0')
  pid=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$pid/status" 2>/dev/null)
done
say client "\${client%% *}"`;

/** A bridge that the engine has made. */
export interface Bridge {
  readonly name: string;
  /** In CIDR notation. */
  readonly network: string;
}

/** A host's place in the network. */
export interface HostNetwork {
  /** What it must reach, as far as it knows that itself. */
  readonly destinations: readonly Destination[];
  readonly bridges: readonly Bridge[];
  /** In bytes, by interface. */
  readonly mtus: ReadonlyMap<string, number>;
  /** The interface of its default route. */
  readonly uplink: string | undefined;
}

const bridgeName = /^(docker0|docker_gwbridge|br-[0-9a-f]{12})$/;

/** Parses the answer to {@link hostNetworkScript}; `undefined` if the host told of no link. */
export function hostNetworkIn(fields: Fields): HostNetwork | undefined {
  const links = (fields.get("link") ?? []).map((line) => line.split(" "));
  const mtus = new Map(links.flatMap(([name = "", mtu]) => (Number(mtu) > 0 ? [[name, Number(mtu)] as const] : [])));
  if (mtus.size === 0) return undefined;
  const routes = (fields.get("route") ?? []).flatMap((line) => {
    const [, type, to, prefix = "/32"] = /^(?:([a-z]+) )?(default|[\d.]+)(\/\d+)?(?: |$)/.exec(line) ?? [];
    const name = / dev (\S+)/.exec(line)?.[1] ?? "";
    return to === undefined || type === "broadcast" ? [] : [{ type, name, to, network: `${to}${prefix}` }];
  });
  const others = routes.filter(({ name, to }) => to !== "default" && !bridgeName.test(name));
  const bridges = routes.filter(({ name, type }) => type === undefined && bridgeName.test(name));
  // A resolver for containers may listen on a bridge's own address.
  const own = new Set(routes.flatMap(({ type, to }) => (type === "local" ? [to] : [])));
  const peers = (key: string): readonly string[] => (fields.get(key) ?? []).filter((address) => !own.has(address));
  return {
    destinations: [
      ...addressesAs("the source of this SSH connection", peers("client")),
      ...addressesAs("a DNS server", peers("dns")),
      ...others.map(({ network }) => ({ network, what: "which the host has a route to" })),
    ],
    bridges: bridges.map(({ name, network }) => ({ name, network })),
    mtus,
    uplink: routes.find(({ to }) => to === "default")?.name,
  };
}
