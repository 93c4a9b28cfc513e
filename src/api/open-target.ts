import path from "node:path";
import { loadSpec, nameOf } from "../core/load-spec.ts";
import { nothingGiven, readGiven, type VariableOptions } from "../core/variables.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { clusterFolder, clusterNames, type Home } from "../state/home/home.ts";
import { BeltError } from "../util/errors.ts";
import { renamed } from "./named.ts";
import { journalOf, openDescribed, openNamed, sourceOfNamed } from "./open-cluster.ts";
import type { Target } from "./target.ts";
import type { Cluster } from "./types.ts";

type FileTarget = Extract<Target, { kind: "file" }>;

/** What to open, with the `key=value` words of `--set` and the names of `--unset`. */
export interface Opening extends VariableOptions {
  readonly target: Target;
}

/**
 * Opens the target of a command. A template whose cluster exists means that cluster, which may have its own file by now.
 *
 * @throws BeltError `usage.no-cluster`, `usage.renamed`, `usage.invalid`, `spec.invalid`, `state.*`
 */
export async function openTarget(home: Home, { target, ...wishes }: Opening, deps: Dependencies): Promise<Cluster> {
  if (target.kind === "cluster") return await openNamed(home, target.name, deps, wishes);
  if (target.kind === "file") return await openFile(home, { target, wishes }, deps);
  const { name } = await loadSpec(target, wishes.sets, quietly(deps));
  if ((await clusterNames(home)).includes(name)) return await openNamed(home, name, deps, wishes);
  const own = { kind: "file", path: clusterFolder(home, name).ownFile } as const;
  const source = (await deps.store.specs.read(own.path)) === undefined ? target : own;
  return await openDescribed(home, { ...(await readGiven(source, wishes, nothingGiven, deps)), source }, deps);
}

async function openFile(
  home: Home,
  { target, wishes }: { readonly target: FileTarget; readonly wishes: VariableOptions },
  deps: Dependencies,
): Promise<Cluster> {
  const source = { kind: "file", path: target.path } as const;
  const name = await ownerOf(home, { target, sets: wishes.sets }, deps);
  const journal = name === undefined ? undefined : await journalOf(home, name, deps);
  const read = await readGiven(source, wishes, journal?.state.given ?? nothingGiven, deps);
  if (name !== undefined && read.spec.name !== name) {
    const isThere = (await clusterNames(home)).includes(read.spec.name);
    throw renamed({ name, now: read.spec.name, source, isThere }, deps);
  }
  return await openDescribed(home, { ...read, source, journal }, deps);
}

/**
 * The name of a file's cluster. If the file cannot be read, the cluster that was brought up from it.
 *
 * @throws BeltError `usage.no-cluster` if that cluster was never brought up, `usage.renamed`, `spec.invalid`
 */
export async function clusterOfFile(home: Home, target: FileTarget, deps: Dependencies): Promise<string> {
  const name = await ownerOf(home, { target, sets: [] }, deps);
  if (name !== undefined) return name;
  const { name: wanted } = await loadSpec(target, [], quietly(deps));
  const file = path.relative(deps.cwd, target.path);
  throw new BeltError("usage.no-cluster", `the cluster ${wanted} of ${file} does not exist yet`, {
    hint: "Create it: belt up; or select another cluster with --cluster",
  });
}

/**
 * The existing cluster of a file: the one with the name in the file; else, unless the user named the file to create another
 * cluster, the one that was brought up from it. `undefined` if the file is for a new cluster.
 *
 * @throws BeltError `usage.renamed` if other clusters were brought up from the file, and the one that it names has its own file.
 */
async function ownerOf(
  home: Home,
  { target, sets }: { readonly target: FileTarget; readonly sets: readonly string[] },
  deps: Dependencies,
): Promise<string | undefined> {
  const name = await nameOf(target, sets, deps);
  const names = await clusterNames(home);
  const isThere = name !== undefined && names.includes(name);
  if (isThere && names.length === 1) return name;
  if (name !== undefined && !isThere && !target.found) return undefined;
  const made = await madeFrom(home, target.path, deps);
  const [only, ...others] = made;
  if (isThere && (only === undefined || made.includes(name))) return name;
  if (!isThere && (only === undefined || others.length === 0)) return only;
  if (only === undefined || name === undefined) return undefined;
  throw renamed({ name: only, now: name, source: { kind: "file", path: target.path }, isThere }, deps);
}

/** The clusters that were brought up from a file. */
async function madeFrom(home: Home, file: string, deps: Dependencies): Promise<readonly string[]> {
  const names = await clusterNames(home);
  const sources = await Promise.all(
    names.map(async (name) => ({ name, source: await sourceOfNamed(home, name, deps) })),
  );
  return sources.flatMap(({ name, source }) => (source.kind === "file" && source.path === file ? [name] : []));
}

function quietly(deps: Dependencies): Dependencies {
  return { ...deps, emit: () => {} };
}
