import { type ClusterContext, emit } from "../../../core/context.ts";
import { backupLabels } from "../../../core/data/backup-names.ts";
import { guardLabelOf } from "../../../core/data/mounts.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Held } from "../../../core/run/under-lock.ts";
import { hasOlderBackupWatcher } from "../../../core/shared/older-watchers.ts";
import type { Outcome } from "../../../state/result.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { haltOf } from "../../../swarm/tasks/data-spec.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { belt, findingLine } from "../../../util/finding.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { backupCommand, mostRecorded, updateVolumeRecord, type VolumeRecord } from "../record.ts";
import { hostOf, refuseMoving, type Survey, survey } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import { coverageFindings } from "./coverage.ts";
import { type Drafting, writeDraft } from "./draft.ts";
import { forgetOld, forgetScript } from "./forget.ts";
import { collapseOf, expiredOf, lackedBy, seriesIn } from "./history.ts";
import { resumeAbandoned, whileStopped, whileUnused } from "./pause.ts";
import { draftTag, isLocked, isStall, Restic, type VolumeBackup, wholeTag } from "./restic.ts";
import { methodsOf, mountedAs, select, type Unit } from "./select.ts";
import { storeOf } from "./store.ts";

/** How volumes are backed up. */
export interface VolumeBackupOptions {
  /** Accepts backups that have collapsed in size, so that retention goes on. */
  readonly acceptSize?: boolean | undefined;
  /** Deletes the backups of which the store has lost a part. */
  readonly forgetDamaged?: boolean | undefined;
}

/** What a backup of volumes would do. */
export interface VolumeBackupPlan {
  readonly store: string;
  readonly volumes: readonly Pick<VolumeBackup, "volume" | "node" | "method">[];
  readonly warnings: readonly string[];
  /** The backups that `keep` deletes afterwards. If they cannot be listed, a warning says so. */
  readonly expired?: readonly VolumeBackup[];
}

/** The result of a backup of volumes. */
export interface VolumeBackupOutcome extends Outcome {
  readonly store: string;
  readonly backups: readonly VolumeBackup[];
  /** Data without a backup, backups that have collapsed in size, and doubts about dump commands. */
  readonly warnings?: readonly string[];
}

/** What {@link backUpVolumes} would do. Throws the first thing that it would refuse. */
export async function planBackup(
  context: ClusterContext,
  names: readonly string[],
  signal: AbortSignal,
  { acceptSize, forgetDamaged }: VolumeBackupOptions = {},
): Promise<VolumeBackupPlan> {
  const store = await storeOf(context);
  const seen = await survey(context, signal);
  const { units, leftOut } = await select(context.spec, seen, names, signal);
  // Beside other volumes, these fail only a part of the run.
  if (units.length === 0) for (const [, refuse] of unreadable(seen, names)) refuse();
  let reader: VolumeHost | undefined;
  for (const { host } of units) if (!(await host.lacks("restic", signal))) reader = host;
  const all = units.flatMap((unit) => methodsOf(seen, unit).methods.map((one) => ({ ...one, node: unit.host.name })));
  const keep = units.length > 0 ? context.spec.backup?.volumes?.keep : undefined;
  const listing =
    keep && reader && (await new Restic(context, store, reader).list(signal).catch(() => signal.throwIfAborted()));
  const own = listing ? listing.backups.filter(({ cluster }) => cluster === context.spec.name) : [];
  const at = new Date(context.deps.clock.now()).toISOString();
  const coming = units.flatMap(({ host, sources }) =>
    sources.map((source) => ({ ...source, id: "", node: host.name, machineId: host.session.machine.id, at })),
  );
  const shrunk = seen.record.shrunk?.filter((one) => !(acceptSize && isAmong(units, one))) ?? [];
  const expired = new Set(shrunk.length > 0 ? [] : expiredOf([...coming, ...own], keep, at));
  return {
    store: store.name,
    expired: own.filter(({ id }) => expired.has(id)),
    volumes: all.map(({ volume, node, method }) => ({ volume, node, method })),
    warnings: [
      ...all.flatMap(({ warning }) => warning ?? []),
      ...gapsIn(context, seen, names, { backups: [...coming, ...seen.record.backups], leftOut, shrunk }),
      ...(keep && !listing ? [`the backups that keep: ${keep} would delete could not be listed`] : []),
      ...(forgetDamaged && seen.record.damaged ? [`Delete the damaged backups: ${seen.record.damaged}`] : []),
      ...seen.silent.map(({ why }) => why),
    ],
  };
}

