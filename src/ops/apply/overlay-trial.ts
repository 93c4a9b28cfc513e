import { answerDeadlineMs, type ClusterContext, emit, type SwarmContext } from "../../core/context.ts";
import { mustRunScript, secondsFor } from "../../core/hosts/steps/script.ts";
import type { Leader } from "../../core/observe/leader.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { SwarmObject } from "../../swarm/engine.ts";
import { clusterLabel } from "../../swarm/identity.ts";
import type { ExpectedNode } from "../../swarm/join/verify.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { dataPathOf, inGroups, vxlanBytes, whenAll } from "../doctor/peers.ts";

/** The nodes to try, and the swarm that they are in. */
export interface Overlay {
  readonly members: readonly ExpectedNode[];
  readonly machines: ReadonlyMap<string, Machine>;
  readonly leader: Leader;
  readonly swarm: SwarmObject;
  /** The nodes that have passed a round already, by name. */
  readonly passed?: ReadonlyMap<string, Passed> | undefined;
}

/** A round in which a node heard all others, and the address and port at which it did. */
export interface Passed {
  readonly round: number;
  readonly address: string;
  readonly port: number;
}

/** Whether something may be in the way of overlay traffic: a firewall, or the settings of a swarm that beltkit did not start. */
export function needsTrial({ spec, id }: Pick<ClusterContext, "id" | "spec">, { labels }: SwarmObject): boolean {
  return Boolean(spec.firewall) || labels[clusterLabel] !== id;
}

/**
 * Proves with packets that overlay networks connect the nodes, where something may be in the way. Nodes say that they are ready without it.
 */
export async function proveOverlay(
  context: SwarmContext & Pick<ClusterContext, "id">,
  { members, machines, leader, swarm, passed = new Map() }: Overlay,
  results: RunResults,
  signal: AbortSignal,
): Promise<void> {
  if (members.length < 2 || !needsTrial(context, swarm)) return;
  const { dataPathPort: port } = swarm.settings;
  const work = async () => {
    const listed = await leader.managers.nodes.list(signal);
    const nodes = new Map(listed.map((node) => [node.id, node]));
    const isDue = stillToTry(passed, port);
    const peers = members.flatMap(({ name, nodeId }): readonly OverlayPeer[] => {
      const machine = machines.get(name);
      const address = machine && dataPathOf(context, machine, nodes.get(nodeId));
      if (!machine || !address || !isDue(machine, address)) return [];
      return [{ name, address, connect: () => context.sessions.connect(machine, answerDeadlineMs, signal) }];
    });
    const { deaf, narrow, unable } = await tryOverlay(peers, port, signal);
    const [first] = unable.values();
    if (first !== undefined) {
      const message = `the overlay network test was skipped on ${compressNames([...unable.keys()])}: it needs ${first}`;
      emit(context, { event: "note", message });
    }
    if (deaf.size > 0) throw cut(deaf, port);
    // No failure: the owner's networks may have a smaller MTU of their own.
    if (narrow.size > 0) {
      const message = `full-size packets of overlay networks do not reach ${pathsText(narrow)}, so large transfers will hang; belt doctor finds the MTU that fits`;
      emit(context, { event: "note", message });
    }
    return { effect: "unchanged", detail: `packets on ${port}/udp arrive` } as const;
  };
  // The failure is in the results, so the command ends as partly done.
  await results.phase(leader.name, "verify", work).catch(() => signal.throwIfAborted());
}

/**
 * Picks the nodes that have not passed at their address. Those that have passed met only their neighbors in the list, so the first of
 * each round, and of each group in each zone, is picked too.
 */
function stillToTry(passed: ReadonlyMap<string, Passed>, port: number): (machine: Machine, address: string) => boolean {
  const represented = new Set<number | string>();
  return ({ name, group, zone }, address) => {
    const earlier = passed.get(name);
    if (earlier?.address !== address || earlier.port !== port) return true;
    const { size } = represented;
    return represented.add(earlier.round).add(`${group} ${zone}`).size > size;
  };
}

function pathsText(lost: ReadonlyMap<string, readonly string[]>): string {
  const receivers = Map.groupBy(lost, ([, senders]) => compressNames(senders));
  return [...receivers]
    .map(([senders, some]) => `${compressNames(some.map(([name]) => name))} from ${senders}`)
    .join("; ");
}

function cut(deaf: ReadonlyMap<string, readonly string[]>, port: number): BeltError {
  return new BeltError("swarm.unverified", `packets of overlay networks do not reach ${pathsText(deaf)}`, {
    hint: `Overlay networks need port ${port}/udp open between the nodes. To find where the packets are lost: belt doctor. If the machines are only slow, add --answer-timeout 60s.`,
  });
}

/** A machine that takes part, and the address at which the others send overlay traffic to it. */
export interface OverlayPeer {
  readonly name: string;
  readonly address: string;
  /** Called when its round begins. */
  readonly connect: () => Promise<Connection>;
}

/** What did not arrive, by the name of the receiver; and the machines that could not take part, with the reason. */
export interface OverlayTrial {
  readonly deaf: ReadonlyMap<string, readonly string[]>;
  /** The senders of which only small packets arrived. */
  readonly narrow: ReadonlyMap<string, readonly string[]>;
  readonly unable: ReadonlyMap<string, string>;
}

