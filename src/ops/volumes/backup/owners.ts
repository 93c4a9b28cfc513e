/** Finds the services, mounts and paths that a backup belongs to. Pure. */
import { posix } from "node:path";
import { isBackupOf } from "../../../core/data/backup-names.ts";
import { locationOf } from "../../../core/data/holdings.ts";
import { isSourceOf, type SpecMount } from "../../../core/data/mounts.ts";
import type { Mounter, Survey } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import type { VolumeBackup } from "./restic.ts";

type Named = Pick<VolumeBackup, "volume" | "aliases" | "hostPath">;

/** Whether it is a dump that stands for no files which belt could exchange. */
export function isLoneDump({ volume }: Named): boolean {
  return /^[^:]+:dump$/.test(volume);
}

/** A service's mounts of the data in a backup. */
export function mountsWith({ name, mounts }: Mounter, backup: Named): readonly SpecMount[] {
  return mounts.filter(({ kind, source, target }) =>
    kind === "volume"
      ? !backup.volume.includes(":") && isBackupOf(backup, { name: source })
      : kind === "bind" && isBackupOf(backup, { name: `${name}:${posix.resolve("/", target)}` }),
  );
}

/** Whether a backup has data of a service. */
export function uses(service: Mounter, backup: Named): boolean {
  return backup.volume === `${service.name}:dump` || mountsWith(service, backup).length > 0;
}

/** Whether a service has a task on a machine. */
export function isOn({ tasks }: Mounter, { node }: VolumeHost): boolean {
  return tasks.some(({ nodeId }) => nodeId === node?.id);
}

/** Whether a service waits for its data, or for that of its stack. */
export function isWaiting({ service }: Mounter): boolean {
  return service.goal.awaits !== undefined;
}

/** The path of a machine from which this data is bound, if it is. Whoever can write to the store must not get to choose it. */
export function boundPath({ services }: Survey, host: VolumeHost, backup: Named): string | undefined {
  // Docker ignores a spec's options for a volume that exists.
  const volume = host.get(backup.volume);
  if (volume) return locationOf({ ...volume, path: "" }).path;
  const source = services.flatMap((one) => mountsWith(one, backup)).find((one) => one.hostPath)?.hostPath;
  if (!source?.includes("{{")) return source;
  const filled = posix.resolve("/", backup.hostPath ?? "");
  return isSourceOf({ source }, filled) && filled.split("/").length === source.split("/").length ? filled : undefined;
}
