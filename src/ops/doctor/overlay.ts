import { type ClusterContext, emit } from "../../core/context.ts";
import { imageOfPrograms } from "../../core/hosts/shell-image.ts";
import { field, mustRunScript, secondsFor } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import { trialPrefix } from "../../swarm/inventory.ts";
import { waitLonger } from "../../util/async/patience.ts";
import { messageOf } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { exchange, type Probe } from "./exchange.ts";
import { usualMtus, vxlanBytes } from "./peers.ts";
import type { Peer } from "./ports.ts";

interface Host extends Pick<Peer, "name" | "index" | "connection"> {
  /** A TCP port outside of it, which it reaches itself. */
  readonly outside?: { readonly address: string; readonly port: number } | undefined;
}

/** What happened between two containers. */
export interface Link {
  readonly from: string;
  readonly to: string;
  /** The sender's MTU, and the largest packet that arrived; 0 if none did. */
  readonly mtu: number;
  readonly largest: number;
  /** Whether the sender found the receiver by its name. */
  readonly resolves: boolean;
}

/** How the container on one machine did. `detached` runs, but could not join the network. */
export interface Start {
  readonly name: string;
  readonly result: "runs" | "detached" | "fails" | "unknown";
  readonly why: string;
}

/** What containers on an overlay network showed. */
export interface ContainerTrial {
  readonly starts: readonly Start[];
  readonly links: readonly Link[];
  /** By machine, whether its container reached the port outside; without those that did not try. */
  readonly reachedOutside: ReadonlyMap<string, boolean>;
  /** The machines that were to send on the network and could not, with the reason. */
  readonly unable: ReadonlyMap<string, string>;
}

const smallBytes = 64;

/**
 * Starts a container on each machine. Those in `attached` join a new overlay network that `manager` makes as it would any other, and
 * send to each other. All names are this trial's own, and all is removed again, also after an abort.
 */
export async function tryContainers(
  context: Pick<ClusterContext, "deps">,
  group: readonly Host[],
  { manager, attached }: { readonly manager: Connection | undefined; readonly attached: ReadonlySet<string> },
  signal: AbortSignal,
): Promise<ContainerTrial> {
  signal.throwIfAborted();
  const id = `${trialPrefix}${Math.floor(context.deps.clock.now() / 1000)}-${randomHex(4)}`;
  const unable = new Map<string, string>();
  const joining = group.filter(({ name }) => attached.has(name));
  const maker = joining.length > 0 ? manager : undefined;
  // All times of the trial grow together: the containers must outlive the start of the slowest.
  const slow = Math.min(
    Math.ceil(secondsFor(10, ...group.map(({ connection }) => connection), ...(maker ? [maker] : [])) / 10),
    12,
  );
  const run = (connection: Connection, title: string, text: string, args: readonly string[], inner = signal) =>
    mustRunScript(
      connection,
      { title, text: `slow=${slow}\n${text}`, args, deadlineMs: slow * (inner === signal ? 50_000 : 8000) },
      inner,
    );
  const remove = async (connection: Connection, name: string): Promise<void> => {
    const unstoppable = new AbortController().signal;
    await run(
      connection,
      "end the trial",
      'timeout $((4 * slow)) systemctl stop "$1" || [ $? -eq 5 ]',
      [name],
      unstoppable,
    ).catch(() =>
      emit(context, {
        event: "note",
        message: `could not remove the test container or network ${name}; ${connection.name} will remove it automatically within ${slow === 1 ? "two" : 2 * slow} minutes`,
      }),
    );
  };
  try {
    if (maker)
      await run(maker, "make a trial network", networkScript, [id]).catch((error: unknown) => {
        for (const { name } of joining) unable.set(name, messageOf(error));
      });
    signal.throwIfAborted();
    const started = group.map(async (host) => {
      const { name, connection, index } = host;
      const network = maker && attached.has(name) && !unable.has(name) ? id : "none";
      const fields = await run(connection, "start a trial container", containerScript, [
        `${id}-${index}`,
        network,
      ]).catch((error: unknown) => new Map([["why", [messageOf(error)]]]));
      const result =
        (["runs", "detached", "fails"] as const).find((one) => one === field(fields, "result")) ?? "unknown";
      const [pid, address = "", mtu] = field(fields, "container").split(" ");
      const why = visibleLine(field(fields, "why").replace(/^docker: /, ""));
      const start: Start = { name, result, why };
      if (network !== "none" && !Number(mtu)) unable.set(name, "the test container did not join the test network");
      return { ...host, start, pid: Number(pid), address, mtu: Number(mtu) };
    });
    const containers = await Promise.all(started);
    signal.throwIfAborted();
    const sent = await sendBetween(
      containers.filter(({ mtu }) => mtu > 0),
      id,
      signal,
    );
    return {
      starts: containers.map(({ start }) => start),
      ...sent,
      unable: new Map([...unable, ...sent.unable]),
    };
  } finally {
    await Promise.all(group.map(({ connection, index }) => remove(connection, `${id}-${index}`)));
    if (maker) await remove(maker, id);
  }
}

