import path from "node:path";
import { resolveSetting, setInClusterFile } from "../../config/edit/edit.ts";
import {
  addMachines,
  type GroupNames,
  removeMachines,
  setGroupMachines,
  setSize,
  setWatchers,
} from "../../config/edit/machines.ts";
import { readTemplate } from "../../config/templates.ts";
import { type ClusterSpec, ungroupedMachines } from "../../config/types.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { sameWithSecrets } from "../../util/secret.ts";
import { type ClusterContext, emit } from "../context.ts";
import { fullSchema, parseText, readSpecText } from "../load-spec.ts";
import { managersOf, riskOfChange } from "../plan/manager-risks.ts";
import { paramsOf } from "../variables.ts";

/** The first line of a file that was created from a template when the cluster was first changed. */
export const templateHeader = "# Made from the built-in template";

/** A template as a cluster's own file, without its description: that is not true for long. */
export function copyOfTemplate(name: string, text: string): string {
  const { description } = readTemplate(name);
  return `${templateHeader} ${name}.\n${text.replace(`# ${description}\n#\n`, "")}`;
}

/** What to change in the cluster file. */
export type FileEdit =
  /** Adds machines that are in no group yet, to a group outside the swarm. */
  | {
      readonly kind: "add";
      readonly names: readonly string[];
      readonly size: string | undefined;
      readonly bare: boolean;
    }
  | { readonly kind: "remove"; readonly names: readonly string[] }
  | { readonly kind: "size"; readonly names: readonly string[]; readonly size: string }
  /** The new machines of groups. */
  | { readonly kind: "groups"; readonly groups: GroupNames }
  /** The addresses of installed watchers, by their machines' names; `undefined` removes one. */
  | { readonly kind: "watchers"; readonly watchers: Readonly<Record<string, string | undefined>> }
  /** Keys by their path (`protect`, `engine.version`), or single words as options of the provider (`region`). */
  | { readonly kind: "set"; readonly settings: readonly Setting[] };

/** One `key=value` of a command line. */
export interface Setting {
  readonly key: string;
  readonly value: string;
}

/** A file before and after it was changed. */
export interface FileChange {
  readonly path: string;
  /** Empty for a file that does not exist yet. */
  readonly before: string;
  /** What such a file is a copy of: a template, or the configuration of an earlier belt, converted. */
  readonly copied?: string;
  readonly after: string;
}

/** An edited cluster file that is valid but not written yet. */
export interface EditedFile {
  readonly change: FileChange;
  readonly spec: ClusterSpec;
}

/** The cluster file as it was read, and where it is kept. */
type FileReading = Pick<ClusterContext, "deps" | "folder" | "given" | "source" | "spec" | "stale">;

/**
 * Prepares a change to the cluster file that keeps comments and order. A cluster from a built-in template gets its own file.
 *
 * @throws BeltError `usage.invalid` if the file cannot be edited, or would not be valid afterwards; `usage.renamed` if it would
 *   name another cluster.
 */
export async function editFile(context: FileReading, edit: FileEdit): Promise<EditedFile> {
  if (context.stale) throw context.stale;
  const { source, deps, folder, spec } = context;
  const file = source.kind === "file" ? source.path : folder.ownFile;
  const { text, file: name } = await readSpecText(source, deps);
  const isNew = source.kind === "template" || (await deps.store.specs.read(file)) === undefined;
  const written = source.kind === "template" ? copyOfTemplate(source.name, text) : text;
  const after = await apply(edit, written, context);
  if (after === written) return { change: { path: file, before: isNew ? "" : text, after: isNew ? "" : text }, spec };
  const label = source.kind === "file" ? name : path.relative(deps.cwd, file);
  const read = paramsOf(context.given, deps.env);
  const edited = { file: label, text: after, folder: path.dirname(file), isOurs: true };
  const changed = await parseText(edited, read.sets, { ...deps, env: read.env });
  // Another address of a watcher shows only in a firewall.
  if (read.sets.length > 0 && edit.kind !== "watchers" && sameWithSecrets(changed, spec)) throw overridden(read.sets);
  if (changed.name !== spec.name)
    throw new BeltError("usage.renamed", `a cluster cannot be renamed: ${spec.name} to ${changed.name}`, {
      hint: "To create a cluster with another name, use a separate file: belt up FILE",
    });
  for (const message of riskOfChange(managersOf(spec), changed)) emit(context, { event: "note", message });
  const change = isNew ? { path: file, before: "", copied: written, after } : { path: file, before: text, after };
  return { change, spec: changed };
}

