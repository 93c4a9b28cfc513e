import path from "node:path";
import { BeltError } from "../util/errors.ts";
import { nearest, nearestName } from "../util/text/nearest.ts";

/** What a command can act on. */
export type Target =
  | { readonly kind: "file"; readonly path: string /** Found by belt, not named by the user. */; readonly found?: true }
  | { readonly kind: "template"; readonly name: string; readonly keeps?: readonly string[] }
  | { readonly kind: "cluster"; readonly name: string };

/** The arguments of a command that select its cluster. */
interface Selector {
  /** A file, a template or a cluster. */
  readonly argument?: string | undefined;
  /** The value of `--cluster`. */
  readonly cluster?: string | undefined;
}

/** The cluster that a command acts on. `why` it was chosen is shown to the user; absent if it was named, or there are no others. */
export interface ResolvedTarget {
  readonly target: Target;
  readonly why: string | undefined;
}

/** Refuses a command whose argument names another cluster than `--cluster`. @throws BeltError `usage.invalid` */
export function refuseTwoClusters(argument: string, cluster: string | undefined): void {
  if (cluster === undefined || cluster === argument) return;
  throw new BeltError("usage.invalid", `the command names two clusters: ${argument} and ${cluster}`, {
    hint: "Name only one.",
  });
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
  /** The one for a first command without arguments. */
  firstTemplate(): Promise<string>;
  exists(file: string): Promise<boolean>;
}

/**
 * Selects the cluster that a command acts on: the named one; else that of the cluster file here, or next to the `.belt` folder;
 * else the one in use, or the only one. If there is no cluster, a command that can start from a template uses the first one.
 *
 * @throws BeltError `usage.no-cluster` if no cluster can be selected; `usage.invalid` for a mistyped template or cluster.
 */
export async function resolveTargetAround(
  { argument, cluster }: Selector,
  around: Around,
  canBegin: boolean,
): Promise<ResolvedTarget> {
  const { cwd, env } = around;
  const home = await around.home();
  const folders = new Set(env["BELT_HOME"] ? [cwd] : [cwd, path.dirname(home)]);
  const [clusters, inUse, file] = await Promise.all([
    around.clusterNames(),
    around.currentCluster(),
    clusterFile([...folders], around),
  ]);
  if (argument !== undefined) {
    const target = await targetNamed(argument, clusters, around);
    if (target.kind === "cluster") refuseTwoClusters(argument, cluster);
    return { target, why: undefined };
  }
  if (cluster !== undefined) return { target: { kind: "cluster", name: cluster }, why: undefined };
  const because = (why: string): string | undefined => (clusters.length > 1 ? why : undefined);
  if (file !== undefined) {
    const why = because(path.dirname(file) === cwd ? "its file is here" : "its file is beside .belt");
    return { target: { kind: "file", path: file, found: true }, why };
  }
  if (inUse !== undefined) return { target: { kind: "cluster", name: inUse }, why: because("in use") };
  if (clusters.length > 0)
    throw new BeltError("usage.no-cluster", `there are several clusters: ${clusters.join(", ")}`, {
      hint: `Choose one: belt use ${clusters[0]}, or name it with --cluster`,
    });
  if (canBegin) return { target: { kind: "template", name: await around.firstTemplate() }, why: undefined };
  throw new BeltError("usage.no-cluster", `there is no cluster in ${home} yet`, {
    hint: "Create one: belt up, or belt cluster new --provider local NAME",
  });
}

/** A path or a file name means a file. A template has priority over a cluster, because it leads to its cluster anyway. */
async function targetNamed(name: string, clusters: readonly string[], around: Around): Promise<Target> {
  const templates = await around.templates();
  const isPath = name.includes("/") || /\.ya?ml$/.test(name);
  if (!isPath && templates.includes(name)) return { kind: "template", name };
  if (!isPath && clusters.includes(name)) return { kind: "cluster", name };
  const file = path.resolve(around.cwd, name);
  const known = [...templates, ...clusters];
  const mayBeTypo = name !== "" && nearest(name, known) !== undefined;
  if (!mayBeTypo || (await around.exists(file))) return { kind: "file", path: file };
  const near = nearestName(name, known);
  throw new BeltError("usage.invalid", `there is no file, template or cluster ${name}`, {
    reason: "not-found",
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
        reason: "ambiguous",
        hint: "Remove one of them, or name the cluster with --cluster.",
      });
    if (isThere || isOtherThere) return isThere ? file : other;
  }
  return undefined;
}
