import path from "node:path";
import { nameIn, parseSpec, type ValidSpec } from "../config/read/parse-spec.ts";
import { argumentsInvalid, specInvalid } from "../config/read/problems.ts";
import { convertBeltConfig } from "../config/read-belt-config.ts";
import { clusterFileJsonSchema, type JsonSchema } from "../config/schema/json-schema.ts";
import { templateText } from "../config/templates.ts";
import type { ClusterSpec } from "../config/types.ts";
import type { Dependencies, ProviderRegistry, SpecSource } from "../state/dependencies.ts";
import { earlierConfig } from "../state/home/earlier-belt.ts";
import { digest } from "../util/digest.ts";
import { BeltError } from "../util/errors.ts";
import { registryFor } from "./plugins/registry-for.ts";

/** The text of a cluster file, and its name in messages. */
export interface SpecText {
  readonly file: string;
  readonly text: string;
  /** Where to look for third-party providers; the working folder by default. */
  readonly folder?: string;
  /** Whether the file is only checked: variables for the engines then need no permission from the user. */
  readonly onlyChecked?: boolean;
  /** Whether belt generated the text from a command's arguments. Problems are then reported as invalid arguments. */
  readonly isOurs?: boolean;
  /** What the user should know about the text, one sentence each. */
  readonly notes?: readonly string[];
  /** Reads a file that the cluster file refers to. By default, such files are read from `folder`. */
  readonly readCopied?: (name: string) => Promise<string | undefined>;
}

/** The dependencies for reading a cluster file. */
export type Reading = Pick<Dependencies, "env" | "cwd" | "clock" | "emit" | "providers" | "plugins" | "store">;

/**
 * Reads a cluster file or a built-in template.
 *
 * @param sets the arguments of `--set`, each `key=value`.
 * @throws BeltError `spec.invalid` with every problem and its place, `usage.invalid` if the file does not exist.
 */
export async function loadSpec(source: SpecSource, sets: readonly string[], deps: Reading): Promise<ClusterSpec> {
  return await parseText(await readSpecText(source, deps), sets, deps);
}

/** The name of the cluster in a file, whatever else is wrong with the file. @throws BeltError `usage.invalid` if it does not exist. */
export async function nameOf(
  source: SpecSource,
  sets: readonly string[],
  deps: Pick<Reading, "cwd" | "env" | "store">,
): Promise<string | undefined> {
  return nameIn({ ...(await readSpecText(source, deps)), env: deps.env, sets });
}

/** Reads a cluster file's text; emits what the user should know as notes. @throws BeltError `spec.invalid`, `usage.invalid` if belt generated the text */
export async function parseText(text: SpecText, sets: readonly string[], deps: Reading): Promise<ClusterSpec> {
  return (await readWith(text, sets, deps)).spec;
}

/** {@link parseText}, with the names of the file's variables. @throws BeltError `spec.invalid` */
export async function readWith(
  { file, text, folder, onlyChecked = false, isOurs = false, notes = [], readCopied }: SpecText,
  sets: readonly string[],
  deps: Reading,
): Promise<ValidSpec> {
  const findProviders = (paths: Readonly<Record<string, string>>): Promise<ProviderRegistry> =>
    registryFor(deps, { folder: folder ?? deps.cwd, paths });
  // A cluster file that is only checked comes from elsewhere, so the files that it refers to are not on this disk.
  const readBeside = onlyChecked ? undefined : (readCopied ?? copiedFrom(folder ?? deps.cwd, deps));
  const own = { file, text, onlyChecked, readBeside };
  const parsed = await parseSpec({ ...own, env: deps.env, sets, providers: deps.providers, findProviders });
  if (parsed.kind === "problems") throw isOurs ? argumentsInvalid(parsed.problems) : specInvalid(parsed.problems);
  for (const message of [...notes, ...(parsed.notes ?? [])])
    deps.emit({ event: "note", at: deps.clock.now(), message });
  return parsed;
}

/** Reads the files that a cluster file in this folder names. */
export function copiedFrom(folder: string, { store }: Pick<Reading, "store">): NonNullable<SpecText["readCopied"]> {
  const read = (name: string) => store.specs.read(path.resolve(folder, name), { isCopied: true });
  return async (name) => (await read(importedCopy(name))) ?? (await read(name));
}

/** The path, relative to the cluster file, of an imported copy of `name`. `name` itself is unsafe: it could point at belt's keys. */
export function importedCopy(name: string): string {
  return `imported-files/${digest(name)}-${path
    .basename(name)
    .replace(/[^\w.-]/g, "_")
    .slice(0, 100)}`;
}

/** The JSON Schema of a cluster file with the options of every provider, or of those in `names`. */
export async function fullSchema(providers: ProviderRegistry, names?: readonly string[]): Promise<JsonSchema> {
  const desired = Object.entries(providers).filter(([name]) => names === undefined || names.includes(name));
  const plugins = desired.map(async ([name, load]) => [name, (await load()).options] as const);
  return clusterFileJsonSchema(Object.fromEntries(await Promise.all(plugins)));
}

/**
 * The text of a cluster file or template; if the file is missing, the converted legacy belt configuration in the same folder.
 *
 * @throws BeltError `usage.invalid` if there is no such file.
 */
export async function readSpecText(
  source: SpecSource,
  { cwd, env, store }: Pick<Dependencies, "cwd" | "env" | "store">,
): Promise<SpecText> {
  if (source.kind === "template") return { file: `template ${source.name}`, text: templateText(source) };
  const text = await store.specs.read(source.path);
  const folder = path.dirname(source.path);
  if (text !== undefined) return { file: path.relative(cwd, source.path), text, folder };
  const old = await earlierConfig(folder);
  if (old)
    return { file: path.relative(cwd, old.path), folder, ...convertBeltConfig(path.basename(folder), old.text, env) };
  throw new BeltError("usage.invalid", `there is no file ${path.relative(cwd, source.path)}`, {
    reason: "missing-file",
    hint: "Name a cluster file or a template; `belt template ls` lists the templates.",
  });
}