type Container = Host & { readonly pid: number; readonly address: string; readonly mtu: number };

async function sendBetween(all: readonly Container[], id: string, signal: AbortSignal) {
  const label = (from: Host, to: Host, what: number | "name" | "outside"): string =>
    `${from.index}>${to.index}-${what}`;
  const others = (one: Container) => all.filter((other) => other !== one);
  const smaller = ({ mtu }: Container) =>
    [...usualMtus.map((one) => one - vxlanBytes), smallBytes].filter((size) => size < mtu);
  const packet = (from: Container, to: Container, size: number): Probe => {
    const awaits = label(to, from, to.mtu);
    return { kind: "udp", label: label(from, to, size), address: to.address, port: 9, size, awaits };
  };
  const parties = all.map((from) => ({
    ...from,
    probes: [
      ...others(from).flatMap((to): readonly Probe[] => [
        packet(from, to, from.mtu),
        { kind: "name", label: label(from, to, "name"), address: to.address, name: `${id}-${to.index}` },
      ]),
      ...(from.outside ? [{ kind: "tcp", label: label(from, from, "outside"), ...from.outside } as const] : []),
    ],
    closer: others(from).flatMap((to) => smaller(from).map((size) => packet(from, to, size))),
  }));
  const { proven, unable } = await exchange(parties, [2, 3], signal);
  const links = all.flatMap((from) =>
    others(from).map((to): Link => {
      const largest = [from.mtu, ...smaller(from)].find((size) => proven.has(label(from, to, size))) ?? 0;
      return { from: from.name, to: to.name, mtu: from.mtu, largest, resolves: proven.has(label(from, to, "name")) };
    }),
  );
  const leaving = all.filter(({ name, outside }) => outside && !unable.has(name));
  const reachedOutside = new Map(leaving.map((one) => [one.name, proven.has(label(one, one, "outside"))]));
  return { links: links.filter(({ from, to }) => !unable.has(from) && !unable.has(to)), reachedOutside, unable };
}

/**
 * `removing` starts a service of systemd that runs a command when it is stopped, or after some seconds, whatever happens to belt. If
 * it was stopped while the script still made things, the script runs the command too. `stale` picks the names that a trial left over an
 * hour before this one, when its machine lost power. Every time is multiplied by `slow`.
 */
const prelude = `
name=$1 docker='docker -H unix:///var/run/docker.sock'
within() { limit=$(($1 * slow)); shift; timeout $limit "$@"; }
removing() {
  removal=$2
  systemd-run --quiet --collect --unit="$name" -p KillMode=mixed -p RuntimeMaxSec=$((180 * slow)) \\
    sh -c "trap : TERM; sleep $(($1 * slow)) & wait; { $removal; } >/dev/null 2>&1; exit 0" || exit 1
  trap 'systemctl is-active --quiet "$name" || within 60 sh -c "$removal" >/dev/null 2>&1' EXIT
  trap 'exit 1' HUP PIPE TERM
}
stale() { awk -F- -v own="$name" 'BEGIN { split(own, part) } /^${trialPrefix}[0-9]+-/ && $3 < part[3] - 3600'; }`;

