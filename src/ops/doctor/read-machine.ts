import { certificateLines, type Expiry, expiriesIn } from "../../core/hosts/certificate-expiry.ts";
import { type Disk, diskLines, disksIn } from "../../core/hosts/disks.ts";
import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { Clock } from "../../util/async/clock.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** What one machine says of itself. */
export interface MachineReading {
  readonly name: string;
  readonly disks: readonly Disk[];
  readonly expiries: readonly Expiry[];
  /** How far its clock is ahead of this computer's, at least and at most, in milliseconds; NaN if unknown. */
  readonly clock: { readonly leastMs: number; readonly mostMs: number };
  /** `no-client` if there is no docker command to ask with. */
  readonly engine: "answers" | "stopped" | "silent" | "no-client";
  /** The last thing that its engine logged, if that ended with an error. */
  readonly lastWords?: string;
  /** Whether its engine started less than a minute ago. */
  readonly hasJustStarted: boolean;
  /** The TCP ports on which something listens. */
  readonly listening: readonly number[];
  /** Its address on the interface that `swarm.dataPathAddr` names; empty if that names none. */
  readonly linkAddress: string;
  /** What drops packets there: `ufw`, `firewalld ZONE`, `iptables INPUT`, `iptables-legacy OUTPUT`, `nft inet filter input`, … */
  readonly filters: readonly string[];
}

/** The engine is asked only while its service runs: a question would start it through its socket. */
const script = `
say first "$(date +%s.%N)"
${diskLines}
${certificateLines}
if ! systemctl is-active --quiet docker.service; then say engine stopped
elif ! command -v docker >/dev/null; then say engine no-client
elif timeout 5 docker -H unix:///var/run/docker.sock version >/dev/null 2>&1; then say engine answers; fi
systemctl show -p Result docker.service | grep -qx Result=success ||
  say lastWords "$(journalctl -u docker.service -t dockerd -n 1 --no-pager -q -o cat 2>/dev/null)"
say started "$(find /var/run/docker.pid -mmin -1 2>/dev/null)"
say listening "$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { sub(/.*:/, "", $2); printf "%s ", $2 }')"
[ -z "$2" ] || say linkAddress "$(ip -o -4 address show dev "$2" 2>/dev/null | awk '{ sub("/.*", "", $4); print $4; exit }')"
if ufw status 2>/dev/null | grep -q '^Status: active'; then say filter ufw; fi
if systemctl is-active --quiet firewalld; then
  link=$(ip -o address show to "$1" | awk '{ print $2; exit }')
  say filter "firewalld $(firewall-cmd --get-zone-of-interface="$link" 2>/dev/null || firewall-cmd --get-default-zone)"
fi
for program in iptables $(grep -qsx filter /proc/net/ip_tables_names && echo iptables-legacy); do
  for chain in INPUT OUTPUT; do
    if $program -w 1 -S $chain 2>/dev/null | grep -v 'policy\\|u32\\|bpf' | grep -q 'DROP\\|REJECT'; then say filter "$program $chain"; fi
  done
done
nft -s list ruleset 2>/dev/null | awk '
  /^table/ { table = $2 " " $3; other = $2 !~ /^(ip|inet)$/ || $3 == "beltkit" }
  $1 == "chain" { chain = table " " $2; input = 0 }
  /hook input/ && !other && chain != "ip filter INPUT" { input = 1 }
  input && /drop|reject/ { print chain; input = 0 }' | while read -r chain; do say filter "nft $chain"; done
say last "$(date +%s.%N)"`;

/** Reads a machine in one round trip, and changes nothing. `address` is its own in the swarm. @throws BeltError `ssh.*` */
export async function readMachine(
  connection: Connection,
  { address, dataPathAddr = "" }: { readonly address: string; readonly dataPathAddr: string | undefined },
  clock: Clock,
  signal: AbortSignal,
): Promise<MachineReading> {
  const { name } = connection;
  const beforeMs = clock.now();
  const reading = { title: "examine the machine", text: script, args: [address, dataPathAddr], deadlineMs: 20_000 };
  const fields = await mustRunScript(connection, reading, signal);
  const timeMs = (key: string): number => Number.parseFloat(field(fields, key)) * 1000;
  const engine = (["answers", "stopped", "no-client"] as const).find((one) => one === field(fields, "engine"));
  return {
    name,
    disks: disksIn(fields),
    expiries: expiriesIn(name, fields),
    // The script ran between the two readings of our clock, however slow the connection is.
    clock: { leastMs: timeMs("last") - clock.now(), mostMs: timeMs("first") - beforeMs },
    engine: engine ?? "silent",
    lastWords: visibleLine(field(fields, "lastWords")),
    hasJustStarted: field(fields, "started") !== "",
    listening: (field(fields, "listening").match(/\w+/g) ?? []).map((hex) => Number.parseInt(hex, 16)),
    linkAddress: field(fields, "linkAddress"),
    filters: fields.get("filter") ?? [],
  };
}
