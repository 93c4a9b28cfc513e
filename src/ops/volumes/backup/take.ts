import { type ClusterContext, emit } from "../../../core/context.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Held } from "../../../core/run/under-lock.ts";
import type { Outcome } from "../../../state/result.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { haltOf, refuseHalted, resumedSpec } from "../../../swarm/tasks/data-spec.ts";
import { holdingSpec } from "../../../swarm/tasks/temporary-spec.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { parseKeep, superfluous } from "../../../util/retention.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { releaseReturned } from "../../drain/held-services.ts";
import { backupCommand, updateVolumeRecord } from "../record.ts";
import { ServiceGroup, usualStartMs } from "../services.ts";
import { hostOf, refuseMoving, type Survey, survey } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import { draftFlags, draftTag, Restic, type VolumeBackup, wholeTag } from "./restic.ts";
import { type Method, methodsOf, type Unit, unitsIn } from "./select.ts";
import { storeOf } from "./store.ts";

/** After so long, no command is at work on a draft any more, in milliseconds. */
const abandonedMs = 2 * 86_400_000;
const mostRecorded = 1000;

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
}

/** What {@link backUpVolumes} would do. Throws the first thing that it would refuse. */
export async function planBackup(
  context: ClusterContext,
  names: readonly string[],
  signal: AbortSignal,
): Promise<VolumeBackupPlan> {
  const store = await storeOf(context);
  const seen = await survey(context, signal);
  const { units, omitted } = unitsIn(seen, names);
  let reader: VolumeHost | undefined;
  for (const { host } of units) if (!(await host.lacks("restic", signal))) reader = host;
  const all = units.flatMap((unit) => methodsOf(seen, unit).methods.map((one) => ({ ...one, node: unit.host.name })));
  const keep = units.length > 0 ? context.spec.backup?.volumes?.keep : undefined;
  const listing =
    keep && reader && (await new Restic(context, store, reader).list(signal).catch(() => signal.throwIfAborted()));
  const own = listing ? listing.backups.filter(({ cluster }) => cluster === context.spec.name) : [];
  const at = new Date(context.deps.clock.now()).toISOString();
  const coming = units.flatMap(({ host, volumes }) =>
    volumes.map((volume) => ({ id: "", volume, machineId: host.session.machine.id, at })),
  );
  const expired = new Set(expiredOf([...coming, ...own], keep).map(({ id }) => id));
  return {
    store: store.name,
    expired: own.filter(({ id }) => expired.has(id)),
    volumes: all.map(({ volume, node, method }) => ({ volume, node, method })),
    warnings: [
      ...all.flatMap(({ warning }) => warning ?? []),
      ...omitted.map(omittedText),
      ...(keep && !listing ? [`the backups that keep: ${keep} would delete could not be listed`] : []),
      ...seen.silent.map(({ why }) => why),
    ],
  };
}

/** Backs up the named volumes, or all. One that fails holds up no other. The lock is given up while no service is stopped. */
export async function backUpVolumes(
  { context, aside, signal }: Held,
  names: readonly string[],
): Promise<VolumeBackupOutcome> {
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
  const halted = haltedIn(seen);
  for (const { name, spec } of halted)
    await attempt(machineOfHost(seen, haltOf(spec)?.node ?? ""), () => resume(context, seen, [name], signal));
  if (halted.length > 0) seen = await survey(context, signal);
  const store = await storeOf(context);
  const { units, omitted } = unitsIn(seen, names);
  for (const what of omitted) emit(context, { event: "note", message: omittedText(what) });
  for (const { name } of names.length === 0 ? seen.silent : []) await attempt(name, async () => hostOf(seen, name));
  for (const { from, volumes } of names.length === 0 ? seen.record.moves : [])
    await attempt(from, async () => refuseMoving(seen, volumes));
  const restics: Restic[] = [];
  const writers = [...new Set(units.map((unit) => unit.host))].map((host) => new Restic(context, store, host));
  for (const restic of writers)
    await attempt(restic.host.name, () => aside(restic.prepare(writers, signal)).then(() => restics.push(restic)));
  let readsAll = false;
  for (const restic of restics.slice(0, 1))
    await attempt(restic.host.name, async () => {
      readsAll = await aside(restic.isDamaged(signal));
      if (!readsAll) return;
      emit(context, {
        event: "note",
        message: `${store.name} is damaged, so its index is rebuilt, and all files are read again`,
      });
      await aside(restic.repairIndex(signal));
    });
  const worked: Restic[] = [];
  for (const restic of restics)
    for (const unit of units.filter(({ host }) => host === restic.host))
      await attempt(unit.host.name, () =>
        backUp({ context, aside, signal, restic, at, readsAll }, seen, unit).then(() => worked.push(restic)),
      );
  let backups: readonly VolumeBackup[] = [];
  const last = worked.at(-1);
  if (last)
    await attempt(last.host.name, async () => {
      const all = await aside(last.list(signal));
      const own = all.backups.filter(({ cluster }) => cluster === context.spec.name);
      backups = own.filter((one) => one.at === at);
      if (all.newer) throw all.newer;
      const newest = seriesIn(own).flatMap((series) => series.slice(0, 1));
      const recorded = newest
        .slice(0, mostRecorded)
        .map(({ volume, node, machineId, id, at }) => ({ volume, node, machineId, id, at }));
      await updateVolumeRecord(seen.managers, () => ({ backups: recorded }), signal);
      if (readsAll && (await aside(last.isDamaged(signal))))
        throw new BeltError("volume.failed", `${store.name} has lost data of earlier backups, so none was removed`, {
          hint: "Test the new backups: belt volume verify. Then find the damaged ones with restic check, and remove them with restic forget.",
        });
      await aside(forgetOld({ context, aside, signal, restic: last, at }, { own, drafts: all.drafts }));
    });
  if (names.length === 0 && results.failures.length === 0)
    await updateVolumeRecord(seen.managers, () => ({ backedUpAt: at }), signal);
  for (const { volume, node, id, method, bytes } of backups)
    emit(context, {
      event: "note",
      machine: node,
      message: `backed up ${volume} (${bytesText(bytes)}, ${method}) as ${id}`,
    });
  results.changed = backups.length > 0;
  const machines = [...new Set(worked.map(({ host }) => host.session.machine))];
  return { ...conclude(context, results, machines, [backupCommand, ...names].join(" ")), store: store.name, backups };
}

