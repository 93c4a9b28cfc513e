import { withExec } from "../../core/hosts/read-ahead.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import { mapBounded } from "../../util/async/concurrency.ts";

/** A machine that takes part, and the address at which the others send overlay traffic to it. */
export interface OverlayPeer {
  readonly name: string;
  readonly address: string;
  readonly connection: Connection;
}

/** What did not arrive, by the name of the receiver; and the machines that could not take part, with the reason. */
export interface OverlayTrial {
  readonly deaf: ReadonlyMap<string, readonly string[]>;
  readonly unable: ReadonlyMap<string, string>;
}

/** How many machines send to each other at once. Larger clusters are tried in several rounds, each with machines from everywhere. */
const together = 24;
const roundsAtOnce = 4;

/**
 * Sends packets between machines as their overlay networks do: through VXLAN links of ours, on the swarm's own port. Every machine
 * must hear all others of its round, or at a second try. The links are removed within seconds, even if the connection is lost.
 *
 * @throws BeltError `ssh.*` if a machine stops answering.
 */
export async function tryOverlay(
  peers: readonly OverlayPeer[],
  port: number,
  signal: AbortSignal,
): Promise<OverlayTrial> {
  const first = await tryOnce(peers, port, signal);
  return first.deaf.size === 0 ? first : await tryOnce(peers, port, signal);
}

async function tryOnce(peers: readonly OverlayPeer[], port: number, signal: AbortSignal): Promise<OverlayTrial> {
  const count = Math.ceil(peers.length / together);
  const rounds = Array.from({ length: count }, (_, round) => peers.filter((_, index) => index % count === round));
  const deaf = new Map<string, readonly string[]>();
  const unable = new Map<string, string>();
  const tried = await mapBounded(rounds, roundsAtOnce, async (round) => {
    const all = whenAll(round.length);
    const results = await Promise.all(
      round.map(({ connection, ...peer }) => listen(round, { ...peer, connection: all(connection) }, port, signal)),
    );
    const able = results.filter(({ lacks }) => lacks === undefined);
    for (const { name, lacks } of results) if (lacks !== undefined) unable.set(name, lacks);
    for (const { name, missed } of able) {
      const silent = able.filter((other) => missed.includes(macOf(round, other.name))).map((other) => other.name);
      if (silent.length > 0) deaf.set(name, silent);
    }
  });
  for (const round of tried) if (round.status === "rejected") throw round.reason;
  return { deaf, unable };
}

/**
 * Connections on which a command gets its input only when there is one on each of them, or it failed: on a busy host, one may start so
 * late that the others have ended.
 */
function whenAll(count: number): (connection: Connection) => Connection {
  const { promise, resolve } = Promise.withResolvers<void>();
  let started = 0;
  return (connection) => {
    let isCounted = false;
    const start = (): Promise<void> => {
      if (!isCounted) started += 1;
      isCounted = true;
      if (started === count) resolve();
      return promise;
    };
    return withExec(connection, async (argv, options) => {
      try {
        return await connection.exec(argv, { ...options, beforeInput: start });
      } finally {
        void start();
      }
    });
  };
}

interface Heard {
  readonly name: string;
  readonly missed: readonly string[];
  readonly lacks: string | undefined;
}

async function listen(
  round: readonly OverlayPeer[],
  { name, connection }: OverlayPeer,
  port: number,
  signal: AbortSignal,
): Promise<Heard> {
  const others = round.filter((other) => other.name !== name);
  const args = [String(port), macOf(round, name), ...others.map((one) => `${macOf(round, one.name)}=${one.address}`)];
  const fields = await mustRunScript(connection, { title: "try the overlay", text: trialScript, args }, signal);
  return { name, missed: fields.get("missed") ?? [], lacks: fields.get("lacks")?.[0] };
}

/** A locally administered address that tells who sent a packet. */
function macOf(round: readonly OverlayPeer[], name: string): string {
  const index = round.findIndex((peer) => peer.name === name);
  return `02:be:17:00:00:${index.toString(16).padStart(2, "0")}`;
}

/**
 * A packet to an address that nobody has makes the kernel ask everybody for it (ARP), and whoever hears that remembers the sender.
 * Swarms give their own networks ids from 4096 on.
 */
const trialScript = `
port=$1 own=$2 link=belt-overlay
shift 2
command -v bridge >/dev/null || { say lacks "the command bridge"; return 0; }
trap 'exit 1' HUP TERM
trap 'ip link del $link 2>/dev/null' EXIT
ip link del $link 2>/dev/null
ip link add $link address "$own" type vxlan id 4095 dstport "$port" || { say lacks VXLAN; return 0; }
for peer; do bridge fdb append 00:00:00:00:00:00 dev $link dst "\${peer#*=}"; done
ip link set $link up && ip route add 169.254.190.0/24 dev $link || { say lacks "a route of its own"; return 0; }
round=0 more=3
while [ $round -lt 50 ] && [ $more -gt 0 ]; do
  round=$((round + 1))
  bash -c "echo >/dev/udp/169.254.190.$round/9" 2>/dev/null || ping -c 1 -W 1 169.254.190.$round >/dev/null 2>&1
  sleep 0.2
  heard=$(bridge fdb show dev $link) missed=
  for peer; do case $heard in *"\${peer%%=*}"*) ;; *) missed="$missed \${peer%%=*}" ;; esac; done
  [ -n "$missed" ] || more=$((more - 1))
done
for mac in $missed; do say missed "$mac"; done`;
