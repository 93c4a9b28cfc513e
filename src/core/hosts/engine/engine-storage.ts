import { overSsh } from "../../../swarm/api/dial.ts";
import type { EngineInfo } from "../../../swarm/engine.ts";
import type { ErrorCode } from "../../../util/errors.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { isAtLeast } from "../../plan/engine-versions.ts";
import type { HostFacts } from "../inspect/facts.ts";
import { mustRunScript } from "../steps/script.ts";
import type { InspectContext } from "../steps/step.ts";
import { usualRoot } from "../swarm-state.ts";
import type { DaemonKeys } from "./daemon-json.ts";

/** The settings that decide where an engine looks for its swarm, volumes, containers and images. Empty: the engine chooses. */
type Storage = ReturnType<typeof storageOf>;

function storageOf(keys: DaemonKeys, { engineFlags }: Pick<HostFacts, "engineFlags">) {
  const value = (...names: readonly string[]): string =>
    names.map((name) => String(keys[name] ?? "")).find(Boolean) ??
    engineFlags.findLast(({ name }) => names.includes(name))?.value ??
    "";
  const feature = (name: string): unknown => Reflect.get(Object(keys["features"]), name);
  const options = [keys["storage-opts"]].flat().map(String);
  return {
    "data-root": value("data-root", "graph").replace(/(?<=.)\/+$/, "") || usualRoot,
    "storage-driver": value("storage-driver", "s"),
    "storage-opts": options.filter((one) => /^(zfs\.fsname|dm\.(thinpool|data|metadata)dev)=/.test(one)).join(" "),
    "userns-remap": value("userns-remap"),
    "containerd-snapshotter": String(feature("containerd-migration") || (feature("containerd-snapshotter") ?? "")),
    containerd: value("containerd"),
    "containerd-namespace": value("containerd-namespace") || "moby",
    "containerd-plugin-namespace": value("containerd-plugin-namespace") || "plugins.moby",
  };
}

/** What a running engine reports counts: its files may have been changed since it started. */
function asReported(files: Storage, info: EngineInfo): Storage {
  const { rootFolder, storageDriver, remapsUsers, hasSnapshotter = false, containerdNamespace } = info;
  return {
    ...files,
    "data-root": (remapsUsers ? rootFolder?.replace(/\/\d+\.\d+$/, "") : rootFolder) ?? files["data-root"],
    "storage-driver": storageDriver ?? files["storage-driver"],
    "userns-remap": remapsUsers ? files["userns-remap"] || "on" : "",
    "containerd-snapshotter": String(hasSnapshotter),
    "containerd-namespace": containerdNamespace ?? files["containerd-namespace"],
  };
}

/** Fills in what an engine chooses by itself: it stays with an overlay driver that it finds, and from 29 on with its image store. */
function asChosen(next: Storage, now: Storage, { engineVersion = "", engineActive }: HostFacts): Storage {
  const [driver, snapshotter] = [now["storage-driver"], now["containerd-snapshotter"]];
  // An engine that is down may be so because of its driver.
  const keepsDriver = driver.startsWith("overlay") || !engineActive;
  const keepsStore = snapshotter !== "true" || isAtLeast(engineVersion, "29");
  return {
    ...next,
    "storage-driver": next["storage-driver"] || (keepsDriver ? driver : ""),
    "containerd-snapshotter": next["containerd-snapshotter"] || (keepsStore ? snapshotter : "false"),
  };
}

/**
 * Refuses to start a swarm node's engine with a daemon.json under which it would not find what it has now. A new `data-root` is
 * allowed if it is the same folder by another path, or if the engine is stopped and its state was copied there.
 *
 * @throws BeltError `engine.unfit`
 */
export async function requireSameStorage(
  context: InspectContext,
  { current, merged }: { readonly current: DaemonKeys; readonly merged: DaemonKeys },
  signal: AbortSignal,
): Promise<void> {
  const { facts, machine } = context;
  const [files, desired, unset] = [storageOf(current, facts), storageOf(merged, facts), storageOf({}, facts)];
  const set = (Object.keys(unset) as (keyof Storage)[]).filter(
    (key) => files[key] !== unset[key] || desired[key] !== unset[key],
  );
  if (set.length === 0) return;
  const info = facts.engineActive ? await engineInfo(context, ["engine.unreachable"], signal) : undefined;
  if (!facts.swarmState && (info?.swarm.state ?? "inactive") === "inactive") return;
  const now = info ? asReported(files, info) : files;
  const next = asChosen(desired, now, facts);
  const [from, to] = [now["data-root"], next["data-root"]];
  const isThere = from === to || (await isStateAt(context, from, to, signal));
  const changed = set.filter((key) => (key === "data-root" ? !isThere : now[key] !== next[key]));
  if (changed.length === 0) return;
  const ssh = (...args: readonly string[]) => quoteCommand(["belt", "ssh", machine.name, "--", "sudo", ...args]);
  const way =
    changed.join() === "data-root"
      ? `move its data (the anonymous volumes of its tasks are lost): ${ssh("systemctl", "stop", "docker.socket", "docker.service")}, then ${ssh("cp", "-aT", from, to)}, then belt bootstrap ${machine.name}`
      : `let it rejoin with empty storage (if it is the only manager, add another first): belt swarm leave ${machine.name}, then belt up`;
  throw new BeltError(
    "engine.unfit",
    `changing ${changesText(changed, now, next)} would make the swarm node ${machine.name} lose its Docker state`,
    {
      hint: `Keep the setting as it was in engine.daemon. Or, one node at a time, ${way}`,
    },
  );
}

/** Such as `storage-driver from vfs to unset`, by the files alone; empty if both name the same storage. */
export function storageChanges(current: DaemonKeys, desired: DaemonKeys, facts: HostFacts): string {
  const [now, next] = [storageOf(current, facts), storageOf(desired, facts)];
  const changed = (Object.keys(now) as (keyof Storage)[]).filter((key) => now[key] !== next[key]);
  return changesText(changed, now, next);
}

function changesText(keys: readonly (keyof Storage)[], now: Storage, next: Storage): string {
  return keys.map((key) => `${key} from ${now[key] || "unset"} to ${next[key] || "unset"}`).join(", and ");
}

/** What a host's engine reports; `undefined` if that fails with one of these codes. */
export async function engineInfo(
  { connection, clock }: Pick<InspectContext, "connection" | "clock">,
  unanswered: readonly ErrorCode[],
  signal: AbortSignal,
): Promise<EngineInfo | undefined> {
  const { openEngine } = await import("../../../swarm/api/client.ts");
  await using engine = openEngine({ name: connection.name, dial: overSsh(connection), clock });
  return await engine.info(signal).catch((error: unknown) => {
    signal.throwIfAborted();
    if (!isBeltError(error, ...unanswered)) throw error;
    return undefined;
  });
}

/** A copy counts only if it is equal, and the engine cannot write on: an older one would turn the node back in time. */
const compareScript = `
if [ "$1" -ef "$2" ]; then say same yes
elif ! systemctl -q is-active docker.service && diff -rq "$1/swarm" "$2/swarm" >/dev/null 2>&1; then say same yes
fi`;

async function isStateAt(
  { connection }: InspectContext,
  from: string,
  to: string,
  signal: AbortSignal,
): Promise<boolean> {
  const script = { title: "compare the engine's data folders", text: compareScript, args: [from, to] };
  return (await mustRunScript(connection, script, signal)).has("same");
}
