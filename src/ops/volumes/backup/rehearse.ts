/** Restores backups into scratch space, and tries their services on them. Nothing here needs the lock. */
import type { ClusterContext } from "../../../core/context.ts";
import { backupLabels } from "../../../core/data/backup-names.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { randomHex } from "../../../util/random.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { runJob } from "../job.ts";
import { usualStartMs } from "../services.ts";
import type { Mounter, Survey } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import { fetchBackup } from "./fetch.ts";
import { canLoad, loadIsolated } from "./load.ts";
import { boundPath, isOn, mountsWith, uses } from "./owners.ts";
import { Restic, type VolumeBackup } from "./restic.ts";
import { type StandIn, type Start, type Trial, withSandbox } from "./sandbox.ts";
import { scratchLabels, withScratch } from "./scratch.ts";
import { ownEntries, pathSite, requireRoom, type Site, volumeSite } from "./site.ts";
import type { Store } from "./store.ts";

/** What was shown of a backup that has passed. */
export interface Rehearsal {
  /** The backup's id. */
  readonly backup: string;
  /** `loaded`: its service read the dump; `started`: its service came up on the files; `compared`: only that the checksums match. */
  readonly shown: "loaded" | "started" | "compared";
  /** Its size, and what the service did or why it was not tried. */
  readonly detail: string;
}

/** Backups from one machine that are tried together, because one service mounts them all. */
export interface Cast {
  readonly seen: Survey;
  readonly store: Store;
  readonly host: VolumeHost;
  readonly service: Mounter | undefined;
  readonly backups: readonly VolumeBackup[];
}

type Fetched = StandIn & { readonly backup: VolumeBackup; readonly size: string };
type Shown = Omit<Rehearsal, "backup">;

/** The service that can tell most about a backup. */
export function judgeOf({ services }: Survey, backup: VolumeBackup): Mounter | undefined {
  const owners = services.filter((one) => uses(one, backup));
  if (backup.method === "dump") return owners.find(canLoad);
  const servers = owners.filter(({ service }) => /server|unstated/.test(service.goal.kind));
  return servers.find((one) => mountsWith(one, backup).some(({ isReadOnly }) => !isReadOnly)) ?? servers[0];
}

/** Resolves with a rehearsal for each backup that passes, and an error for each fault. */
export async function rehearse(
  context: ClusterContext,
  cast: Cast,
  signal: AbortSignal,
): Promise<readonly (Rehearsal | BeltError)[]> {
  const { seen, store, host, service, backups } = cast;
  const id = `belt-verify-${randomHex(4)}`;
  const errors: BeltError[] = [];
  const failed = (error: unknown): undefined => {
    if (signal.aborted || !isBeltError(error, "volume.failed", "guard.data")) throw error;
    errors.push(error);
  };
  const folders: string[] = [];
  const sites = new Map<VolumeBackup, Site>();
  for (const backup of backups) {
    const volume = volumeSite(host, `${id}-${backup.id}`, scratchLabels(id));
    const path = host.name === backup.node ? boundPath(seen, host, backup) : undefined;
    // What is on a data disk may not fit on the system's.
    const isTooLarge = () =>
      requireRoom([{ backup, site: volume }], signal).then(
        () => false,
        () => true,
      );
    const bound = path && (await pathSite(context, host, { path, purpose: `${id}-${backup.id}` }, signal));
    const beside = bound && (bound.isFile || (await isTooLarge())) ? bound : undefined;
    if (beside) folders.push(beside.stage);
    sites.set(backup, beside ?? volume);
  }
  const fetch = async (backup: VolumeBackup, site: Site): Promise<Fetched> => {
    const isEmpty = backup.method === "dump";
    await requireRoom([{ backup, site }], signal);
    const stage = await site.open(signal);
    await fetchBackup(new Restic(context, store, host), backup, { stage, asFile: false }, signal);
    const text = `cd ${quoteArgument(stage)} && say size "$(du -sb ${isEmpty ? "dump" : "_data"} | cut -f 1) $(find _data -mindepth 1 -printf x | wc -c)"`;
    const { fields } = await runJob(context, host.session.connection, { title: `measure ${backup.id}`, text }, signal);
    const [bytes = 0, files] = field(fields, "size").split(" ").map(Number);
    const size = isEmpty
      ? `a dump of ${bytesText(bytes)}`
      : `${bytesText(bytes)} in ${files} ${files === 1 ? "entry" : "entries"}`;
    return { backup, site, stage, size, isEmpty, mounts: service ? mountsWith(service, backup) : [] };
  };
  // Backups that do not fit together are compared one by one.
  const all = [...sites].map(([backup, site]) => ({ backup, site }));
  const fits = await requireRoom(all, signal).then(
    () => true,
    () => false,
  );
  return await withScratch(context, host, { id, folders }, async () => {
    const fetched: Fetched[] = [];
    for (const { backup, site } of all) {
      await fetch(backup, site).then((one) => fetched.push(one), failed);
      if (!fits) await site.discard(signal);
    }
    const obstacle = fits
      ? "another backup of its service has failed"
      : `${host.name} has no room for all data of its service`;
    const result =
      fits && errors.length === 0 ? await tryService(context, cast, fetched, signal).catch(failed) : untried(obstacle);
    const passed = fetched.flatMap(({ backup, size, isEmpty }): Rehearsal | [] => {
      if (!result) return [];
      const shown = result.shown === "loaded" && !isEmpty ? "started" : result.shown;
      return { backup: backup.id, shown, detail: `${size}; ${result.detail}` };
    });
    return [...passed, ...errors];
  });
}

