/** What a service's spec says about the backups of its data. */
import { posix } from "node:path";
import type { RawObject } from "../../swarm/engine.ts";
import { guardLabelOf, isSourceOf, mountsOf, type SpecMount } from "./mounts.ts";

/** The labels of a service. */
export const backupLabels = {
  /** `stop`, `live` or `off`. */
  method: "belt.backup",
  /** Commands for `sh` in its container: one prints its data, the other reads that. */
  dump: "belt.backup.dump",
  load: "belt.backup.load",
  /** The target of the mount that the dump stands for, if it writes several. */
  path: "belt.backup.path",
} as const;

/** A mount that a service keeps data in, or a dump that stands for no mount. */
export interface ServiceData {
  /** The name of its backups: a volume's own, which may hold templates; `SERVICE:/TARGET` for another mount; or `SERVICE:dump`. */
  readonly name: string;
  readonly mount: SpecMount | undefined;
  /** Whether the service's dump is stored in place of files. */
  readonly isDumped: boolean;
}

/** The data of a service, whether or not it is backed up. Pure. */
export function dataOf(spec: RawObject): readonly ServiceData[] {
  const service = String(spec["Name"]);
  const mounts = mountsOf(spec).filter(
    ({ kind, isReadOnly, mayBeLost, isLocal, hostPath, options }) =>
      !isReadOnly && !mayBeLost && (isLocal || (kind !== "bind" && !hostPath && options["type"] !== "tmpfs")),
  );
  const hasDump = Boolean(guardLabelOf(spec, backupLabels.dump));
  const path = guardLabelOf(spec, backupLabels.path);
  const named = mounts.filter(({ kind }) => kind === "volume");
  const likely = named.length > 0 ? named : mounts;
  const meant = path === undefined ? likely : mounts.filter(({ target }) => absolute(target) === absolute(path));
  const all = mounts.map((mount): ServiceData => {
    const isDumped = hasDump && meant.length === 1 && meant[0] === mount;
    const name = mount.kind === "volume" ? mount.source : `${service}:${absolute(mount.target)}`;
    return { name: isDumped && !hasOwnFiles(mount) ? `${service}:dump` : name, mount, isDumped };
  });
  const isAlone = hasDump && meant.length !== 1 && !named.some(hasOwnFiles);
  return isAlone ? [...all, { name: `${service}:dump`, mount: undefined, isDumped: true }] : all;
}

/** Whether belt can copy a mount's files, and put them back where the next task finds them. */
export function hasOwnFiles({ kind, driver, options, hostPath }: SpecMount): boolean {
  if (kind === "bind") return !hostPath?.includes("{{"); // each task would have another path under one name
  return kind !== "anonymous" && driver === "local" && (hostPath !== undefined || !options["device"]);
}

/** Whether a backup, or its entry in the record of volumes, is one of this data. */
export function isBackupOf(
  { volume, aliases = [] }: { readonly volume: string; readonly aliases?: readonly string[] | undefined },
  { name }: Pick<ServiceData, "name">,
): boolean {
  return isSourceOf({ source: name }, volume) || aliases.includes(name);
}

function absolute(path: string): string {
  return posix.resolve("/", path);
}
