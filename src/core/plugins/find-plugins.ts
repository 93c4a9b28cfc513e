import path from "node:path";
import type { FoundPlugin, PluginPlace } from "../../state/offered-provider.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import { namesIn } from "../../util/fs/host-files.ts";

const prefix = "beltkit-provider-";

/**
 * Finds the third-party providers for a folder, without running any: those that the cluster file names by path, then the packages
 * `beltkit-provider-NAME` in each `node_modules` from the folder upward. If a name repeats, the first one counts.
 */
export async function findPlugins({ folder, paths }: PluginPlace): Promise<readonly FoundPlugin[]> {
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
