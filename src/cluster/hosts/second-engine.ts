import type { Connection } from "../../ssh/connection.ts";
import type { Engine } from "../../swarm/engine.ts";
import { openEngine } from "../../swarm/engine-client.ts";
import type { Clock } from "../../util/clock.ts";
import { mustRunScript } from "./steps/script.ts";

/** Its service, its bridge, and its folder below the first engine's and below /run. */
const name = "beltkit-second";
const socket = `/run/${name}/docker.sock`;

/** The bridge carries nothing, but with `--bridge none` dockerd deletes docker0, which belongs to the machine's own engine. */
const startScript = `
data=$1/${name} run=/run/${name}
mkdir -p -m 700 "$data" "$run" && printf '{}' >"$data/daemon.json" || exit 1
[ -e /sys/class/net/${name} ] || ip link add ${name} type bridge || exit 1
ip address replace 169.254.191.1/30 dev ${name} || exit 1
systemctl is-active --quiet ${name} || systemd-run --quiet --collect --unit=${name} dockerd \\
  --config-file "$data/daemon.json" --data-root "$data/data" --exec-root "$run/exec" --pidfile "$run/pid" \\
  --host unix://${socket} --containerd-namespace ${name} --containerd-plugins-namespace ${name}-plugins \\
  --bridge ${name} --ip-forward=false --iptables=false --ip6tables=false || exit 1
left=600
until [ -S ${socket} ]; do
  left=$((left - 1))
  if [ "$left" -eq 0 ] || ! systemctl is-active --quiet ${name}; then
    journalctl -u ${name} -n 3 --no-pager -q -o cat
    exit 1
  fi
  sleep 0.1
done`;

const stopScript = `systemctl stop ${name} 2>/dev/null
ip link del ${name} 2>/dev/null
rm -rf "$1/${name}" /run/${name}`;

/**
 * Starts a second engine on a machine, for work that one manager cannot do alone; it runs no containers. Finds the one that an
 * interrupted command left.
 *
 * @throws BeltError `ssh.command-failed`
 */
export async function startSecondEngine(
  connection: Connection,
  { rootFolder, clock }: { readonly rootFolder: string; readonly clock: Clock },
  signal: AbortSignal,
): Promise<Engine> {
  const script = { title: "start a second engine", text: startScript, args: [rootFolder], deadlineMs: 90_000 };
  await mustRunScript(connection, script, signal);
  const dial = (inner: AbortSignal) => connection.openSocket(socket, inner);
  return openEngine({ name: `the second engine of ${connection.name}`, dial, clock });
}

/** Whether an interrupted command left a second engine. */
export async function hasSecondEngine(
  connection: Connection,
  rootFolder: string,
  signal: AbortSignal,
): Promise<boolean> {
  const text = `if [ -d "$1/${name}" ]; then say found yes; fi`;
  const found = await mustRunScript(
    connection,
    { title: "look for a second engine", text, args: [rootFolder] },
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
