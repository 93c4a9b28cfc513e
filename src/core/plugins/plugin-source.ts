import path from "node:path";
import { z } from "zod";
import { checkedPlugin } from "../../providers/define.ts";
import type { ProviderPlugin } from "../../providers/provider.ts";
import type { Home } from "../../state/home/home.ts";
import type { FoundPlugin, PluginLocation, PluginSource, Trust } from "../../state/offered-provider.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { contentsOf, filesBelow, kindOf, LinkOutside, realPath, type Selection } from "../../util/fs/file-contents.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import { namesIn } from "../../util/fs/host-files.ts";
import { type AgreedModules, loadAgreed, NotAgreed } from "../../util/fs/load-module.ts";
import { remember, standingOf } from "./trusted-providers.ts";

/** The dependencies for loading third-party providers. */
export interface PluginLoading {
  /** The home that stores which code is trusted. */
  readonly home: () => Promise<Home>;
  readonly clock: Clock;
  readonly trust: Trust;
}

/** Finds third-party providers on disk, and runs their code once it is trusted. Asks once for each version of the code. */
export function pluginSource(loading: PluginLoading): PluginSource {
  const loaded = new Map<string, Promise<ProviderPlugin>>();
  const load = (plugin: FoundPlugin): Promise<ProviderPlugin> => {
    const key = `${plugin.name} ${plugin.path}`;
    return loaded.getOrInsertComputed(key, () => loadPlugin(plugin, loading));
  };
  return {
    find: async (place) =>
      (await findPlugins(place)).map((plugin) => ({
        ...plugin,
        load: () => load(plugin),
        standing: async () => await standingOf(await loading.home(), plugin.name, (await contentOf(plugin)).sha256),
      })),
  };
}

async function loadPlugin(plugin: FoundPlugin, { home, clock, trust }: PluginLoading): Promise<ProviderPlugin> {
  const content = await contentOf(plugin);
  const { sha256 } = content;
  const where = await home();
  const standing = await standingOf(where, plugin.name, sha256);
  if (standing !== "trusted") {
    const untrusted = { ...plugin, standing, sha256 };
    if (!(await trust(untrusted)))
      throw new BeltError("usage.plugin", `the provider ${plugin.name} at ${plugin.path} is not trusted`, {
        hint: `Review its code, then run the same command with --trust-provider ${plugin.name}.`,
      });
    await remember(where, untrusted, clock);
  }
  const exported = await run(plugin, content);
  return checkedPlugin(exported["default"], { from: plugin.path, name: plugin.name });
}

async function run(plugin: FoundPlugin, content: PluginContent): Promise<Readonly<Record<string, unknown>>> {
  try {
    return await loadAgreed(content.entry, content);
  } catch (cause) {
    if (cause instanceof BeltError) throw cause;
    const what = `the provider ${plugin.name} at ${content.entry} cannot be run: ${messageOf(cause)}`;
    throw new BeltError("usage.plugin", what, { hint: hintFor(cause), cause });
  }
}

function hintFor(cause: unknown): string {
  if (cause instanceof NotAgreed)
    return "Review its code again; everything that it runs must be in its own folder or in a package.";
  if (hasCode(cause, "ERR_MODULE_NOT_FOUND")) return "Install its dependencies next to it: npm install";
  return "Report it to its author; --debug shows where it fails.";
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}

const prefix = "beltkit-provider-";

/**
 * Finds the third-party providers for a folder, without running any: those that the cluster file names by path, then the packages
 * `beltkit-provider-NAME` in each `node_modules` from the folder upward. If a name repeats, the first one counts.
 */
export async function findPlugins({ folder, paths }: PluginLocation): Promise<readonly FoundPlugin[]> {
  const found = new Map<string, FoundPlugin>();
  for (const [name, file] of Object.entries(paths)) {
    const full = path.resolve(folder, file);
    found.set(name, { name, kind: "path", path: full, version: await versionIn(full) });
  }
  for (const modules of modulesAbove(folder)) {
    for (const entry of await namesIn(modules)) {
      const name = entry.startsWith(prefix) ? entry.slice(prefix.length) : "";
      if (!/^[a-z]([a-z0-9-]*[a-z0-9])?$/.test(name) || found.has(name)) continue;
      const full = path.join(modules, entry);
      found.set(name, { name, kind: "package", path: full, version: await versionIn(full) });
    }
  }
  return [...found.values()];
}

