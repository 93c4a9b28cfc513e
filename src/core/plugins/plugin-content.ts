import path from "node:path";
import { z } from "zod";
import type { FoundPlugin } from "../../state/offered-provider.ts";
import { BeltError } from "../../util/errors.ts";
import { contentsOf, filesBelow, kindOf, LinkOutside, realPath, type Selection } from "../../util/fs/file-contents.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import type { AgreedModules } from "../../util/fs/load-module.ts";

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
    `its main module ${inside} is not one of its own files`,
    "Do not use it, and tell its author.",
  );
}

async function namesBelow(plugin: FoundPlugin, folder: string, selection: Selection): Promise<readonly string[]> {
  try {
    return await filesBelow(folder, selection);
  } catch (error) {
    if (!(error instanceof LinkOutside)) throw error;
    const hint = `Replace the link ${path.join(folder, error.link)} with a copy, or remove it.`;
    throw unusable(plugin, `its ${error.link} is a link to something outside its own files`, hint);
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
