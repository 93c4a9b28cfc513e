/**
 * Keeps an older cluster file from undoing a colleague's change. The swarm has each applied setting with its earlier values, and a
 * folder knows up to when it has seen the changes. To go back on a change that it has seen is an edit like any other.
 */
import { z } from "zod";
import type { SwarmObject } from "../../swarm/engine.ts";
import { BeltError } from "../../util/errors.ts";
import { type Finding, warning } from "../../util/finding.ts";
import { readTextIfThere, writeFileAtomic } from "../../util/fs/files.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { parseJson } from "../../util/text/json.ts";
import { appliedKeys, isCheckout } from "../applied-keys.ts";
import type { ClusterContext } from "../context.ts";
import { upCommand } from "../run/outcome.ts";
import { effectOf, type Settings, settingsOf, showsInEffect } from "./file-settings.ts";

const label = "belt.file";

/** How many changed settings are remembered, and how many earlier values of each. */
const most = { changes: 100, values: 6 };

const schema = z.looseObject({
  settings: z.record(z.string(), z.string()),
  /** The last change of each setting, oldest first. An empty digest stands for a setting that was absent. */
  changes: z.array(z.object({ key: z.string(), was: z.array(z.string()), by: z.string(), at: z.iso.datetime() })),
  /** Up to when pipelines have seen the changes: they keep no folder. */
  checkedOut: z.string().default(""),
  /** The values that the file was last applied with, as arguments of `--set`. */
  sets: z.array(z.string()).default([]),
  /** What the file meant at its last change, if it was applied as a whole. */
  effect: z.string().optional(),
});

type AppliedFile = Readonly<z.infer<typeof schema>>;
type Change = AppliedFile["changes"][number] & { readonly isRemoval?: boolean };
type Labels = SwarmObject["labels"];
type Folder = Pick<ClusterContext, "deps" | "folder" | "given" | "journal" | "source" | "spec" | "stale">;

function recordIn(labels: Labels): AppliedFile | undefined {
  return schema.safeParse(parseJson(labels[label] ?? "")).data;
}

/** Whether the file that was applied last has `watch`. */
export function wasWatched(labels: Labels): boolean {
  return recordIn(labels)?.settings["watch"] !== undefined;
}

/** A cluster file beside the applied one. */
export interface Standing {
  /** The changes of others that it would undo. */
  readonly lacking: readonly Change[];
  /** Those of earlier runs that a pipeline's checkout undoes. A reverted commit looks the same as an old one. */
  readonly reverted: readonly Change[];
  /** The applied values of `--set` that this folder does not have. */
  readonly sets: readonly string[];
  /** The time of the last change, if this folder has not seen it. */
  readonly news?: string | undefined;
}

/** Compares the cluster's file with the applied one. An `edited` text may make up for what it lacks. Changes nothing. */
export async function standingOf(context: Folder, labels: Labels, edited?: string): Promise<Standing> {
  const record = recordIn(labels);
  const seen = z.iso.datetime().safeParse(await readTextIfThere(context.folder.seenChanges)).data ?? "";
  const unseen = record?.changes.filter(({ at }) => at > seen) ?? [];
  if (!record || unseen.length === 0) return { lacking: [], reverted: [], sets: [] };
  const own: Settings = context.stale ? new Map() : await settingsOf(context);
  const versions = edited && !context.stale ? [own, await settingsOf(context, edited)] : [own];
  const meansTheSame = record.effect === effectOf(context);
  const undone = unseen
    .filter(({ key, was }) => versions.every((one) => was.includes(one.get(key) ?? "")))
    .filter(({ key }) => !(meansTheSame && showsInEffect(key)))
    .map((change) => ({ ...change, isRemoval: !Object.hasOwn(record.settings, change.key) }));
  const checkedOut = isCheckout(context, await appliedKeys(context)) ? record.checkedOut : "";
  return {
    lacking: undone.filter(({ at }) => at > checkedOut),
    reverted: undone.filter(({ at }) => at <= checkedOut),
    sets: record.sets.filter((set) => !setsOf(context).includes(set)),
    news: unseen.at(-1)?.at,
  };
}

function setsOf({ given }: Folder): readonly string[] {
  const variables = Object.entries(given.env).flatMap(([name, value]) => (value === null ? [] : `${name}=${value}`));
  return [...given.sets, ...variables];
}