const networkScript = `${prelude}
removing 70 "while $docker network inspect $name && ! $docker network rm $name; do sleep 0.3; done"
within 5 $docker network ls --format '{{.Name}}' | stale | xargs -r timeout 5 $docker network rm >/dev/null 2>&1
within 10 $docker network create --driver overlay --attachable "$name" >/dev/null && return 0
[ $? -ne 124 ] || echo "the engine did not answer within $limit s ${waitLonger}"
return 1`;

const containerScript = `${prelude}
network=$2 waits= sleep=/bin/sleep seconds=$((10 * slow))
removing 60 "while $docker rm -f $name $name-alone; $docker image inspect $name && ! $docker rmi $name; do sleep 0.3; done"
within 5 $docker images --format '{{.Repository}}' '${trialPrefix}*' | stale | xargs -r timeout 5 $docker rmi >/dev/null 2>&1
failed() {
  if [ "$1" -eq 124 ] || [ "$1" -eq 137 ]; then say why "the engine did not answer within $seconds s ${waitLonger}"; return; fi
  say result "$2"
  say why "$(echo "$said" | grep -i -m 1 'error\\|cannot' || echo "$said" | tail -n 1)"
}
said=$(${imageOfPrograms("$sleep")} | within 10 $docker import - "$name" 2>&1) || { failed $? fails; return 0; }
# The client passes TERM on to the container, and keeps waiting.
run() { timeout --foreground -s KILL $seconds $docker run --rm --pull never "$@" 2>&1; }
# With --dns, the trial's names reach no other resolver.
# The engine has a limit of its own for joining a network, which nothing lengthens: a slow host gets more tries.
# Joining also has races, and a single error is no reason to advise a restart.
attach() {
  for try in 1 2 3 4; do
    said=$(run --detach --name "$name" --network "$network" --dns 127.0.0.1 "$name" "$sleep" $((60 * slow))) && return 0
    case $said in
      *'deadline exceeded'*) waits=yes; [ $try -lt $slow ] ;;
      *'Error response'*) waits=; [ $try -eq 1 ] && sleep 1 ;;
      *) waits=; false ;;
    esac || return 1
    within 5 $docker rm -f "$name" >/dev/null 2>&1
  done
  return 1
}
if [ "$network" != none ]; then
  if attach; then
    set -- $(within 5 $docker container inspect -f '{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$name")
    if [ $# -eq 2 ]; then
      say result runs
      say container "$1 $2 $(nsenter -n -t "$1" ip -o link show eth0 | sed 's/.* mtu \\([0-9]*\\).*/\\1/')"
      return 0
    fi
  fi
  # The client prints warnings and the container's id before it starts it.
  joining=$(echo "$said" | grep -vE '^([0-9a-f]{64}|WARNING: .*)?$') ||
    { waits=yes joining="it still waits after $seconds s, for a manager or for the gossip of other nodes ${waitLonger}"; }
fi
# An engine looks for a missing plug-in for 15 s before it names it.
seconds=$((20 * slow)) from=$(date +%s)
said=$(run --name "$name-alone" --network none "$name" "$sleep" 0) || { failed $? fails; return 0; }
if [ "$network" = none ]; then say result runs
# If a container without a network takes long too, the wait proves nothing about networks.
elif [ -n "$waits" ] && [ $(($(date +%s) - from)) -gt 4 ]; then
  say why "the machine is slow, and its container did not join the network in time ${waitLonger}"
else said=$joining; failed 1 detached; fi`;
