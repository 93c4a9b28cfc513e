import path from "node:path";
import { BeltError } from "../../util/errors.ts";
import { clusterIdPattern, namePattern } from "../../util/text/names.ts";

/** The provider's root folder, unless BELT_LOCAL_ROOT is set. */
const defaultRoot = "/var/lib/beltkit";

/** The folder of the host's lock. Only root may enter it, because anyone who can open the file could hold the lock. */
export const hostLockFolder = "/run/beltkit";
/** The lock for everything that machines share on this host, even with different root folders. */
export const hostLockFile = `${hostLockFolder}/lock`;
/** The settings that were changed on this host for machines, and for which clusters. */
export const hostStateFile = "/run/beltkit.json";

/**
 * The provider's root folder.
 *
 * @throws BeltError `usage.invalid` for a path that cannot be part of a mount option.
 */
export function rootFolder(env: Readonly<Record<string, string | undefined>>): string {
  const { BELT_LOCAL_ROOT: root = defaultRoot } = env;
  if (/^\/[A-Za-z0-9._/+-]+$/.test(root)) return path.normalize(root).replace(/\/$/, "");
  throw new BeltError("usage.invalid", `BELT_LOCAL_ROOT is "${root}", which is not a usable folder`, {
    reason: "setting",
    hint: "Use an absolute path of letters, digits, dots, hyphens, underscores and plus signs.",
  });
}

/** The folder of one image: `image.json` and `root` (a base's file system, or a layer's changes). */
export function imageFolder(root: string, name: string): string {
  return path.join(root, "images", name);
}

/** The folder of all clusters. */
export function clustersFolder(root: string): string {
  return path.join(root, "clusters");
}

/**
 * The folder of one cluster: `cluster.json` and `machines`.
 *
 * @throws BeltError `state.damaged` for an id that could lead outside the root folder.
 */
export function clusterFolder(root: string, clusterId: string): string {
  if (!clusterIdPattern.test(clusterId)) throw noPart("cluster id", clusterId);
  return path.join(clustersFolder(root), clusterId);
}

/** The folder of a cluster's machines, with one folder per name. */
export function machinesFolder(root: string, clusterId: string): string {
  return path.join(clusterFolder(root, clusterId), "machines");
}

/** The folder of one machine. @throws BeltError `state.damaged` for an id or name that could lead outside the root folder. */
export function machineFolder(root: string, machine: { readonly clusterId: string; readonly name: string }): string {
  if (!namePattern.test(machine.name)) throw noPart("machine name", machine.name);
  return path.join(machinesFolder(root, machine.clusterId), machine.name);
}

function noPart(what: string, text: string): BeltError {
  return new BeltError("state.damaged", `${JSON.stringify(text)} is not a valid ${what}`, {
    hint: "The journal or exported cluster that contains this value was not written by belt. Restore that file from a copy.",
  });
}