function omittedText(what: string): string {
  return `the ${what} is not backed up: only named volumes on a machine's own disks are`;
}

interface Taking extends Pick<Held, "aside" | "context" | "signal"> {
  readonly restic: Restic;
  readonly at: string;
  /** Whether files are read even if an earlier backup has them. */
  readonly readsAll?: boolean;
}

async function backUp(taking: Taking, first: Survey, { host, volumes }: Unit): Promise<void> {
  const { context, aside, signal, restic } = taking;
  const work = `Back up ${volumes.join(", ")} on ${host.name}`;
  emit(context, { event: "work-started", work });
  const { methods } = methodsOf(first, { host: await host.read(signal), volumes });
  for (const message of methods.flatMap(({ warning }) => warning ?? [])) emit(context, { event: "note", message });
  const drafts = new Map<string, string>();
  const sizes = new Map<string, number>();
  const write = async (method: Method, isLive: boolean): Promise<void> => {
    const bytes = sizes.get(method.volume) ?? (await host.measure([method.volume], signal)).bytes;
    sizes.set(method.volume, bytes);
    drafts.set(
      method.volume,
      await writeDraft(drafts.has(method.volume) ? { ...taking, readsAll: false } : taking, {
        ...method,
        bytes,
        isLive,
      }),
    );
  };
  // For a service that stops, this first pass stores nearly all, so that the second has little to read.
  for (const method of methods) await aside(write(method, method.method !== "idle"));
  const stopped = methods.filter(({ method }) => method === "stop");
  if (stopped.length > 0) {
    const seen = await survey(context, signal); // other commands may have run meanwhile
    const { stops } = methodsOf(seen, { host: await host.read(signal), volumes });
    for (const { spec } of stops) refuseHalted(spec);
    const names = stops.map(({ name }) => name);
    emit(context, { event: "note", message: `stopping ${names.join(", ")} for the backup` });
    try {
      const halt = { volumes: stopped.map(({ volume }) => volume), command: backupCommand };
      await new ServiceGroup(context, seen.managers, names).halt(host, halt, signal);
      for (const method of stopped) await write(method, false);
    } finally {
      await resume(context, seen, names, signal.aborted ? new AbortController().signal : signal);
    }
  }
  const text = `limit=120; restic tag --quiet --remove ${draftTag} --add ${wholeTag} ${[...drafts.values()].join(" ")}`;
  await restic.run({ title: "mark the backup as whole", text }, signal);
  emit(context, { event: "work-finished", work, effect: "changed" });
}

/** Resolves with the snapshot's id. */
async function writeDraft(
  { context, restic, at, signal, readsAll }: Taking,
  { volume, method, dump, bytes, isLive }: Method & { readonly bytes: number; readonly isLive: boolean },
): Promise<string> {
  const { host } = restic;
  const flags = draftFlags({
    volume,
    method,
    bytes,
    at,
    cluster: context.spec.name,
    node: host.name,
    machineId: host.session.machine.id,
  });
  const backup = `restic backup ${readsAll ? "--force" : ""} ${flags}`;
  // Without pipefail, a dump that is piped through gzip would always succeed.
  const command = `if (set -o pipefail) 2>/dev/null; then set -o pipefail; fi\n${dump?.command}`;
  const ofDump = `{ ${quoteCommand(["docker", "exec", dump?.container ?? "", "sh", "-c", command])} 2>"$job/errors"; echo $? >"$job/code"; } |
  ${backup} --quiet --json --stdin --stdin-filename dump >"$job/out" 2>"$job/restic"
code=$?
case $(cat "$job/code") in 0|141) ;; *) echo "the dump command exited with code $(cat "$job/code")"; tail -n 2 "$job/errors"; code=1 ;; esac
[ $code$(cat "$job/code") = 00 ] || { grep -v '^{' "$job/restic" | tail -n 1; exit 1; }
! grep -q '"total_bytes_processed":0,' "$job/out" || { echo "the dump command printed nothing"; exit 1; }
id=$(grep -o '"snapshot_id":"[0-9a-f]*' "$job/out") && say id "\${id##*\\"}"`;
  const text = dump ? ofDump : filesScript(backup, host.pathOf(volume), isLive);
  const id = field(await restic.run({ title: `back up ${volume}`, text }, signal), "id");
  if (/^[0-9a-f]{8,}$/.test(id)) return id;
  throw new BeltError("volume.failed", `${host.name}: restic has made no snapshot of ${volume}`);
}

