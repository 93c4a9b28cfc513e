import { defaultDataPathPort, engineTlsPort, gossipPort, hostIn, managementPort } from "../../../swarm/ports.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { type Fields, field } from "../steps/script.ts";

/**
 * Reports who listens on the ports that a node may need. `root` must be the engine's data folder. Any UDP port may be the data path,
 * but a media server has thousands, so only the first hundred others count. A socket without a process is the kernel's. The
 * engine's log tells whether its gossip socket is that of its present swarm. A long log is slow to read, so it is read to its end
 * only if the time of the join has the error.
 */
export const portLines = `
if sockets=$(ss -Hlntupe 2>/dev/null); then
  joined= others=0 tunnels= gossiper=
  { read -r joined <"$root/swarm/docker-state.json"; } 2>/dev/null
  say ports "$joined"
  while read -r protocol _ _ _ at _ users; do
    port=\${at##*:} usual= group= container=
    case $port in ${engineTlsPort}|${managementPort}|${defaultDataPathPort}|${gossipPort}) usual=yes ;; esac
    [ -n "$usual" ] || { [ "$protocol" = udp ] && [ $((others += 1)) -le 100 ]; } || continue
    case $users in
      *'"dockerd"'*) [ "$port" != ${gossipPort} ] || gossiper=\${users##*pid=} ;;
      *pid=*)
        holder=\${users##*pid=}
        { while read -r line; do
          case $line in 0::/?*|*:name=systemd:/?*) group=\${line##*/} ;; esac
        done <"/proc/\${holder%%,*}/cgroup"; } 2>/dev/null
        holder=\${group#docker-}
        case $usual:$users in
          yes:*'"docker-proxy"'*) container=$(grep -hs "\\"Running\\":true.*/$protocol\\":[^]]*\\"HostPort\\":\\"$port\\"" "$root"/containers/*/config.v2.json) ;;
          yes:*) container=$(cat "$root/containers/\${holder%.scope}/config.v2.json" 2>/dev/null) ;;
        esac
        [ -z "$container" ] || container=$(printf '%s\\n' "$container" | sed -n '1s|.*"Name":"/\\([^"]*\\)".*|\\1|p') ;;
      *) tunnels=yes ;;
    esac
    say socket "$protocol $at $group $container $users"
  done <<END
$sockets
END
  if [ -n "$joined" ] && [ -n "$gossiper" ]; then
    last_try() { timeout 3 journalctl -b -q -r -o cat "_PID=\${gossiper%%,*}" "$@" 2>/dev/null | grep -Em1 'Initializing Libnetwork Agent|in agentInit'; }
    case $(last_try -U "@$(($(stat -c %Y "$root/swarm/docker-state.json" 2>/dev/null) + 120))") in
      *Initializing*) say blocksItself no ;;
      *'address already in use'*) case $(last_try) in *'address already in use'*) say blocksItself yes ;; esac ;;
    esac
  fi
  [ -z "$tunnels" ] || ip -d -o link show up type vxlan 2>/dev/null | while read -r _ line; do say vxlan "$line"; done
fi`;

/** A port, at one address or at all: `0.0.0.0` for IPv4, `::` for IPv6, `*` for both. */
export interface Binding {
  readonly protocol: string;
  readonly address: string;
  readonly port: number;
}

interface Holder extends Binding {
  /** Such as `serf (pid 812, unit serf.service)`. */
  readonly who: string;
  /** Set for a VXLAN device that shares its port, but has the id that a swarm gives its first ingress network. */
  readonly onlyIngress?: boolean;
}

/** Who uses a host's ports. */
export interface HostPorts {
  /** The `host:port` at which its engine was told to listen for the swarm; absent if it is in none. */
  readonly listenAddress: string | undefined;
  /** The engine's own sockets, and those whose process cannot be seen. */
  readonly own: readonly Binding[];
  readonly holders: readonly Holder[];
  /** Whether an engine that listens for gossip found that port in use when it joined; absent if its log does not tell. */
  readonly blocksItself?: boolean;
}

/** Parses the answer to {@link portLines}; `undefined` if the host cannot list its sockets. */
export function portsIn(fields: Fields): HostPorts | undefined {
  if (!fields.has("ports")) return undefined;
  const sockets = (fields.get("socket") ?? []).map(socketIn);
  return {
    listenAddress: /"ListenAddr":"([^"]+)"/.exec(field(fields, "ports"))?.[1],
    own: sockets.filter(({ who }) => who === ""),
    holders: [...sockets.filter(({ who }) => who !== ""), ...(fields.get("vxlan") ?? []).flatMap(deviceIn)],
    ...(fields.has("blocksItself") && { blocksItself: field(fields, "blocksItself") === "yes" }),
  };
}

function socketIn(line: string): Holder {
  const [protocol = "", at = "", group = "", container = ""] = line.split(" ");
  const port = Number(at.split(":").at(-1));
  const binding = { protocol, port, address: hostIn(at.replace(/%[^:\]]*/, "")).replace(/^::ffff:/, "") };
  const [, program, pid] = /.*\("(.*?)",pid=(\d+)/.exec(line) ?? [];
  const socketUnit = / cgroup:\S*\/(\S+\.socket)/.exec(line)?.[1];
  // systemd listens for a stopped engine, and older systems do not tell for which unit.
  const isForEngine = pid === "1" && port === engineTlsPort && (socketUnit ?? "docker.socket") === "docker.socket";
  if (!program || line.includes('"dockerd"') || isForEngine) return { ...binding, who: "" };
  const unit = socketUnit ?? (group.endsWith(".service") && program !== "docker-proxy" && group);
  const name = container || /([0-9a-f]{12})[0-9a-f]{52}/.exec(group)?.[1];
  const owner = name ? `, container ${name}` : unit ? `, unit ${unit}` : "";
  return { ...binding, who: visibleLine(`${program} (pid ${pid}${owner})`) };
}

/** VXLAN devices share a port unless they receive in different ways (VXLAN_F_RCV_FLAGS in the kernel). The engine's are plain. */
function deviceIn(line: string): readonly Holder[] {
  const [, name = "", options = ""] = /^([^:@]+).*? vxlan( [^\\]*)/.exec(line) ?? [];
  const mode = / (external|gbp|gpe|remcsum_?rx|udp6zerocsumrx|udp_zero_csum6_rx)\b/.exec(options)?.[1];
  if (!mode && (!options.includes(" id 4096 ") || name.startsWith("vx-"))) return [];
  const address = mode === "external" ? "*" : / (local|remote|group) \S*:/.test(options) ? "::" : "0.0.0.0";
  const port = Number(/ dstport (\d+)/.exec(options)?.[1]);
  const who = visibleLine(`the VXLAN device ${name} (${mode ?? "id 4096"})`);
  return [{ protocol: "udp", address, port, who, onlyIngress: !mode }];
}
