import type { LiveCluster } from "../../core/context.ts";
import { holdingsOf, movedLabel, notOnDisk } from "../../core/data/holdings.ts";
import { inspectFiles } from "../../core/data/local-volumes.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { moveCommand } from "./record.ts";
import { type Silent, servicesOn, survey } from "./survey.ts";
import { roleOf, serviceIdOf, type VolumeRole } from "./volume-host.ts";

/** One volume on one machine. */
export interface VolumeInfo {
  readonly name: string;
  readonly node: string;
  readonly role: VolumeRole;
  /** `local`, a plug-in's name, or a file system such as `nfs`. */
  readonly storage: string;
  /** `null` if it is not on the machine's disk, or could not be measured within seconds. */
  readonly bytes: number | null;
  /** When a file in it was last modified, in ISO 8601; `null` without a size or a file. */
  readonly lastWrite?: string | null;
  /** The services and the plain containers that use this copy. */
  readonly services: readonly string[];
  readonly containers: readonly string[];
  /** The other machines that have other files under this name. */
  readonly twins: readonly string[];
  /** For a marker: where the volume went. */
  readonly movedTo: string | null;
  /** In ISO 8601. */
  readonly lastBackup: string | null;
}

/** The volumes of a cluster. */
export interface VolumeList {
  readonly volumes: readonly VolumeInfo[];
  /** The machines that could not be asked. */
  readonly unknown: readonly Silent[];
  /** The commands that finish interrupted work on volumes. */
  readonly unfinished: readonly string[];
}

/** Lists the volumes of all machines, by name and node. */
export async function listVolumes(context: LiveCluster, signal: AbortSignal): Promise<VolumeList> {
  const seen = await survey(context, signal);
  const lists = await forAll(seen.hosts, async (host) => {
    const holdings = holdingsOf({ ...host, services: [], mayHaveRun: () => false }).filter(
      ({ kind }) => kind !== "bind",
    );
    const inspected = await inspectFiles(host.session.connection, holdings, true, signal);
    return host.volumes.map((volume, index): VolumeInfo => {
      const { name, driver, labels } = volume;
      const { fileSystem = "", bytes, writtenMs, isEmpty, users = [] } = inspected[index] ?? {};
      const role = roleOf(volume);
      const storage = driver === "local" && notOnDisk.includes(fileSystem) ? fileSystem : driver;
      const others = seen.hosts.filter((one) => one !== host && one.get(name));
      const twins = role === "volume" && storage === "local" ? others.map((one) => one.name) : [];
      const ofTasks = users.filter(({ serviceId, isRunning }) => serviceId && isRunning);
      const backup = seen.record.backups.find(
        (one) => one.volume === name && (twins.length === 0 || one.node === host.name),
      );
      return {
        name,
        node: host.name,
        role,
        storage,
        bytes: role === "marker" ? null : isEmpty ? 0 : (bytes ?? null),
        lastWrite: writtenMs ? new Date(writtenMs).toISOString() : null,
        services:
          role === "marker" ? [] : [...new Set([...servicesOn(seen, host, [name]), ...ofTasks].map((one) => one.name))],
        containers: host.usersOf([name]).flatMap((one) => (serviceIdOf(one) === undefined ? one.name : [])),
        twins,
        movedTo: labels[movedLabel] ?? null,
        lastBackup: (role === "volume" && backup?.at) || null,
      };
    });
  });
  const halts = seen.services.flatMap(({ service }) => service.goal.haltedBy ?? []);
  return {
    volumes: lists.flat().toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name)),
    unknown: seen.silent,
    unfinished: [...new Set([...seen.record.moves.map(moveCommand), ...halts])],
  };
}
