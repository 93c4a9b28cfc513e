import { entriesOf, lookUp, type MapTree, problemAt, textOf } from "../read/tree.ts";
import type { SpecProblem } from "../types.ts";
import { clusterFile } from "./schema.ts";

/** The third-party providers that a cluster file names by path. */
export interface ProviderPaths {
  readonly paths: Readonly<Record<string, string>>;
  readonly problems: readonly SpecProblem[];
}

/** Whether a name is a key of the cluster file. A provider's options are under its name, so a third-party one cannot have it. */
export function isFileKey(name: string): boolean {
  return Object.hasOwn(clusterFile.shape, name);
}

/** Reads the key `providers`. A provider in `builtIn` can be replaced, unless its name is a key of the file, as `ssh` is. */
export function readProviderPaths(tree: MapTree, builtIn: readonly string[]): ProviderPaths {
  const paths: Record<string, string> = {};
  const problems: SpecProblem[] = [];
  for (const [name, { keyPlace, node }] of entriesOf(lookUp(tree, ["providers"]))) {
    const text = textOf(node);
    const isPath = text !== undefined && /^(?:\.{1,2})?\//.test(text);
    if (builtIn.includes(name) && isFileKey(name))
      problems.push(problemAt(keyPlace, ["providers", name], `${name} is built in and cannot be replaced`));
    else if (isPath) paths[name] = text;
    else if (text !== undefined)
      problems.push(problemAt(node.place, ["providers", name], `"${text}" is not a path: begin it with ./ or /`));
  }
  return { paths, problems };
}
