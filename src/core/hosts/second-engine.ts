import { PassThrough } from "node:stream";
import type { Connection } from "../../ssh/connection.ts";
import { openEngine } from "../../swarm/api/client.ts";
import type { Engine } from "../../swarm/engine.ts";
import type { Clock } from "../../util/async/clock.ts";
import { randomHex } from "../../util/random.ts";
import { mustRunScript } from "./steps/script.ts";
import { findRoot } from "./swarm-state.ts";

/** An engine's name is that of its service, and of its folders below the first engine's and below /run. */
const second = "beltkit-second";
const throwaway = "beltkit-proof";

/** The longest life of a throwaway engine, in seconds. */
const longestLife = 900;

/** The room that a throwaway engine must find, in MiB: it writes two files of 64 MB, and the machine's own manager may do the same. */
const leastMiB = 300;

/**
 * Defines `launch UNSHARE FLAGS [PROPERTY…]`, which starts the engine `$name` with its data in `$run/data`. It sees `$run` as /run and
 * no settings or plug-ins, so it finds nothing of the machine's own engine and starts a containerd of its own.
 */
const launch = `
launch() {
  apart=$1 flags=$2 && shift 2
  hide="mount --bind $run /run"
  for folder in /etc/docker /usr/lib/docker/plugins; do
    if [ -d $folder ]; then hide="$hide && mount -t tmpfs none $folder"; fi
  done
  systemd-run --quiet --collect --unit="$name" "$@" unshare --mount --propagation slave $apart sh -c \\
    "$hide && exec dockerd --log-level error --data-root /run/data --storage-driver vfs --ip-forward=false --iptables=false --ip6tables=false $flags"
}`;

const waitScript = `
left=1200
until [ -S "/run/$1/docker.sock" ]; do
  left=$((left - 1))
  if [ "$left" -eq 0 ] || ! systemctl is-active --quiet "$1"; then
    journalctl _SYSTEMD_UNIT="$1.service" -n 3 --no-pager -q -o cat
    exit 1
  fi
  sleep 0.05
done`;

/** The bridge carries nothing, but with `--bridge none` dockerd deletes docker0, which belongs to the machine's own engine. */
const secondScript = `${launch}
name=${second} run=/run/${second}
mkdir -p -m 700 "$1/$name" "$1/$name/data" "$run" && ln -sfn "$1/$name/data" "$run/data" || exit 1
[ -e /sys/class/net/$name ] || ip link add $name type bridge || exit 1
ip address replace 169.254.191.1/30 dev $name || exit 1
systemctl is-active --quiet $name || launch "" "--bridge $name"`;

const stopScript = `systemctl stop ${second} 2>/dev/null
ip link del ${second} 2>/dev/null
rm -rf "$1/${second}" /run/${second}`;

/** Only Raft's files, which are encrypted, are on the disk. Their key is in memory, so what a power cut leaves is of no use. */
const throwawayScript = `${findRoot}${launch}
name=$1 run=/run/$1
cd "$root" || exit 1
for left in ${throwaway}-*; do [ -d "/run/$left" ] || rm -rf "$left"; done
free=$(df -Pm . | { read -r _; read -r _ _ _ free _; echo "$free"; })
if [ "$free" -lt ${leastMiB} ]; then echo "it needs ${leastMiB} MiB of its disk, and $free are free"; exit 1; fi
mkdir -m 700 "$run" "$name" && mkdir -p "$run/data/swarm" && ln -s "$root/$name" "$run/data/swarm/raft" &&
  launch --net "--bridge none" -p WorkingDirectory="$root" -p KillSignal=SIGKILL -p OOMScoreAdjust=1000 \\
    -p RuntimeMaxSec=${longestLife} -p "ExecStopPost=/bin/rm -rf $name $run" ||
  { rm -rf "$name" "$run"; exit 1; }`;

/**
 * Starts a second engine on a machine, for work that one manager cannot do alone; it runs no containers. Finds the one that an
 * interrupted command left, which may hold the swarm.
 *
 * @throws BeltError `ssh.command-failed`
 */
export async function startSecondEngine(
  connection: Connection,
  { rootFolder, clock }: { readonly rootFolder: string; readonly clock: Clock },
  signal: AbortSignal,
): Promise<Engine> {
  await mustRunScript(connection, { title: "start a second engine", text: secondScript, args: [rootFolder] }, signal);
  return await engineOf(connection, { name: second, clock }, signal);
}

/** An empty engine that can reach nothing. Disposal removes all of it. */
export interface Throwaway extends AsyncDisposable {
  readonly engine: Engine;
  /** Its data folder on the machine. */
  readonly rootFolder: string;
}

/**
 * Starts an engine without a network and without images. The machine removes it as soon as the connection ends.
 *
 * @throws BeltError `ssh.*`
 */
export async function startThrowaway(connection: Connection, clock: Clock, signal: AbortSignal): Promise<Throwaway> {
  const name = `${throwaway}-${randomHex(4)}`;
  await mustRunScript(connection, { title: "start a throwaway engine", text: throwawayScript, args: [name] }, signal);
  const stdin = new PassThrough();
  const stopAtEnd = ["sh", "-c", 'cat >/dev/null; systemctl stop "$1"', "belt-throwaway", name];
  // Not the caller's signal: an interrupted command waits for this, too.
  const options = { stdin, sudo: true, deadlineMs: longestLife * 1000, signal: new AbortController().signal };
  const stopped = connection.exec(stopAtEnd, options).catch(() => {});
  const stop = async (): Promise<void> => {
    stdin.end();
    await stopped;
  };
  try {
    const engine = await engineOf(connection, { name, clock }, signal);
    const dispose = () => Promise.resolve(engine[Symbol.asyncDispose]()).finally(stop);
    return { engine, rootFolder: `/run/${name}/data`, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function engineOf(
  connection: Connection,
  { name, clock }: { readonly name: string; readonly clock: Clock },
  signal: AbortSignal,
): Promise<Engine> {
  const script = { title: "wait for a second engine", text: waitScript, args: [name], deadlineMs: 120_000 };
  await mustRunScript(connection, script, signal);
  const dial = (inner: AbortSignal) => connection.openSocket(`/run/${name}/docker.sock`, inner);
  return openEngine({ name: `the second engine of ${connection.name}`, dial, clock });
}

/** Whether an interrupted command left a second engine. */
export async function hasSecondEngine(
  connection: Connection,
  rootFolder: string,
  signal: AbortSignal,
): Promise<boolean> {
  const text = `if [ -d "$1/${second}" ]; then say found yes; fi`;
  const found = await mustRunScript(
    connection,
    { title: "look for a second engine", readOnly: true, text, args: [rootFolder] },
    signal,
  );
  return found.has("found");
}

/** Stops the second engine and removes all of it. */
export async function removeSecondEngine(
  connection: Connection,
  rootFolder: string,
  signal: AbortSignal,
): Promise<void> {
  await mustRunScript(connection, { title: "remove the second engine", text: stopScript, args: [rootFolder] }, signal);
}