/** Backs up the named volumes, or all. One that fails holds up no other. The lock is given up while no service is stopped. */
export async function backUpVolumes(
  held: Held,
  names: readonly string[],
  { acceptSize, forgetDamaged }: VolumeBackupOptions = {},
): Promise<VolumeBackupOutcome> {
  const { context, signal } = held;
  const results = new RunResults(context);
  const at = new Date(context.deps.clock.now()).toISOString();
  const attempt = async (machine: string, work: () => Promise<unknown>): Promise<void> => {
    try {
      await work();
    } catch (error) {
      if (signal.aborted || !isBeltError(error) || error.code === "guard.lock") throw error;
      results.report(machine, "volumes", error);
    }
  };
  let seen = await survey(context, signal);
  const halted = seen.services.filter(({ service }) => service.goal.haltedBy === backupCommand);
  for (const { name, spec } of halted)
    await attempt(machineOfHost(seen, haltOf(spec)?.node ?? ""), () => resumeAbandoned(held, seen.managers, name));
  await held.unlock();
  if (halted.length > 0) seen = await survey(context, signal);
  const store = await storeOf(context);
  const { units, leftOut } = await select(context.spec, seen, names, signal);
  for (const [machine, refuse] of unreadable(seen, names)) await attempt(machine, async () => refuse());
  const restics: Restic[] = [];
  const writers = [...new Set(units.map((unit) => unit.host))].map(
    (host) => new Restic(context, store, host, seen.hosts),
  );
  for (const restic of writers)
    await attempt(restic.host.name, () => restic.prepare(writers, signal).then(() => restics.push(restic)));
  const warnings: string[] = [];
  const warn = (message: string): void => void warnings.push(message);
  for (const { name, service } of names.length === 0 ? seen.services : [])
    if (service.goal.awaits?.length)
      warn(`${name} waits for its restore, so it gets no new backup. To go on: ${service.goal.haltedBy}`);
  const ownOf = (all: readonly VolumeBackup[]) => all.filter(({ cluster }) => cluster === context.spec.name);
  let earlier: readonly VolumeBackup[] | undefined;
  let readsAll = false;
  const written = new Map<VolumeBackup, Restic>();
  for (const restic of restics)
    await attempt(restic.host.name, async () => {
      if (results.failures.some(({ error }) => isLocked(error))) return;
      // After a stall, the machine's other volumes would each wait as long.
      const unlessStalled = (work: Promise<unknown>) =>
        work.catch((error: unknown) =>
          isStall(error) || isLocked(error) ? Promise.reject(error) : attempt(restic.host.name, () => work),
        );
      const mend = async (): Promise<void> => {
        readsAll = await restic.isDamaged(signal);
        if (!readsAll) return;
        const message = `${store.name} is damaged, so its index is rebuilt, and all files are read again`;
        emit(context, { event: "note", message });
        await restic.repairIndex(signal);
      };
      if (!earlier) await unlessStalled(mend());
      earlier ??= acceptSize ? [] : ownOf((await restic.list(signal)).backups);
      const taking = { ...held, restic, at, readsAll, warn, earlier };
      for (const unit of units.filter(({ host }) => host === restic.host))
        await unlessStalled(backUp(taking, seen, unit, (draft) => written.set(draft, restic)));
    });
  let backups: readonly VolumeBackup[] = [];
  let { record } = seen;
  const save = (change: Partial<VolumeRecord>): Promise<void> => {
    record = { ...record, ...change };
    return updateVolumeRecord(seen.managers, () => change, signal);
  };
  // A collapse no longer holds up retention once its data is gone, or wants no backup.
  const isCurrent = (one: Pick<VolumeBackup, "node" | "volume">): boolean =>
    isAmong(units, one) ||
    ((names.length > 0 || seen.silent.some(({ name }) => name === one.node)) &&
      (seen.record.shrunk ?? []).some((other) => isSame(one, other)));
  const last = [...written.values()].at(-1);
  if (last)
    await attempt(last.host.name, async () => {
      let all = await last.list(signal);
      let damaged = readsAll ? await last.damagedAmong(ownOf([...all.backups, ...all.drafts]), signal) : [];
      const going = damaged.filter((one) => forgetDamaged || all.drafts.includes(one));
      if (going.length > 0) {
        await last.run(
          {
            title: "remove damaged backups",
            text: forgetScript(
              going.map(({ id }) => id),
              false,
            ),
          },
          signal,
        );
        if (forgetDamaged) emit(context, { event: "note", message: `removed what was damaged: ${titlesOf(going)}` });
        [all, damaged] = [await last.list(signal), damaged.filter((one) => !going.includes(one))];
      }
      const own = ownOf(all.backups);
      backups = own.filter((one) => one.at === at);
      if (all.newer) throw all.newer;
      const newest = seriesIn(own).flatMap((series) => series.slice(0, 1));
      const shrunk = newest.flatMap((one) => {
        const { volume, node, shrunkFrom: from, storedBytes: to = 0 } = one;
        const isOpen = from !== undefined && isCurrent(one) && newest.find((other) => isSame(one, other)) === one;
        return isOpen ? { volume, node, from, to } : [];
      });
      const recorded = newest
        .slice(0, mostRecorded)
        .map(({ volume, node, machineId, id, at, aliases }) => ({ volume, node, machineId, id, at, aliases }));
      const older = all.backups.filter((one) => one.at !== at);
      const lacks = forgetDamaged ? undefined : lackedBy(store.name, older, record);
      await save({
        backups: recorded,
        shrunk,
        damaged: titlesOf(damaged) || undefined,
        store: { name: store.name, lacks },
      });
      // restic's tag ends with 0 even if it could not write.
      const lost = [...written.keys()].find((draft) => !backups.some((one) => isSame(one, draft)));
      if (lost) throw new BeltError("volume.failed", `${store.name} does not list the new backup of ${lost.volume}`);
      if (damaged.length > 0)
        throw new BeltError("volume.failed", `${store.name} has lost data of earlier backups: ${titlesOf(damaged)}`, {
          hint: `The new backups are stored. Make sure that nothing else deletes there, such as a bucket's lifecycle rule. Unless you can bring the files back: ${belt("volume backup --forget-damaged", ...names)}`,
        });
      if (readsAll && (await last.isDamaged(signal)))
        throw new BeltError(
          "volume.failed",
          `${store.name} has errors outside this cluster's backups, so none was removed`,
          {
            hint: "See them with restic check, or name a new place in backup.volumes.to.",
          },
        );
      await forgetOld({ context, signal, restic: last, at }, { own: shrunk.length > 0 ? [] : own, drafts: all.drafts });
    });
  if (names.length === 0) {
    // Without a label, what is left out may be only settings or a cache.
    const asking = seen.services.filter(({ spec }) => guardLabelOf(spec, backupLabels.method) !== undefined);
    const bare =
      units.length === 0 && leftOut.find(({ what, service }) => what && asking.some(({ name }) => name === service));
    const hint =
      "Give its service a local named volume or the label belt.backup.dump; belt.backup=off if it needs no backup.";
    if (bare)
      results.report(
        bare.node,
        "volumes",
        new BeltError("volume.failed", `nothing was backed up, although ${bare.what} has data`, { hint }),
      );
    await save({
      leftOut: leftOut.slice(0, mostRecorded),
      shrunk: record.shrunk?.filter(isCurrent),
      ...(results.failures.length === 0 && { backedUpAt: at }),
    });
  }
  for (const { volume, node, id, method, bytes, storedBytes = bytes } of backups)
    emit(context, {
      event: "note",
      machine: node,
      message: `backed up ${volume} (${bytesText(storedBytes)}, ${method}) as ${id}`,
    });
  warnings.push(...gapsIn(context, seen, names, record));
  if (
    record.shrunk?.length &&
    context.spec.backup?.volumes?.keep &&
    (await hasOlderBackupWatcher(context, seen.managers, signal))
  )
    warn(
      "a watcher runs belt 0.3, which removes old backups even after a collapse in size. Upgrade that watcher, or stop it",
    );
  for (const message of warnings) emit(context, { event: "note", message });
  results.changed = backups.length > 0;
  const machines = [...new Set([...written.values()].map(({ host }) => host.session.machine))];
  const again = quoteCommand([...backupCommand.split(" "), ...(acceptSize ? ["--accept-size"] : []), ...names]);
  return { ...conclude(context, results, machines, again), store: store.name, backups, warnings };
}