/** Such as "the change of engine.mtu that anna on laptop applied at …". */
export function describeChanges(changes: readonly Change[]): string {
  const each = [...Map.groupBy(changes, ({ by }) => by)].map(([by, some]) => {
    const all = [...new Set(some.map(({ key }) => key.replace(/#.*/, "")))];
    const keys = all.filter((key) => !all.some((parent) => key.startsWith(`${parent}.`)));
    return `the change of ${keys.join(", ")} that ${by} applied at ${some.at(-1)?.at.slice(0, 16).replace("T", " ")} UTC`;
  });
  return each.join(", and ");
}

/** The refusal of a command that acts on these keys, or on all, if the file lacks a change of one. */
export function refusalOf(
  context: Folder,
  { lacking, sets }: Standing,
  keys?: readonly string[],
): BeltError | undefined {
  const isBelow = (key: string, parent: string): boolean =>
    parent.split(".").every((part, index) => part === "*" || part === key.split(/[.#]/)[index]);
  // Only a command that applies the whole file would bring a removed host or group back.
  const isGone = ({ key, isRemoval }: Change): boolean =>
    isRemoval === true && ["groups.*.hosts", "groups.*.provider"].some((parent) => isBelow(key, parent));
  const concerned = lacking.filter((one) => keys?.some((parent) => isBelow(one.key, parent) && !isGone(one)) ?? true);
  if (concerned.length === 0) return undefined;
  const up = upCommand(context);
  const values =
    sets.length > 0 ? `, and use its values: ${up} ${quoteCommand(sets.flatMap((set) => ["--set", set]))}` : "";
  return new BeltError("guard.changed", `this cluster file lacks ${describeChanges(concerned)}; nothing was done`, {
    hint: `Get the current file from your repository or from them${values}. To undo their change: ${up} --allow-revert`,
  });
}

/** What a plan says of the changes that it undoes without a refusal. */
export function revertWarnings(changes: readonly Change[]): readonly Finding[] {
  if (changes.length === 0) return [];
  return [warning("file.reverts", "cluster file", `this version undoes ${describeChanges(changes)}`)];
}

/** Notes that this folder's file has had all changes up to a time. */
export async function markSeen({ folder }: Folder, at: string | undefined): Promise<void> {
  if (at !== undefined && !isReadOnly() && at !== (await readTextIfThere(folder.seenChanges)))
    await writeFileAtomic(folder.seenChanges, at, 0o600);
}

/** What a command has applied. */
export interface Applied {
  readonly settings: Settings;
  readonly effect: string | undefined;
  /** The settings before its edit of the file, if it has applied only that edit. */
  readonly before: Settings | undefined;
  readonly isPipeline: boolean;
}

/** The label with what a command has applied, and the time of its last change. */
export function withApplied(
  context: Folder,
  labels: Labels,
  { settings, effect, before, isPipeline }: Applied,
): { readonly labels: Labels; readonly at: string | undefined } {
  const record = recordIn(labels) ?? schema.parse({ settings: Object.fromEntries(before ?? settings), changes: [] });
  const { clock, username, hostname } = context.deps;
  // Later than the last change, whatever this host's clock says.
  const at = new Date(Math.max(clock.now(), Date.parse(record.changes.at(-1)?.at ?? "") + 1 || 0)).toISOString();
  const applied = new Map(Object.entries(record.settings));
  const changed = new Map(record.changes.map((change) => [change.key, change]));
  for (const key of new Set([...applied.keys(), ...settings.keys()])) {
    const [old = "", now = ""] = [applied.get(key), settings.get(key)];
    if (old === now || (before && before.get(key) === settings.get(key))) continue;
    const was = [...(changed.get(key)?.was ?? []), old].filter((one) => one !== now);
    if (was.length > most.values) was.splice(1, 1); // the oldest copies have the first
    changed.delete(key);
    changed.set(key, { key, was, by: `${username} on ${hostname}`, at });
    if (now === "") applied.delete(key);
    else applied.set(key, now);
  }
  const changes = [...changed.values()].slice(-most.changes);
  const last = changes.at(-1)?.at;
  const next = {
    ...record,
    settings: Object.fromEntries(applied),
    changes,
    ...(isPipeline && !before && { checkedOut: last ?? "" }),
    ...(last === at && (before ? { effect: undefined } : { sets: setsOf(context), effect })),
  };
  return { labels: { [label]: JSON.stringify(next) }, at: last };
}