/** An edit that changes nothing, since the cluster was brought up with another value for the same key. */
function overridden(sets: readonly string[]): BeltError {
  const [first = ""] = sets;
  return new BeltError(
    "usage.invalid",
    `the change would have no effect: the cluster was brought up with --set ${sets.join(" --set ")}`,
    {
      reason: "conflict",
      hint: `Remove that value first: belt up --unset ${quoteArgument(first.split("=", 1)[0] ?? first)}`,
    },
  );
}

/**
 * Writes the file, under the cluster's lock.
 *
 * @throws BeltError `usage.invalid` if it has changed since it was read.
 */
export async function writeEdited(context: Pick<ClusterContext, "deps">, { change }: EditedFile): Promise<void> {
  const { path: file, before, after } = change;
  const { specs } = context.deps.store;
  if (before === after) return;
  if (((await specs.read(file)) ?? "") !== before)
    throw new BeltError("usage.invalid", `${file} was changed by something else while this command was running`, {
      reason: "conflict",
      hint: "Run the same command again.",
    });
  await specs.write(file, after);
  emit(context, { event: "file-changed", path: file });
}

/** The edit that takes this one back. A file that was made for it stays, as a copy of what it was made from. */
export function invert({ change }: EditedFile, { spec }: Pick<ClusterContext, "spec">): EditedFile {
  const { path, before, copied = before, after } = change;
  return { change: { path, before: after, after: copied }, spec };
}

/** The context after the file has been written. */
export function withEdited(context: ClusterContext, { change, spec }: EditedFile): ClusterContext {
  const isWritten = change.before !== change.after || context.source.kind === "file";
  return isWritten ? { ...context, spec, source: { kind: "file", path: change.path } } : context;
}

/** The machines of each group of a cluster file, in their order. */
export function groupNames({ machines }: ClusterSpec): Map<string, readonly string[]> {
  const groups = Map.groupBy(machines, ({ group }) => group);
  return new Map([...groups].map(([group, some]) => [group, some.map(({ name }) => name)]));
}

async function apply(
  edit: FileEdit,
  text: string,
  { spec, deps }: Pick<ClusterContext, "deps" | "spec">,
): Promise<string> {
  const groups = groupNames(spec);
  const withoutWatchers = (goes: (name: string) => boolean): string =>
    setWatchers(text, Object.fromEntries((spec.watch?.machines ?? []).filter(goes).map((name) => [name, undefined])));
  switch (edit.kind) {
    case "add": {
      const fresh = edit.names.filter((name) => !spec.machines.some((machine) => machine.name === name));
      return fresh.length === 0
        ? text
        : addMachines(text, groups, { ...ungroupedMachines(edit.bare), names: fresh, size: edit.size });
    }
    case "remove":
      return removeMachines(
        withoutWatchers((name) => edit.names.includes(name)),
        groups,
        edit.names,
      );
    case "size":
      return setSize(text, groups, edit.names, edit.size);
    case "groups": {
      const staying = [...new Map([...groups, ...edit.groups]).values()].flat();
      const rest = withoutWatchers((name) => !staying.includes(name));
      return [...edit.groups].reduce((current, [group, names]) => setGroupMachines(current, group, names), rest);
    }
    case "watchers":
      return setWatchers(text, edit.watchers);
    case "set":
      return await withSettings(text, edit.settings, { provider: spec.provider, providers: deps.providers });
  }
}

/**
 * The text of a cluster file with these keys set, which are as {@link FileEdit} has them.
 *
 * @throws BeltError `usage.invalid` for an unknown key.
 */
export async function withSettings(
  text: string,
  settings: readonly Setting[],
  { provider, providers }: { readonly provider: string } & Pick<Dependencies, "providers">,
): Promise<string> {
  const schema = await fullSchema(providers, [provider]);
  const keys = settings.map(({ key, value }) => resolveSetting(schema, provider, { key, word: value }));
  return setInClusterFile(text, keys);
}