/** The machines on which a run of all backups cannot read everything, each with a call that throws the reason. */
function unreadable(seen: Survey, names: readonly string[]): readonly (readonly [string, () => unknown])[] {
  if (names.length > 0) return [];
  return [
    ...seen.silent.map(({ name }) => [name, () => hostOf(seen, name)] as const),
    ...seen.record.moves.map(({ from, volumes }) => [from, () => refuseMoving(seen, volumes)] as const),
  ];
}

function titlesOf(backups: readonly VolumeBackup[]): string {
  const titles = backups.slice(0, 10).map(({ id, volume, at }) => `${id} (${volume}, ${at.slice(0, 10)})`);
  return [...titles, ...(backups.length > 10 ? [`and ${backups.length - 10} more`] : [])].join(", ");
}

type Located = Pick<VolumeBackup, "node" | "volume">;

function isSame(one: Located, other: Located): boolean {
  return one.volume === other.volume && one.node === other.node;
}

function isAmong(units: readonly Unit[], { node, volume }: Located): boolean {
  return units.some(({ host, sources }) => host.name === node && sources.some((one) => one.volume === volume));
}

/** What `status` says with this record. A run of named volumes is not about the others. */
function gapsIn(
  { spec }: ClusterContext,
  { services, managers }: Survey,
  names: readonly string[],
  record: Pick<VolumeRecord, "backups" | "leftOut" | "shrunk" | "store">,
): readonly string[] {
  const placed = services.map((one) => ({
    ...one,
    machines: managers.observed.nodes
      .filter(({ id }) => one.tasks.some(({ nodeId }) => nodeId === id))
      .map(machineNameOf),
  }));
  return coverageFindings(spec, placed, { ...record, damaged: undefined })
    .filter(({ code }) => names.length === 0 || code === "backup.volumes-shrunk" || code === "backup.volumes-damaged")
    .map((found) => findingLine(found));
}