/**
 * Runs the command `backup` on a folder, and reports the snapshot's `id`. restic ends with 3 if a file could not be read, also if that has
 * only vanished. Only its plain text tells which: from 0.16.3 to 0.17.0, its JSON leaves out the cause.
 */
export function filesScript(backup: string, folder: string, isLive: boolean): string {
  // The cause ends the line, so that no file's name can pass for it.
  const vanished = "^error: .*: no such file or directory$";
  const harmless =
    "^Warning: (at least one source file could not be read|failed to read all source data during backup)$|^can not obtain extended attribute .*:$";
  const forgive = `if [ $code = 3 ] && grep -q '${vanished}' "$job/errors"; then
  sed -i -E '/^error: .*tree [0-9a-f]+ could not be loaded/b; /${vanished}|${harmless}/d' "$job/errors" && [ ! -s "$job/errors" ] && code=0
fi`;
  return `folder=$(readlink -e ${quoteArgument(folder)}) && cd "$folder/.." && sync -f "$folder" || { echo "its folder is missing"; exit 1; }
inode=$(stat -c %i "$folder")
${backup} -- "\${folder##*/}" >"$job/out" 2>"$job/errors"
code=$?
${isLive ? forgive : ""}
[ $code = 0 ] || { tail -n 4 "$job/errors"; exit 1; }
[ "$inode" = "$(stat -c %i "$folder")" ] || { echo "it was moved or replaced meanwhile"; exit 1; }
say id "$(sed -n 's/^snapshot \\([0-9a-f]*\\) saved$/\\1/p' "$job/out")"`;
}

/** The services that a backup has stopped. */
function haltedIn({ services }: Survey): Survey["services"] {
  return services.filter(({ service }) => service.goal.haltedBy === backupCommand);
}

/** Starts services again that a backup has stopped, on the node with their data. */
export async function resume(
  context: ClusterContext,
  seen: Pick<Survey, "managers">,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { managers } = seen;
  const group = new ServiceGroup(context, managers, names);
  await group.change((spec) => {
    const node = haltOf(spec)?.node;
    if (!node) return spec;
    const machine = machineOfHost(seen, node);
    const named = machine !== node && { machines: [machine] };
    return holdingSpec(resumedSpec(spec), { homes: [node], ...named, constraints: [`node.hostname==${node}`] });
  }, signal);
  const verdict = await group.judge(names, usualStartMs, signal);
  if (typeof verdict === "string")
    throw new BeltError("volume.failed", `after its backup, ${verdict}`, {
      hint: `See its tasks: belt ps ${names.join(" ")}`,
    });
  await releaseReturned(context, managers, signal);
}

/** The name of the machine with this host name; the host name itself if its node is gone. */
function machineOfHost({ managers }: Pick<Survey, "managers">, hostname: string): string {
  return machineNameOf(managers.observed.nodes.find((node) => node.hostname === hostname) ?? { hostname });
}

/** By machine, so that the backups of an empty volume on a successor never push out those of the machine that was lost. */
function seriesIn<T extends Dated>(backups: readonly T[]): readonly (readonly T[])[] {
  return [...Map.groupBy(backups, ({ volume, machineId }) => `${volume} ${machineId}`).values()];
}

type Dated = Pick<VolumeBackup, "at" | "id" | "machineId" | "volume">;

function expiredOf(backups: readonly Dated[], keep: string | undefined): readonly { readonly id: string }[] {
  const timed = (series: readonly Dated[]) => series.map(({ id, at }) => ({ id, at: Date.parse(at) }));
  return keep === undefined ? [] : seriesIn(backups).flatMap((series) => superfluous(timed(series), parseKeep(keep)));
}

async function forgetOld(
  { context, restic, at, signal }: Taking,
  { own, drafts }: Readonly<Record<"own" | "drafts", readonly VolumeBackup[]>>,
): Promise<void> {
  const { keep } = context.spec.backup?.volumes ?? {};
  const old = expiredOf(own, keep);
  const spent = drafts.filter((one) => one.at === at || Date.parse(at) - Date.parse(one.at) > abandonedMs);
  if (old.length + spent.length === 0) return;
  const text = `restic forget --quiet ${old.length > 0 ? "--prune" : ""} ${[...old, ...spent].map(({ id }) => id).join(" ")}`;
  await restic.run({ title: "remove old backups", text }, signal);
  if (old.length > 0)
    emit(context, {
      event: "note",
      message: `removed what keep: ${keep} does not keep: ${old.map(({ id }) => id).join(", ")}`,
    });
}
