import { certificateLines, type Expiry, expiriesIn } from "../../core/hosts/certificate-expiry.ts";
import { type Disk, diskLines, diskSeconds, disksIn } from "../../core/hosts/disks.ts";
import { containerdLines } from "../../core/hosts/engine/containerd.ts";
import { cannotValidate, type LastLog, lastLog, logFunctions } from "../../core/hosts/engine/engine-log.ts";
import { type HostPorts, portLines, portsIn } from "../../core/hosts/inspect/port-holders.ts";
import { needsRebootIn, rebootLines } from "../../core/hosts/packages/reboot.ts";
import { withExec } from "../../core/hosts/read-ahead.ts";
import {
  decodedField,
  type Fields,
  field,
  mustRunScript,
  type Script,
  secondsFor,
} from "../../core/hosts/steps/script.ts";
import { engineUnits } from "../../providers/hosts.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { Clock } from "../../util/async/clock.ts";

/** What one machine says of itself. */
export interface MachineReading {
  readonly name: string;
  readonly disks: readonly Disk[];
  readonly needsReboot: boolean;
  readonly expiries: readonly Expiry[];
  /** How far its clock is ahead of this computer's, at least and at most, in milliseconds; NaN if unknown. */
  readonly clock: { readonly leastMs: number; readonly mostMs: number };
  /** `no-client` if there is no docker command to ask with; `late` if it did not answer, but the whole machine is slow. */
  readonly engine: "answers" | "starting" | "stopped" | "silent" | "late" | "no-client";
  /** How long its engine was given to answer. */
  readonly engineSeconds: number;
  readonly unit: EngineUnit;
  /** Its engine's data folder. */
  readonly root: string;
  /** The JSON files in that folder that are cut off or overwritten, if the engine does not run. */
  readonly cutFiles: readonly string[];
  /** The last error about the swarm that the running engine has logged in the past minutes. */
  readonly complaint: string;
  /** Whether its engine started less than a minute ago. */
  readonly hasJustStarted: boolean;
  /** The TCP ports on which something listens. */
  readonly listening: readonly number[];
  /** The address that its engine has for overlay traffic, if that was set. */
  readonly dataPathAddress: string;
  /** The address that its engine has for the swarm; empty if it is in none. */
  readonly swarmAddress: string;
  /** The address on which it listens for the swarm, if none of its interfaces has it. */
  readonly lostAddress: string;
  readonly ports: HostPorts | undefined;
}

/** What systemd and the kernel know of an engine. */
interface EngineUnit {
  readonly isInstalled: boolean;
  readonly isEnabled: boolean;
  readonly masked: readonly string[];
  /** Its last words, if it has failed, or is being started again. */
  readonly lastLog: LastLog | undefined;
  /** Why it does not accept its configuration. */
  readonly refusal: string;
  readonly isPaused: boolean;
  readonly damaged: LastLog["damaged"];
  /** What is wrong with containerd, and its last words if it has failed. */
  readonly containerd: "off" | "paused" | "silent" | undefined;
  readonly containerdLog: LastLog | undefined;
}

const title = "examine the machine";

type Span = MachineReading["clock"];

/** By how much clocks may differ, and so how exactly they must be read, in milliseconds. */
export const clockToleranceMs = 5000;

/** A machine that takes this long for the rest of the script is slow, in milliseconds: a few tenths of a second are usual. */
const slowMs = 5000;

/** The engine is asked only while its service runs: a question would start it through its socket. */
const script = (connection: Connection, engineSeconds: number): string => `
say first "$(date +%s.%N)"
${diskLines(diskSeconds(connection))}
${certificateLines}
${rebootLines}
${logFunctions}
${containerdLines(engineSeconds)}
say root "$root"
[ "$containerd" != off ] || [ "$(systemctl show --value -p ActiveState containerd)" = inactive ] || say containerdLog "$(last_words containerd | base64 -w0)"
unit=$(systemctl show -p LoadState,ActiveState,SubState,UnitFileState,Result,ExecMainCode,ExecMainStatus,MainPID,ExecStart docker.service)
has() { echo "$unit" | grep -qx "$1"; }
pid=$(echo "$unit" | sed -n 's/^MainPID=//p')
if has SubState=start && has Result=success && [ "$(systemctl show --value -p NRestarts docker.service)" = 0 ]; then say engine starting
elif ! has ActiveState=active; then say engine stopped
elif [ -n "$containerd" ]; then :
elif ! command -v docker >/dev/null; then say engine no-client
elif timeout ${engineSeconds} docker -H unix:///var/run/docker.sock version >/dev/null 2>&1; then say engine answers
elif grep -qs '^State:[[:space:]]*[Tt]' "/proc/$pid/status"; then say paused yes; fi
if has ActiveState=active; then
  ! has UnitFileState=disabled || say disabled yes
  say complaint "$(run_log docker -S -5min -n 200 | grep level=error | grep -iE 'module=|cluster|swarm|memberlist|gossip|agent' | grep -vE 'Handler for|task\\.id=|resolver|error creating cluster object' | tail -n 1)"
  say swarmLog "$(run_log docker -n 2000 | grep 'msg="cluster exited with error' | tail -n 1)"
else
  command -v dockerd >/dev/null || say uninstalled yes
  has UnitFileState=enabled || say disabled yes
  if ! has Result=success || has ActiveState=activating || systemctl -q is-failed docker.socket || { has ExecMainCode=1 && ! has ExecMainStatus=0; }; then
    say log "$(last_words docker | base64 -w0)"
  fi
  for file in "$root"/swarm/*state.json "$root"/image/*/repositories.json; do
    [ ! -f "$file" ] || grep -Eqx '[[{].*[]}]|null' "$file" || say cut "\${file#"$root"/}"
  done
  said=$(timeout ${engineSeconds} dockerd --validate 2>&1) || case $?:$said in ${cannotValidate}) ;; 1:*) say refusal "$(echo "$said" | tail -n 1)" ;; esac
fi
has ActiveState=active && [ -z "$containerd" ] || for one in ${engineUnits.join(" ")}; do
  case $(systemctl is-enabled $one 2>/dev/null) in masked*) say masked $one ;; esac
done
hostOf() { sed -n 's/.*"'$1'":"\\[\\?\\([^]"]*\\)\\]\\?:[0-9]*".*/\\1/p' "$root/swarm/docker-state.json" 2>/dev/null; }
say swarmAddress "$(hostOf AdvertiseAddr)"
address=$(hostOf ListenAddr)
case $address in '' | 0.0.0.0 | ::) ;; *) [ -n "$(ip -o address show to "$address" 2>&1)" ] || say lostAddress "$address" ;; esac
${portLines}
say started "$(find /var/run/docker.pid -mmin -1 2>/dev/null)"
say listening "$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { sub(/.*:/, "", $2); printf "%s ", $2 }')"
say dataPathAddress "$(sed -n 's/.*"DataPathAddr":"\\([^"]*\\)".*/\\1/p' "$root/swarm/docker-state.json" 2>/dev/null)"
say last "$(date +%s.%N)"`;