interface Taking extends Drafting, Held {
  /** The backups that new ones are compared with, the newest first. */
  readonly earlier: readonly VolumeBackup[];
}

async function backUp(taking: Taking, seen: Survey, unit: Unit, onWhole: (draft: VolumeBackup) => void): Promise<void> {
  const { context, signal, restic, earlier } = taking;
  const { host, sources } = unit;
  const work = `Back up ${sources.map(({ volume }) => volume).join(", ")} on ${host.name}`;
  emit(context, { event: "work-started", work });
  await host.read(signal);
  const { methods } = methodsOf(seen, unit);
  const drafts = new Map<string, VolumeBackup>();
  const write = async (some: typeof methods): Promise<void> => {
    for (const one of some) drafts.set(one.volume, await writeDraft(taking, one, drafts.get(one.volume)));
  };
  // For a service that stops, this first pass stores nearly all, so that the second has little to read.
  for (const one of methods)
    await (one.method === "idle"
      ? whileUnused({ host, volumes: mountedAs(host, one) }, () => write([one]), signal)
      : write([one]));
  const stopped = methods.filter(({ method }) => method === "stop");
  if (stopped.length > 0) {
    const volumes = stopped.flatMap((one) => mountedAs(host, one));
    await whileStopped(taking, { host, volumes, stopsIn: (now) => methodsOf(now, unit).stops }, () => write(stopped));
  }
  for (const draft of drafts.values()) {
    const namesakes = earlier.filter(({ volume }) => volume === draft.volume);
    // On a new machine, data continues that of the former one, unless that is still in use there.
    const isTwin = ({ node }: VolumeBackup): boolean =>
      seen.hosts.some(
        (other) =>
          other !== host && other.name === node && other.usersOf(mountedAs(other, draft)).some((one) => one.isRunning),
      );
    const series = namesakes.filter(({ machineId }) => machineId === draft.machineId);
    // A backup by belt 0.3 has no such size, and must not hide a collapse.
    const previous =
      series.find((one) => one.storedBytes !== undefined) ?? series[0] ?? namesakes.find((one) => !isTwin(one));
    const sizes = Object.entries({ storedBytes: draft.storedBytes, shrunkFrom: collapseOf(draft, previous) });
    const tags = [wholeTag, ...sizes.flatMap(([key, value]) => (value === undefined ? [] : `${key}=${value}`))];
    const text = `restic tag --quiet --remove ${draftTag} --add ${tags.join(" --add ")} ${draft.id}`;
    await restic.run({ title: "mark the backup as whole", text }, signal);
    onWhole(draft);
  }
  emit(context, { event: "work-finished", work, effect: "changed" });
}

/** The name of the machine with this host name; the host name itself if its node is gone. */
function machineOfHost({ managers }: Survey, hostname: string): string {
  return machineNameOf(managers.observed.nodes.find((node) => node.hostname === hostname) ?? { hostname });
}
