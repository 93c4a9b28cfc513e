/** Finds backups of volumes, and proves that they restore. */
import { type ClusterContext, emit } from "../../../core/context.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Held } from "../../../core/run/under-lock.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { Outcome } from "../../../state/result.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { nearestName } from "../../../util/text/nearest.ts";
import { mostRecorded, updateVolumeRecord } from "../record.ts";
import { hostOf, type Survey, survey } from "../survey.ts";
import { lackOfRoom, type VolumeHost } from "../volume-host.ts";
import { seriesIn } from "./history.ts";
import { boundPath, mountsWith } from "./owners.ts";
import type { Cast, Rehearsal } from "./rehearse.ts";
import { isTooOld, type Listing, Restic, type VolumeBackup } from "./restic.ts";
import { roomFor } from "./site.ts";
import { type Store, storeOf } from "./store.ts";

/** The cluster, and the backups in its store. */
export interface Catalog extends Pick<Listing, "backups" | "newer"> {
  readonly seen: Survey;
  readonly store: Store;
  /** The machine that has listed them. */
  readonly reader: VolumeHost;
}

/** Lists the backups through a machine that has restic. If none has, a manager gets it. */
export async function readCatalog(context: ClusterContext, signal: AbortSignal): Promise<Catalog> {
  const store = await storeOf(context);
  const seen = await survey(context, signal);
  const likely = seen.hosts.toSorted((a, b) => b.volumes.length - a.volumes.length).slice(0, 8);
  const lacking = await forAll(likely, (host) => host.lacks("restic", signal).catch(() => true));
  const readThrough = async (hosts: readonly VolumeHost[]): Promise<Catalog> => {
    const [reader = hostOf(seen, seen.managers.observed.leader.name), ...others] = hosts;
    try {
      const { backups, newer } = await new Restic(context, store, reader).list(signal);
      if (newer) emit(context, { event: "note", message: `${newer.message}; such backups are left out` });
      return { seen, store, reader, backups, newer };
    } catch (error) {
      if (!isTooOld(error) || others.length === 0) throw error;
      return await readThrough(others);
    }
  };
  return await readThrough(likely.filter((_, index) => !lacking[index]));
}

/** Tells the swarm's record of the backups in the store: a restored swarm knows only those that are older than its own backup. */
export async function recordBackups(
  { spec }: ClusterContext,
  { seen, backups }: Catalog,
  signal: AbortSignal,
): Promise<void> {
  const own = backups.filter(({ cluster }) => cluster === spec.name);
  if ((own[0]?.at ?? "") <= (seen.record.backups[0]?.at ?? "")) return;
  const newest = seriesIn(own)
    .flatMap((series) => series.slice(0, 1))
    .slice(0, mostRecorded)
    .map(({ volume, node, machineId, id, at, aliases }) => ({ volume, node, machineId, id, at, aliases }));
  await updateVolumeRecord(seen.managers, () => ({ backups: newest }), signal);
}

/** Which backups are meant. */
export interface BackupChoice {
  /** All by default. */
  readonly volumes?: readonly string[] | undefined;
  /** The id of one backup, which also stands for those that were made together with it; by default the newest of each volume. */
  readonly backup?: string | undefined;
}

/**
 * The backups that are meant; several of a volume that had twins. Those of the cluster itself come before those of its copies. Pure.
 *
 * @throws BeltError `usage.invalid` if there is none, `state.newer` if a backup in a newer format may be meant.
 */