/** Reads a machine in one round trip, and changes nothing. @throws BeltError `ssh.*` */
export async function readMachine(connection: Connection, clock: Clock, signal: AbortSignal): Promise<MachineReading> {
  const { name } = connection;
  const engineSeconds = secondsFor(5, connection);
  const text = script(connection, engineSeconds);
  const reading = {
    title,
    text,
    deadlineMs: 4000 * engineSeconds,
  };
  const { fields, span, tookMs } = await timed(connection, reading, clock, signal);
  const isSlow = tookMs - engineSeconds * 1000 > slowMs;
  const engine = (["answers", "starting", "stopped", "no-client"] as const).find(
    (one) => one === field(fields, "engine"),
  );
  return {
    name,
    disks: disksIn(fields),
    needsReboot: needsRebootIn(fields),
    expiries: expiriesIn(name, fields),
    clock: await narrowed(span, connection, clock, signal),
    engine: engine ?? (isSlow && !fields.has("paused") ? "late" : "silent"),
    engineSeconds,
    unit: unitIn(fields),
    root: field(fields, "root"),
    cutFiles: fields.get("cut") ?? [],
    complaint: field(fields, "complaint") && lastLog(field(fields, "complaint")).text,
    hasJustStarted: field(fields, "started") !== "",
    listening: (field(fields, "listening").match(/\w+/g) ?? []).map((hex) => Number.parseInt(hex, 16)),
    dataPathAddress: field(fields, "dataPathAddress"),
    swarmAddress: field(fields, "swarmAddress"),
    lostAddress: field(fields, "lostAddress"),
    ports: portsIn(fields),
  };
}

function unitIn(fields: Fields): EngineUnit {
  const [log, containerdLog] = ["log", "containerdLog"].map((key) => {
    const text = decodedField(fields, key);
    return text ? lastLog(text) : undefined;
  });
  return {
    isInstalled: !fields.has("uninstalled"),
    isEnabled: !fields.has("disabled"),
    masked: fields.get("masked") ?? [],
    lastLog: log,
    refusal: field(fields, "refusal"),
    isPaused: fields.has("paused"),
    damaged: (log ?? lastLog(field(fields, "swarmLog"))).damaged,
    containerd: (["off", "paused", "silent"] as const).find((one) => one === field(fields, "containerd")),
    containerdLog,
  };
}

/** Runs a script that reports the machine's time as `first` and `last`. Both lie between two readings of our own clock. */
async function timed(connection: Connection, script: Script, clock: Clock, signal: AbortSignal, began?: () => number) {
  const sentMs = clock.now();
  const fields = await mustRunScript(connection, script, signal);
  const timeMs = (key: string): number => Number.parseFloat(field(fields, key)) * 1000;
  const span = { leastMs: timeMs("last") - clock.now(), mostMs: timeMs("first") - (began?.() ?? sentMs) };
  return { fields, span, tookMs: timeMs("last") - timeMs("first") };
}

/** Reads a clock again, up to three times, while too much time has passed around the reading to judge it. */
async function narrowed(first: Span, connection: Connection, clock: Clock, signal: AbortSignal): Promise<Span> {
  let { leastMs, mostMs } = first;
  let beganMs = clock.now();
  // The time that a slow host takes to start a command does not count.
  const beforeInput = async (): Promise<void> => {
    beganMs = clock.now();
  };
  const started = withExec(connection, (argv, options) => connection.exec(argv, { ...options, beforeInput }));
  const script = { title, text: 'now=$(date +%s.%N); say first "$now"; say last "$now"' };
  for (let tries = 0; tries < 3 && mostMs - leastMs > clockToleranceMs; tries += 1) {
    const { span } = await timed(started, script, clock, signal, () => beganMs);
    [leastMs, mostMs] = [Math.max(leastMs, span.leastMs), Math.min(mostMs, span.mostMs)];
  }
  return { leastMs, mostMs };
}