/** How many machines send to each other at once. Larger clusters are tried in several rounds, each with machines from everywhere. */
export const together = 24;
const roundsAtOnce = 8;

/**
 * Sends small and full-size packets between machines as their overlay networks do: through VXLAN links of ours, on the swarm's own port. Every machine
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

/** {@link tryOverlay} without the second try. */
export async function tryOnce(peers: readonly OverlayPeer[], port: number, signal: AbortSignal): Promise<OverlayTrial> {
  const narrow = new Map<string, readonly string[]>();
  const deaf = new Map<string, readonly string[]>();
  const unable = new Map<string, string>();
  const tried = await mapBounded(inGroups(peers, together), roundsAtOnce, async (round) => {
    const all = whenAll(round.length);
    const connected = await Promise.all(
      round.map(async ({ name, connect }) => ({ name, connection: all(await connect()) })),
    );
    const seconds = secondsFor(10, ...connected.map(({ connection }) => connection));
    const results = await Promise.all(connected.map((peer) => listen(round, { ...peer, seconds }, port, signal)));
    const able = results.filter(({ lacks }) => lacks === undefined);
    for (const { name, lacks } of results) if (lacks !== undefined) unable.set(name, lacks);
    for (const { name, missed, small } of able) {
      const senders = (macs: readonly string[]) =>
        able.map((one) => one.name).filter((one) => macs.includes(macOf(round, one)));
      if (senders(missed).length > 0) deaf.set(name, senders(missed));
      if (senders(small).length > 0) narrow.set(name, senders(small));
    }
  });
  for (const round of tried) if (round.status === "rejected") throw round.reason;
  return { deaf, narrow, unable };
}

interface Heard {
  readonly name: string;
  readonly missed: readonly string[];
  readonly small: readonly string[];
  readonly lacks: string | undefined;
}

async function listen(
  round: readonly OverlayPeer[],
  { name, connection, seconds }: { readonly name: string; readonly connection: Connection; readonly seconds: number },
  port: number,
  signal: AbortSignal,
): Promise<Heard> {
  const others = round.filter((other) => other.name !== name);
  const args = [String(port), macOf(round, name), ...others.map((one) => `${macOf(round, one.name)}=${one.address}`)];
  const script = { title: "try the overlay", text: trialScript(seconds), args, deadlineMs: 6000 * seconds };
  const fields = await mustRunScript(connection, script, signal);
  return {
    name,
    missed: fields.get("missed") ?? [],
    small: fields.get("small") ?? [],
    lacks: fields.get("lacks")?.[0],
  };
}

/** A locally administered address that tells who sent a packet. For full-size packets, its fourth byte is 01. */
function macOf(round: readonly OverlayPeer[], name: string): string {
  const index = round.findIndex((peer) => peer.name === name);
  return `02:be:17:00:00:${index.toString(16).padStart(2, "0")}`;
}

/**
 * A link without ARP sends each packet to everybody, and whoever hears it remembers the sender's address. Full size is what the engine
 * gives new overlays; `df set` keeps the kernel from splitting it. Swarms give their own networks ids from 4096 on.
 */
const trialScript = (seconds: number): string => `
port=$1 own=$2 link=belt-overlay
shift 2
command -v bridge >/dev/null || { say lacks "the command bridge"; return 0; }
mtu=$(tr -d ' \\t\\r\\n' </etc/docker/daemon.json 2>/dev/null |
  sed -n 's/.*"overlay":{[^}]*"com.docker.network.driver.mtu":"\\([0-9]*\\)".*/\\1/p')
size=$((\${mtu:-1500} - ${vxlanBytes}))
trap 'exit 1' HUP TERM
trap 'ip link del $link 2>/dev/null' EXIT
ip link del $link 2>/dev/null
add() { ip link add $link address "$own" mtu $size type vxlan id 4095 dstport "$port" "$@"; }
add df set 2>/dev/null || add || { say lacks VXLAN; return 0; }
for peer; do bridge fdb append 00:00:00:00:00:00 dev $link dst "\${peer#*=}"; done
ip link set $link addrgenmode none 2>/dev/null
ip link set $link arp off up && ip route add 169.254.190.0/24 dev $link || { say lacks "a route of its own"; return 0; }
send() {
  ip link set $link address "$1"
  bash -c "dd if=/dev/zero bs=$2 count=1 >/dev/udp/169.254.190.$to/9" || ping -c 1 -W 1 -s "$2" 169.254.190.$to
} >/dev/null 2>&1
round=0 more=3 grace=10
while [ $round -lt ${5 * seconds} ] && [ $more -gt 0 ] && [ $grace -gt 0 ]; do
  round=$((round + 1)) to=$((round % 250 + 1))
  send "02:be:17:01:\${own#*:*:*:*:}" $((size - 28))
  send "$own" 16
  sleep 0.2
  heard=$(bridge fdb show dev $link) missed= small=
  for peer; do
    mac=\${peer%%=*}
    case $heard in *"02:be:17:01:\${mac#*:*:*:*:}"*) ;; *"$mac"*) small="$small $mac" ;; *) missed="$missed $mac" ;; esac
  done
  [ -n "$missed" ] || grace=$((grace - 1))
  [ -n "$missed$small" ] || more=$((more - 1))
done
for mac in $missed; do say missed "$mac"; done
for mac in $small; do say small "$mac"; done`;