/** The folders `node_modules` that Node would search, nearest first. */
function modulesAbove(folder: string): readonly string[] {
  const modules = path.join(folder, "node_modules");
  const parent = path.dirname(folder);
  return parent === folder ? [modules] : [modules, ...modulesAbove(parent)];
}

async function versionIn(folder: string): Promise<string | undefined> {
  const manifest = await readTextIfThere(path.join(folder, "package.json"));
  return /"version"\s*:\s*"([^"]{1,64})"/.exec(manifest ?? "")?.[1];
}

/** The code of a third-party provider, and its digest. */
export interface PluginContent extends AgreedModules {
  /** The module to run: one of `files`. */
  readonly entry: string;
  /**
   * The digest of a package's files without its dependencies (`node_modules`) and `.git`; for a path to a file, of it and the
   * scripts and JSON files next to it.
   */
  readonly sha256: string;
}

const wholeFolder: Selection = { enters: (name) => name !== "node_modules" && name !== ".git", takes: () => true };
const besideFile: Selection = { enters: () => false, takes: isBeside };

/** @throws BeltError `usage.plugin` if there is nothing to run, or some of it is outside the folder. */
export async function contentOf(plugin: FoundPlugin): Promise<PluginContent> {
  const kind = await kindOf(plugin.path);
  if (kind === undefined)
    throw unusable(
      plugin,
      "the path does not exist",
      "Fix the path in the cluster file; it is relative to the file's folder.",
    );
  const real = await realPath(plugin.path);
  if (kind === "file") {
    const folder = path.dirname(real);
    const names = [path.basename(real), ...(await namesBelow(plugin, folder, besideFile))];
    return { folder, entry: real, ...(await contentsOf(folder, names)) };
  }
  const contents = await contentsOf(real, await namesBelow(plugin, real, wholeFolder));
  const inside = await mainOf(plugin);
  const entry = path.resolve(real, inside);
  if ((await kindOf(entry)) !== "file")
    throw unusable(plugin, `its main module ${inside} does not exist`, "Reinstall it, or tell its author.");
  const main = await realPath(entry);
  if (contents.files.has(main)) return { folder: real, entry: main, ...contents };
  throw unusable(
    plugin,
    `its main module ${inside} is outside the package's own files`,
    "Do not use it, and tell its author.",
  );
}

async function namesBelow(plugin: FoundPlugin, folder: string, selection: Selection): Promise<readonly string[]> {
  try {
    return await filesBelow(folder, selection);
  } catch (error) {
    if (!(error instanceof LinkOutside)) throw error;
    const hint = `Replace the link ${path.join(folder, error.link)} with a copy, or remove it.`;
    throw unusable(plugin, `its file ${error.link} is a symbolic link that points outside the provider's folder`, hint);
  }
}

function isBeside(name: string): boolean {
  return /\.(?:[cm]?[jt]s|json|node)$/.test(name) && name !== "package-lock.json";
}

const target: z.ZodType<string | undefined> = z.lazy(() =>
  z.union([z.string(), z.record(z.string(), z.unknown()).transform(conditional)]),
);
const manifest = z.object({ exports: target.optional().catch(undefined), main: z.string().optional() });

/** The conditions of `exports` that hold for an import by Node (https://nodejs.org/api/packages.html#conditional-exports). */
const conditions = ["node", "import", "module-sync", "default"];

function conditional(map: Readonly<Record<string, unknown>>): string | undefined {
  const [, chosen] = Object.entries(map).find(([key]) => key === "." || conditions.includes(key)) ?? [];
  return target.safeParse(chosen).data;
}

/** The main module according to the manifest, relative to the package. */
async function mainOf(plugin: FoundPlugin): Promise<string> {
  const read = manifest.safeParse(await manifestOf(plugin));
  return read.data?.exports ?? read.data?.main ?? "index.js";
}

async function manifestOf(plugin: FoundPlugin): Promise<unknown> {
  const text = await readTextIfThere(path.join(plugin.path, "package.json"));
  if (text === undefined) return {};
  try {
    return JSON.parse(text);
  } catch {
    throw unusable(plugin, "its package.json is not JSON", "Reinstall it.");
  }
}

function unusable({ name, path: where }: FoundPlugin, why: string, hint: string): BeltError {
  return new BeltError("usage.plugin", `the provider ${name} at ${where} cannot be loaded: ${why}`, { hint });
}
