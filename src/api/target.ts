import path from "node:path";
import { BeltError } from "../util/errors.ts";
import { nearest, nearestName } from "../util/text/nearest.ts";

/** What a command can act on. */
export type Target =
  | { readonly kind: "file"; readonly path: string /** Found by belt, not named by the user. */; readonly found?: true }
  | { readonly kind: "template"; readonly name: string }
  | { readonly kind: "cluster"; readonly name: string };

/** The words of a command that select its cluster. */
interface Given {
  /** A file, a template or a cluster. */
  readonly word?: string | undefined;
  /** The value of `--cluster`. */
  readonly cluster?: string | undefined;
}

/** The files, clusters and templates that exist. */
interface Surrounding {
  readonly cwd: string;
  /** The folder of all clusters, `.belt`. */
  readonly home: string;
  /** The cluster file in the working folder, or next to the `.belt` folder in use; `undefined` if there is none. */
  readonly file: string | undefined;
  readonly clusters: readonly string[];
  /** The selected cluster, or the only one. */
  readonly inUse: string | undefined;
  readonly templates: readonly string[];
}

/** The cluster that a command acts on. `why` it was chosen is shown to the user; absent if he named it, or there are no others. */
export interface ResolvedTarget {
  readonly target: Target;
  readonly why: string | undefined;
}

/** The template for a first command without arguments. */
const firstTemplate = "quickstart";

/**
 * Selects the cluster that a command acts on: the named one; else that of the cluster file here, or next to the `.belt` folder;
 * else the one in use, or the only one. If there is no cluster, a command that can start from a template uses the first one.
 *
 * @throws BeltError `usage.no-cluster` if no cluster can be selected.
 */
function aim({ word, cluster }: Given, around: Surrounding, canBegin: boolean): ResolvedTarget {
  if (word !== undefined) {
    const target = named(word, around);
    if (target.kind === "cluster") refuseTwoClusters(word, cluster);
    return { target, why: undefined };
  }
  if (cluster !== undefined) return { target: { kind: "cluster", name: cluster }, why: undefined };
  const { file, inUse, clusters, home } = around;
  const because = (why: string): string | undefined => (clusters.length > 1 ? why : undefined);
  if (file !== undefined) {
    const isHere = path.dirname(file) === around.cwd;
    return {
      target: { kind: "file", path: file, found: true },
      why: because(isHere ? "its file is here" : "its file is beside .belt"),
    };
  }
  if (inUse !== undefined) return { target: { kind: "cluster", name: inUse }, why: because("in use") };
  if (clusters.length > 0)
    throw new BeltError("usage.no-cluster", `there are several clusters: ${clusters.join(", ")}`, {
      hint: `Choose one: belt use ${clusters[0]}, or name it with --cluster`,
    });
  if (canBegin) return { target: { kind: "template", name: firstTemplate }, why: undefined };
  throw new BeltError("usage.no-cluster", `there is no cluster in ${home} yet`, {
    hint: "Create one: belt up, or belt cluster new --driver local NAME",
  });
}

/** Refuses a command whose argument names another cluster than `--cluster`. @throws BeltError `usage.invalid` */
export function refuseTwoClusters(word: string, cluster: string | undefined): void {
  if (cluster === undefined || cluster === word) return;
  throw new BeltError("usage.invalid", `two clusters are named: ${word} and ${cluster}`, { hint: "Name only one." });
}

/** Where {@link resolveTargetAround} looks for clusters, files and templates. */
export interface Around {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The folder of all clusters, `.belt`. */
  home(): Promise<string>;
  clusterNames(): Promise<readonly string[]>;
  /** The selected cluster, or the only one. */
  currentCluster(): Promise<string | undefined>;
  /** The names of the templates. */
  templates(): Promise<readonly string[]>;
  exists(file: string): Promise<boolean>;
}

/**
 * {@link aim} at what exists around a working folder.
 *
 * @throws BeltError `usage.no-cluster`; `usage.invalid` for a mistyped template or cluster.
 */
export async function resolveTargetAround(given: Given, around: Around, canBegin: boolean): Promise<ResolvedTarget> {
  const { cwd, env } = around;
  const home = await around.home();
  const [clusters, inUse, templates, file] = await Promise.all([
    around.clusterNames(),
    around.currentCluster(),
    given.word === undefined ? [] : around.templates(),
    clusterFile(fileFolders(cwd, home, env), around),
  ]);
  const found = aim(given, { cwd, home, clusters, inUse, templates, file }, canBegin);
  const { word = "" } = given;
  const known = [...templates, ...clusters];
  // A word that names a template or a cluster is no file; only a mistyped one gets here.
  if (
    word === "" ||
    nearest(word, known) === undefined ||
    found.target.kind !== "file" ||
    (await around.exists(found.target.path))
  )
    return found;
  const near = nearestName(word, known);
  throw new BeltError("usage.invalid", `there is no file, template or cluster ${word}`, {
    hint: `${near === undefined ? "" : `Did you mean ${near}? `}Templates: ${templates.join(", ")}; clusters: ${clusters.join(", ") || "none"}.`,
  });
}

/**
 * The cluster file in the first of these folders that has one, whichever of its two names it has.
 *
 * @throws BeltError `usage.invalid` where a folder has both.
 */
export async function clusterFile(
  folders: readonly string[],
  { exists }: Pick<Around, "exists">,
): Promise<string | undefined> {
  for (const folder of folders) {
    const [file, other] = [path.join(folder, "cluster.yml"), path.join(folder, "cluster.yaml")];
    const [isThere, isOtherThere] = await Promise.all([exists(file), exists(other)]);
    if (isThere && isOtherThere)
      throw new BeltError("usage.invalid", `${folder} has both cluster.yml and cluster.yaml`, {
        hint: "Remove one of them, or name the cluster with --cluster.",
      });
    if (isThere || isOtherThere) return isThere ? file : other;
  }
  return undefined;
}

/** A path or a file name means a file. A template has priority over a cluster, because it leads to its cluster anyway. */
function named(word: string, { cwd, clusters, templates }: Surrounding): Target {
  const file = { kind: "file", path: path.resolve(cwd, word) } as const;
  if (word.includes("/") || /\.ya?ml$/.test(word)) return file;
  if (templates.includes(word)) return { kind: "template", name: word };
  return clusters.includes(word) ? { kind: "cluster", name: word } : file;
}

/** Where to look for a cluster file: in the working folder, then next to `.belt` unless `BELT_HOME` is set. */
function fileFolders(cwd: string, home: string, env: Readonly<Record<string, string | undefined>>): readonly string[] {
  const folders = env["BELT_HOME"] ? [cwd] : [cwd, path.dirname(home)];
  return [...new Set(folders)];
}
