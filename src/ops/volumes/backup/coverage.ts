/** Which data has no backup. A run, `status` and the watcher all ask here. */
import type { ClusterSpec } from "../../../config/types.ts";
import { backupLabels, dataOf, hasOwnFiles, isBackupOf, type ServiceData } from "../../../core/data/backup-names.ts";
import { diskMountsOf, isBelow } from "../../../core/data/holdings.ts";
import { guardLabelOf } from "../../../core/data/mounts.ts";
import type { RawObject } from "../../../swarm/engine.ts";
import { dataLabel, disposableLabel } from "../../../swarm/tasks/moving.ts";
import { belt, type Finding, warning } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { mostRecorded, type VolumeRecord } from "../record.ts";

/** A service, and the names of the machines that have its tasks. */
export interface Placed {
  readonly name: string;
  readonly spec: RawObject;
  readonly machines: readonly string[];
  /** How many of its tasks run. */
  readonly running: number;
  readonly updatedMs?: number | undefined;
}

/** Whether a service wants no backup, or is a throwaway of belt's. */
export function isExempt(spec: RawObject): boolean {
  return guardLabelOf(spec, backupLabels.method) === "off" || guardLabelOf(spec, "belt.scratch") !== undefined;
}

/** Whether a run of all backups takes this data of a service on a machine. */
export function isCovered(
  cluster: ClusterSpec,
  spec: RawObject,
  { mount, isDumped }: ServiceData,
  machine: string,
): boolean {
  if (isDumped || !mount) return true;
  if (!hasOwnFiles(mount)) return false;
  const isOnDisk = diskMountsOf(cluster, machine).some((disk) => isBelow(mount.source, disk));
  return mount.kind === "volume" || isOnDisk || guardLabelOf(spec, backupLabels.method) !== undefined;
}

/** The data that has no backup, or whose backup has collapsed. Pure. */
export function coverageFindings(
  cluster: ClusterSpec,
  services: readonly Placed[],
  {
    backups,
    backedUpAt,
    leftOut = [],
    shrunk = [],
    damaged,
    store,
  }: Pick<VolumeRecord, "backedUpAt" | "backups" | "damaged" | "leftOut" | "shrunk" | "store">,
): readonly Finding[] {
  const wanting = services.filter(({ spec }) => !isExempt(spec));
  const ofSpecs = wanting.flatMap(({ name: service, spec, machines, running, updatedMs = 0 }) =>
    dataOf(spec).flatMap((data): Finding | [] => {
      const { name, mount } = data;
      if (mount?.labels[dataLabel] === "disposable") return [];
      const what = `the ${mount?.title ?? "dump"} of ${service}`;
      const bare = machines.filter((machine) => !isCovered(cluster, spec, data, machine));
      if (mount && bare.length > 0) return uncovered(name, `${what} on ${compressNames(bare)}`, hasOwnFiles(mount));
      const own = [...backups, ...leftOut].filter((one) => isBackupOf(one, data));
      // A single task takes its backups along when it is moved or restored.
      const hasTwins = machines.length > 1 && mount !== undefined && hasOwnFiles(mount);
      const lacking = machines.filter((machine) => !own.some(({ node }) => !hasTwins || node === machine));
      // Without a task, it may still have data, unless a run of all backups has looked since.
      const isUnseen =
        own.length === 0 && updatedMs > Date.parse(backedUpAt ?? "1970") && isCovered(cluster, spec, data, "");
      if ((lacking.length === 0 && !isUnseen) || backups.length >= mostRecorded) return [];
      const message = visibleLine(
        `${what}${lacking.length > 0 ? ` on ${compressNames(lacking)}` : ""} has no backup yet`,
      );
      return warning(
        "backup.volumes-pending",
        name,
        message,
        data.isDumped && running === 0 && lacking.length > 0
          ? belt("ps", service).explained("A dump needs a running task. To see why there is none: ")
          : belt("volume backup"),
      );
    }),
  );
  const ofMachines = leftOut.flatMap(({ volume, node, service, what }) => {
    const isCurrent = service === undefined || wanting.some(({ name }) => name === service);
    if (!what || !isCurrent || ofSpecs.some(({ subject }) => subject === volume)) return [];
    return uncovered(volume, `${what} on ${node}`, false);
  });
  const collapsed = shrunk.map(({ volume, node, from, to }) =>
    warning(
      "backup.volumes-shrunk",
      volume,
      visibleLine(
        `the backup of ${volume} on ${node} has shrunk from ${bytesText(from)} to ${bytesText(to)}, so no old backup is removed`,
      ),
      belt("volume backup --accept-size", volume).explained("If no data was lost: "),
    ),
  );
  const forget = belt("volume backup --forget-damaged").explained("Unless you can bring its files back: ");
  const losses = [
    damaged && `the store has lost data of these backups: ${damaged}`,
    store?.lacks &&
      `${store.name} no longer has the backups of ${store.lacks.slice(0, 19)}Z; check that its disk is mounted, and that nothing else deletes there`,
  ].filter(Boolean);
  return [
    ...ofSpecs,
    ...ofMachines,
    ...collapsed,
    ...(losses.length > 0
      ? [warning("backup.volumes-damaged", "volumes", visibleLine(losses.join(". ")), forget)]
      : []),
  ];
}

function uncovered(name: string, what: string, isCopyable: boolean): Finding {
  const way = isCopyable
    ? `label the service ${backupLabels.method}=live or stop`
    : `use a local named volume or the label ${backupLabels.dump}`;
  const fix = `${way}, or list the mount in the label ${disposableLabel}`;
  return warning("backup.volumes-uncovered", name, visibleLine(`${what} is not backed up`), fix);
}
