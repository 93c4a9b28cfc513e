import type { Target } from "../../../providers/resources/balancer.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { contentFunction } from "../../hosts/steps/file-scripts.ts";
import { decodedField, type Fields, field, mustRunScript } from "../../hosts/steps/script.ts";
import { parseSetup, type Setup } from "./config.ts";
import { askFunction, configFile, dropInFile, stateScriptFile } from "./files.ts";

/** One server of one port in the running HAProxy. */
export interface ServerStatus extends Omit<Target["health"][number], "port"> {
  /** Whether it may get new connections while it is healthy. */
  readonly isIn: boolean;
}

/** What a machine tells of its HAProxy. */
export interface Reading {
  /** belt's configuration, and what it records; absent if there is none. */
  readonly text: string | undefined;
  readonly setup: Setup | undefined;
  /** The digest of the configuration that runs; absent if belt's HAProxy does not run. */
  readonly running: string | undefined;
  readonly startsAtBoot: boolean;
  /** By `SECTION/SERVER`. */
  readonly servers: ReadonlyMap<string, ServerStatus>;
  /** The number of open connections by `ADDRESS:PORT` of the other end. */
  readonly connections: ReadonlyMap<string, number>;
  /** The TCP ports that others than belt's HAProxy listen on, with the program's name if it is known. */
  readonly listeners: ReadonlyMap<number, string>;
  /** While belt's HAProxy does not run: the systemd services whose main process listens, by port. */
  readonly units: ReadonlyMap<number, string>;
  /** Whether the host's service runs, or will run, a configuration of somebody else. */
  readonly isForeign: boolean;
  /** The packages whose programs it lacks. */
  readonly missing: readonly string[];
  readonly hasApt: boolean;
  readonly hasIpv6: boolean;
}

/**
 * `report` tells all that a {@link Reading} has. Connections are counted by the kernel, since HAProxy's own count leaves out those
 * of the processes before a reload. The columns of "show stat": section 9.1 of HAProxy's management guide.
 */
export const reportFunction = `${askFunction}
${contentFunction}
each() { while read -r line; do say "$1" "$line"; done; }
report() {
  content config ${configFile}
  for pair in haproxy:haproxy socat:socat ss:iproute2; do
    command -v "\${pair%:*}" >/dev/null 2>&1 || say missing "\${pair#*:}"
  done
  ! command -v apt-get >/dev/null 2>&1 || say apt yes
  [ ! -e /proc/net/if_inet6 ] || say ipv6 yes
  ss -Hltnp 2>/dev/null | awk '{ print $4, $6 }' | each listener
  if [ ! -e ${configFile} ]; then
    if systemctl -q is-active haproxy.service 2>/dev/null || systemctl -q is-enabled haproxy.service 2>/dev/null; then
      ! grep -rqsE '^[[:space:]]*bind[[:space:]]' /etc/haproxy/haproxy.cfg /etc/haproxy/conf.d || say foreign yes
    fi
    return 0
  fi
  ! { [ -e ${dropInFile} ] && [ -e ${stateScriptFile} ] && systemctl -q is-enabled haproxy.service; } || say boot yes
  answer=$(ask "show info; show stat -1 4 -1")
  [ -n "$answer" ] || ss -Hltnp 2>/dev/null | while read -r _ _ _ at _ users; do
    for pid in $(echo "$users" | grep -o 'pid=[0-9]*' | cut -d= -f2); do
      unit=$(grep -som1 '[^/]*[.]service$' "/proc/$pid/cgroup") || continue
      [ "$(systemctl show -p MainPID --value "$unit")" != "$pid" ] || say unit "\${at##*:} $unit"
    done
  done
  echo "$answer" | sed -n 's/^[Dd]escription: //p' | each running
  echo "$answer" | grep '^port-' | cut -d, -f1,2,18,19,37,38 | each server
  ss -Htn state established 2>/dev/null | awk '
    FILENAME == "${configFile}" { if ($1 == "server") count[$3] = 0; next }
    $4 in count { count[$4]++ }
    END { for (peer in count) if (count[peer]) print peer, count[peer] }' ${configFile} - | each open
}`;

/** Reads a machine in one round trip, and changes nothing. @throws BeltError `ssh.*` */
export async function readHaproxy(connection: Connection, signal: AbortSignal): Promise<Reading> {
  const script = { title: "read HAProxy", readOnly: true, text: `${reportFunction}\nreport`, deadlineMs: 20_000 };
  return parseReading(await mustRunScript(connection, script, signal));
}

/** The reading in the output of `report`. */
export function parseReading(fields: Fields): Reading {
  const all = (key: string): readonly string[] => fields.get(key) ?? [];
  const text = decodedField(fields, "config");
  const listeners = all("listener").flatMap((line) => {
    const [, port, program = ""] = /^\S*:(\d+)(?: users:\(\("([^"]*))?/.exec(line) ?? [];
    return port === undefined || (program === "haproxy" && text !== undefined)
      ? []
      : [[Number(port), program] as const];
  });
  const counts = all("open").map((line) => line.replace(/[[\]]/g, "").split(" "));
  return {
    text,
    setup: text === undefined ? undefined : parseSetup(text),
    running: fields.get("running")?.[0],
    startsAtBoot: field(fields, "boot") === "yes",
    servers: new Map(all("server").map(parseServer)),
    connections: new Map(counts.map(([peer = "", count]) => [peer, Number(count)])),
    listeners: new Map(listeners),
    units: new Map(
      all("unit").flatMap((line) => {
        const [, port, unit] = /^(\d+) (\w[\w@.-]*)$/.exec(line) ?? [];
        return unit ? [[Number(port), unit]] : [];
      }),
    ),
    isForeign: field(fields, "foreign") === "yes",
    missing: all("missing"),
    hasApt: field(fields, "apt") === "yes",
    hasIpv6: field(fields, "ipv6") === "yes",
  };
}

/** What HAProxy's codes for a failed check mean. */
const failures: Readonly<Record<string, string>> = {
  L4CON: "no connection",
  L4TOUT: "the connection timed out",
  L7TOUT: "the answer timed out",
  L7RSP: "the answer is not HTTP",
  L7STS: "HTTP status",
};

function parseServer(line: string): readonly [string, ServerStatus] {
  const [section, server, status = "", weight, check = "", code = ""] = line.split(",");
  const last = check.replace("* ", ""); // the star marks a check that is under way
  const isIn = Number(weight) > 0 && !/^(DRAIN|MAINT)/.test(status);
  const key = `${section}/${server}`;
  if (/^(UP|DRAIN)/.test(status)) return [key, { isIn, status: "healthy" }];
  // It has had no check yet, or has passed too few.
  if (!status.startsWith("DOWN") || /^(|INI|UNK|L\dOK)$/.test(last)) return [key, { isIn, status: "unknown" }];
  return [key, { isIn, status: "unhealthy", detail: `${failures[last] ?? last} ${code}`.trim() }];
}
