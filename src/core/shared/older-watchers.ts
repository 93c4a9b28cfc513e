import { keysIn } from "../../config/read/parse-spec.ts";
import { isNodeSpec } from "../../config/types.ts";
import { journalVersion } from "../../state/journal/records.ts";
import type { Engine, ManagerApi } from "../../swarm/engine.ts";
import { digest } from "../../util/digest.ts";
import { isBeltError } from "../../util/errors.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import { installedAs } from "../hosts/watcher-files.ts";
import { readSpecText } from "../load-spec.ts";
import { abilityOf, livingWatchers, readRecord, type SharedRecord } from "./record.ts";
import { installAdvice, readRevision, type Sharing } from "./revision.ts";

/** The keys that the cluster file has gained since there are watchers. Append a list for new ones: a watcher says how many lists it knows. */
export const addedKeys: readonly (readonly string[])[] = [
  [
    "backup.volumes",
    "balancer",
    "dns",
    "docker",
    "groups.*.disks",
    "hooks",
    "openstack",
    "watch.notify.heartbeat",
    "watch.prune",
  ],
  ["backup.volumes.verifyEvery", "pinToData"],
  ["watch.onActiveManagers"],
];

/** What a watcher of this program can read. The version number would not tell: builds between two releases share one. */
export const ownAbility = { keys: addedKeys.length, journal: journalVersion } as const;

/** Whether a watcher knows machines outside the swarm. An older one erases their attempts and alerts, and refuses `heal` for them. */
export function healsOutside(record: SharedRecord, id: string): boolean {
  return abilityOf(record, id).keys >= 3;
}

/** The id of a watcher that runs in this folder. */
export function watcherIdOf({ deps, folder }: Pick<Sharing, "deps" | "folder">): string {
  return digest([deps.hostname, folder.path]);
}

/**
 * The watchers that cannot heal, by their ids.
 *
 * @param when `after-up` judges by the file here and a migrated journal, `now` by what is stored.
 */
export async function stalledWatchers(
  context: Sharing,
  { manager, record }: { readonly manager: Pick<Engine, "configs">; readonly record: SharedRecord },
  when: "now" | "after-up",
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Finding>> {
  const stalls = new Map<string, Finding>();
  const isMigrated = when === "after-up" || !context.journal.isOldFormat;
  const keysOfFile = async (keys: readonly string[]): Promise<readonly string[]> => {
    if (keys.length === 0) return [];
    // An operator without the cluster's key has only the file here to go by.
    const applied =
      when === "now" && record.revision
        ? await readRevision(context, manager, record.revision.digest, signal).catch(() => void signal.throwIfAborted())
        : undefined;
    const { text } = applied ?? (await readSpecText(context.source, context.deps));
    return keysIn({ file: "", text, env: {}, sets: (applied ?? context).given.sets }, keys);
  };
  const ofOutside = new Set(
    context.spec.machines.flatMap((one) => (isNodeSpec(one) ? [] : `groups.${one.group}.heal`)),
  );
  for (const [id, { who }] of Object.entries(record.watchers)) {
    const { keys, journal, failure } = abilityOf(record, id);
    const unknown = await keysOfFile([...addedKeys.slice(keys).flat(), ...(healsOutside(record, id) ? [] : ofOutside)]);
    const unreadable = [
      unknown.length > 0 && `${unknown.join(", ")} in the cluster file`,
      isMigrated &&
        journal < journalVersion &&
        id === watcherIdOf(context) &&
        "the new format of this folder's journal",
    ].filter(Boolean);
    const why =
      unreadable.length > 0
        ? `it is an older belt, which cannot read ${unreadable.join(", or ")}`
        : when === "now" && failure;
    if (!why) continue;
    const machine = context.spec.watch?.machines?.find((name) => installedAs(name) === who);
    const what = `the watcher run by ${who} ${when === "now" ? "has stopped healing" : "will heal nothing after belt up"}: ${why}`;
    const restart = `${what}. It needs a restart in its folder, with ${unreadable.length > 0 ? "this version of belt" : "that corrected"}`;
    const install = async (name: string) =>
      when === "now" ? await installAdvice(context, manager, [name], signal) : belt("watch install", name);
    const [message, fix] = machine === undefined ? [restart, belt("watch")] : [what, await install(machine)];
    stalls.set(id, warning("watcher.stalled", "watcher", message, fix));
  }
  return stalls;
}

/** Warns of each living watcher that `up` would leave behind. */
export async function outdatedWatchers(
  context: Sharing,
  manager: ManagerApi,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const record = await readRecord(manager, signal).catch((error: unknown): undefined => {
    if (!isBeltError(error, "state.newer")) throw error;
  });
  const stalls = record && (await stalledWatchers(context, { manager, record }, "after-up", signal));
  if (!record || !stalls?.size) return [];
  const { nowMs = context.deps.clock.now() } = await manager.info(signal);
  return livingWatchers(record, nowMs).flatMap((id) => stalls.get(id) ?? []);
}

/** Whether a watcher of 0.3.0 runs. It takes a backup's pause without the lock for abandoned, and its retention knows no collapse. */
export async function hasOlderBackupWatcher(
  { deps }: Pick<Sharing, "deps">,
  manager: ManagerApi,
  signal: AbortSignal,
): Promise<boolean> {
  const record = await readRecord(manager, signal).catch((error: unknown): undefined => {
    if (!isBeltError(error, "state.newer", "state.damaged")) throw error; // it acts on neither
  });
  const isOlder = (id: string): boolean => record !== undefined && abilityOf(record, id).keys === 1;
  if (!record || !Object.keys(record.watchers).some(isOlder)) return false;
  const { nowMs = deps.clock.now() } = await manager.info(signal);
  return livingWatchers(record, nowMs).some(isOlder);
}
