/** Finds backups of volumes, and proves that they restore. */
import { type ClusterContext, emit } from "../../../core/context.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Held } from "../../../core/run/under-lock.ts";
import type { Outcome } from "../../../state/result.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { nearestName } from "../../../util/text/nearest.ts";
import { hostOf, type Survey, survey } from "../survey.ts";
import { incomingName, lackOfRoom, type VolumeHost } from "../volume-host.ts";
import { fetchBackup } from "./fetch.ts";
import { isTooOld, type Listing, Restic, type VolumeBackup } from "./restic.ts";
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
  { backups, newer, store }: Pick<Catalog, "backups" | "newer" | "store">,
  cluster: string,
  { volumes = [], backup }: BackupChoice,
): readonly VolumeBackup[] {
  const none = (what: string, hint = "List the backups: belt volume backups"): BeltError =>
    new BeltError("usage.invalid", `${store.name} has no backup${what}`, { hint });
  const named = backups.find(({ id }) => backup?.startsWith(id));
  if (newer && !named) throw newer;
  if (backup !== undefined && !named) throw none(` ${backup}`);
  if (backups.length === 0)
    throw none("", "Check backup.volumes.to in the cluster file, or make one: belt volume backup");
  const byVolume = Map.groupBy(
    backups.filter((one) => !named || one === named || (one.at === named.at && one.volume !== named.volume)),
    ({ volume }) => volume,
  );
  return [...new Set(volumes.length > 0 ? volumes : byVolume.keys())].flatMap((name) => {
    const all = byVolume.get(name) ?? [];
    const newest = all.find((one) => one.cluster === cluster) ?? all[0];
    if (newest) return all.filter(({ at }) => at === newest.at);
    const known = [...byVolume.keys()];
    const near = known.find((one) => one.endsWith(`_${name}`)) ?? nearestName(name, known);
    throw none(` of ${name}${named ? ` from ${named.at}` : ""}`, near && `Did you mean ${near}?`);
  });
}

/** @throws BeltError `guard.data` if backups do not fit on a machine. */
export async function requireRoom(
  host: VolumeHost,
  backups: readonly VolumeBackup[],
  signal: AbortSignal,
): Promise<void> {
  // A dump lies beside the database that is loaded from it.
  const bytes = backups.reduce((sum, one) => sum + one.bytes * (one.method === "dump" ? 2 : 1), 0);
  const lack = lackOfRoom(host.name, { bytes, files: 0 }, await host.free(signal));
  if (lack)
    throw new BeltError("guard.data", `cannot restore ${backups.map(({ volume }) => volume).join(", ")}: ${lack}`, {
      hint: `Choose another machine with --node, or make room there: belt prune ${host.name}`,
    });
}

/** Restores backups into a scratch volume, compares every file with its checksums, and removes that volume. */
export async function verifyBackups(
  { context, aside, signal }: Held,
  { node, ...choice }: BackupChoice & { readonly node?: string | undefined },
): Promise<Outcome & { readonly backups: readonly VolumeBackup[] }> {
  const results = new RunResults(context);
  const catalog = await aside(readCatalog(context, signal));
  const host = node === undefined ? catalog.reader : hostOf(catalog.seen, node);
  const verify = async (backup: VolumeBackup): Promise<string> => {
    const name = `belt-verify-${backup.id}`;
    await requireRoom(host, [backup], signal);
    await fetchBackup(
      new Restic(context, catalog.store, host),
      backup,
      { name, labels: { "belt.data": "disposable" } },
      signal,
    );
    const { bytes, files } = await host.measure([incomingName(name)], signal);
    await host.remove(incomingName(name), signal);
    return backup.method === "dump"
      ? `a dump of ${bytesText(bytes)}, which was not loaded`
      : `${bytesText(bytes)} in ${files} ${files === 1 ? "entry" : "entries"}`;
  };
  const backups: VolumeBackup[] = [];
  for (const backup of choose(catalog, context.spec.name, choice))
    try {
      const message = `restored and compared ${backup.id} of ${backup.volume}: ${await aside(verify(backup))}`;
      emit(context, { event: "note", machine: host.name, message });
      backups.push(backup);
    } catch (error) {
      if (signal.aborted || !isBeltError(error, "volume.failed", "guard.data")) throw error;
      results.report(host.name, "volumes", error);
    }
  results.changed = backups.length > 0;
  return {
    ...conclude(context, results, backups.length > 0 ? [host.session.machine] : [], "belt volume backups"),
    backups,
  };
}