function untried(why: string): Shown {
  return { shown: "compared", detail: `not shown that a service can use it: ${why}` };
}

/** @throws BeltError `volume.failed` only with evidence against the backups. */
async function tryService(
  context: ClusterContext,
  { seen, host, service }: Cast,
  standIns: readonly Fetched[],
  signal: AbortSignal,
): Promise<Shown> {
  const dump = standIns.find(({ isEmpty }) => isEmpty);
  if (!service)
    return untried(
      dump ? `no service with this data has the label ${backupLabels.load}` : "no long-running service mounts it",
    );
  if (!host.node || !isOpen(host.node)) return untried(`${host.name} takes no tasks`);
  const trial = { managers: seen.managers, host, service, standIns };
  try {
    if (!dump) return await tryFiles(context, seen, trial, signal);
    const why = await loadIsolated(
      context,
      { ...trial, stage: dump.stage, timeoutMs: usualStartMs, isKept: false, isStrict: true },
      signal,
    );
    return why ? untried(why) : { shown: "loaded", detail: `a throwaway task of ${service.name} loaded its dump` };
  } catch (error) {
    if (signal.aborted || !isBeltError(error) || error.code === "volume.failed") throw error;
    return untried(error.message);
  }
}

/**
 * A service that does not come up may only miss its database. So it gets a second start, on a copy of its present data. Empty volumes
 * would prove nothing: many applications need no database until they are set up.
 */
async function tryFiles(
  context: ClusterContext,
  seen: Survey,
  trial: Omit<Trial, "standIns"> & { readonly standIns: readonly Fetched[] },
  signal: AbortSignal,
): Promise<Shown> {
  const { host, service, standIns } = trial;
  const start = (timeoutMs?: number): Promise<Start> =>
    withSandbox(context, trial, ({ ready }) => ready(timeoutMs), signal);
  const first = await start();
  if (first.state === "ready")
    return { shown: "started", detail: `on these files, a throwaway task of ${service.name} ${first.text}` };
  const fault = `in isolation, ${service.name} ${first.text}`;
  for (const { backup, stage } of standIns) {
    const present = isOn(service, host) && (boundPath(seen, host, backup) ?? host.get(backup.volume)?.path);
    const text = `from=${quoteArgument(present || "")}
cd ${quoteArgument(stage)} && rm -rf --one-file-system _data || exit 1
[ $(du -skxD "$from" | cut -f 1) -lt $(($(df -k --output=avail . | tail -n 1) * 9 / 10)) ] || exit 0
if [ -d "$from" ]; then
  mkdir _data; chown --reference="$from/" _data; chmod --reference="$from/" _data
  find "$from/" ${ownEntries} -exec cp -ax -t _data {} +
else cp -aL "$from" _data; fi 2>/dev/null
say copied yes`;
    const job = { title: `copy ${backup.volume} for comparison`, text };
    if (!present || !(await runJob(context, host.session.connection, job, signal)).fields.has("copied"))
      return untried(
        `${fault}, and ${host.name} has no ${present ? "room for a copy of its data" : "task of it"} to compare with`,
      );
  }
  // Half the time, so that a slow start is not held against the backup.
  const second = await start(first.state === "unready" ? 30_000 : undefined);
  if (second.state !== "ready")
    return untried(`${fault}, and it does not come up on a copy of its present data either`);
  const titles = standIns.map(({ backup }) => `${backup.id} of ${backup.volume}`).join(", ");
  throw new BeltError(
    "volume.failed",
    `on the backup ${titles}, ${service.name} ${first.text}. On a copy of its present data, it ${second.text}`,
    {
      hint: `A database needs the label ${backupLabels.method}=stop or ${backupLabels.dump}. Make a new backup: ${belt("volume backup", ...standIns.map(({ backup }) => backup.volume))}`,
    },
  );
}