export function choose(
  { backups, newer, store, seen }: Pick<Catalog, "backups" | "newer" | "store"> & Partial<Catalog>,
  cluster: string,
  { volumes = [], backup }: BackupChoice,
): readonly VolumeBackup[] {
  const none = (what: string, hint = "List the backups: belt volume backups"): BeltError =>
    new BeltError("usage.invalid", `${store.name} has no backup${what}`, { reason: "not-found", hint });
  const named = backups.find(({ id }) => backup?.startsWith(id));
  if (newer && !named) throw newer;
  if (backup !== undefined && !named) throw none(` ${backup}`);
  if (backups.length === 0)
    throw none(
      "",
      "Check that place in the cluster file, wait for a first backup that is running, or make one: belt volume backup",
    );
  const byVolume = Map.groupBy(
    backups.filter((one) => !named || one === named || (one.at === named.at && one.volume !== named.volume)),
    ({ volume }) => volume,
  );
  const storedAs = (name: string): string =>
    [...byVolume.values()].flat().find(({ volume, aliases }) => volume === name || aliases?.includes(name))?.volume ??
    name;
  return [...new Set(volumes.length > 0 ? volumes.map(storedAs) : byVolume.keys())].flatMap((name) => {
    const all = byVolume.get(name) ?? [];
    const newest = all.find((one) => one.cluster === cluster) ?? all[0];
    if (newest) return all.filter(({ at }) => at === newest.at);
    const known = [...byVolume.keys()];
    const exists = seen?.hosts.some((host) => host.get(name));
    const near = exists ? undefined : (known.find((one) => one.endsWith(`_${name}`)) ?? nearestName(name, known));
    throw none(` of ${name}${named ? ` from ${named.at}` : ""}`, near && `Did you mean ${near}?`);
  });
}

/** The result of a verification. */
export interface VerifyOutcome extends Outcome {
  /** The backups that have passed. */
  readonly backups: readonly VolumeBackup[];
  /** What was shown of each. */
  readonly rehearsals?: readonly Rehearsal[];
}

/** Restores backups into scratch space, compares each file with its checksums, and tries their services on them. The lock is given up meanwhile. */
export async function verifyBackups(
  { context, aside, signal }: Held,
  { node, ...choice }: BackupChoice & { readonly node?: string | undefined },
): Promise<VerifyOutcome> {
  const results = new RunResults(context);
  const catalog = await aside(readCatalog(context, signal));
  const { judgeOf, rehearse } = await import("./rehearse.ts");
  const { seen, store, reader } = catalog;
  const named = node === undefined ? undefined : hostOf(seen, node);
  const chosen = choose(catalog, context.spec.name, choice);
  const casts: (Cast & { readonly backups: VolumeBackup[] })[] = [];
  for (const backup of chosen) {
    const service = judgeOf(seen, backup);
    // Its own machine has restic, the service's image, and its other mounts.
    const own = service && seen.hosts.find(({ session }) => session.machine.id === backup.machineId);
    const hasRoom = async (host: VolumeHost): Promise<boolean> =>
      boundPath(seen, host, backup) !== undefined || !lackOfRoom(host.name, roomFor([backup]), await host.free(signal));
    const host = named ?? (own && (await aside(hasRoom(own))) ? own : reader);
    // Each replica may have a volume of its own for the same mount.
    const isBeside = (other: VolumeBackup): boolean =>
      service !== undefined &&
      other.at === backup.at &&
      other.machineId === backup.machineId &&
      !mountsWith(service, other).some((mount) => mountsWith(service, backup).includes(mount));
    const cast = casts.find((one) => one.service === service && one.host === host && one.backups.every(isBeside));
    if (cast) cast.backups.push(backup);
    else casts.push({ seen, store, host, service, backups: [backup] });
  }
  const rehearsals: Rehearsal[] = [];
  const machines = new Set<Machine>();
  for (const cast of casts) {
    const work = `Verify ${cast.backups.map(({ volume }) => volume).join(", ")} on ${cast.host.name}`;
    emit(context, { event: "work-started", work });
    const found = await aside(rehearse(context, cast, signal));
    emit(context, { event: "work-finished", work, effect: "changed" });
    for (const result of found) {
      const { name, session } = cast.host;
      if (result instanceof BeltError) {
        results.report(name, "volumes", result);
        continue;
      }
      const volume = chosen.find(({ id }) => id === result.backup)?.volume;
      emit(context, {
        event: "note",
        machine: name,
        message: `restored and compared ${result.backup} of ${volume}: ${result.detail}`,
      });
      rehearsals.push(result);
      machines.add(session.machine);
    }
  }
  const backups = chosen.filter(({ id }) => rehearsals.some(({ backup }) => backup === id));
  results.changed = backups.length > 0;
  return { ...conclude(context, results, [...machines], "belt volume backups"), backups, rehearsals };
}
