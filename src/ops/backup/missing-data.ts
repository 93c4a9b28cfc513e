/**
 * Finds the services whose data a restored swarm lacks. They are halted before the swarm starts, when neither all machines nor the store can
 * be asked; what proves needless once the cluster is up is then started.
 */
import path from "node:path";
import { answerDeadlineMs, type ClusterContext, emit, reach } from "../../core/context.ts";
import { isBackupOf } from "../../core/data/backup-names.ts";
import { diskMountsOf, keptMounts, movedLabel } from "../../core/data/holdings.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { isSourceOf, type SpecMount } from "../../core/data/mounts.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Backup } from "../../state/bundle.ts";
import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { haltOf, type LackedData } from "../../swarm/tasks/data-spec.ts";
import { judgeAll } from "../../swarm/tasks/judge.ts";
import { forAll, mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { parsePlainYaml } from "../../util/text/plain-yaml.ts";
import { readCatalog, recordBackups } from "../volumes/backup/catalog.ts";
import { haltAll, hasFinished, homesOf, mayBeBackedUp, mayRunOn, restorableData } from "../volumes/backup/halting.ts";
import type { VolumeBackup } from "../volumes/backup/restic.ts";
import { wasInUse } from "../volumes/backup/restore-choice.ts";
import { type Arrivals, restoreCommand, startWaiting, unitOf, type Waiting } from "../volumes/backup/waiting.ts";
import { type Mounter, type Survey, survey } from "../volumes/survey.ts";
import { roleOf, serviceIdOf, type VolumeHost } from "../volumes/volume-host.ts";
import { backupFolder, backupsIn } from "./store.ts";

/** A machine that has answered before the swarm starts. Only a surviving worker has a node's id. */
export interface Witness extends Pick<VolumeHost, "name" | "session" | "volumes"> {
  readonly nodeId: string;
}

/** Whether the cluster may have backups of volumes. The swarm's own record cannot tell: it may be older than the first one. */
export function mayHaveVolumeBackups({ spec }: ClusterContext, { clusterFile }: Backup): boolean {
  if (spec.backup?.volumes) return true;
  const former = parsePlainYaml(clusterFile); // a copy may have another file
  return former.kind === "documents" && Object(former.documents[0]).backup?.volumes !== undefined;
}

/** Asks machines what they have. The data of one that does not answer counts as missing. */
export async function askMachines(
  context: ClusterContext,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly Witness[]> {
  const answers = await mapBounded(machines, maxQueriesAtOnce, async (machine): Promise<Witness> => {
    const session = await reach(context, machine, signal, answerDeadlineMs);
    const { engine } = session;
    const [{ swarm }, volumes] = await Promise.all([engine.info(signal), engine.storage.volumes(signal)]);
    return { name: machine.name, session, volumes, nodeId: swarm.isManager ? "" : swarm.nodeId };
  });
  signal.throwIfAborted();
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
}

/** Halts the stacks whose data is not where their tasks ran, and tells whether there are any. */
export async function haltWithoutData(
  context: ClusterContext,
  { engine, witnesses }: { readonly engine: Engine; readonly witnesses: readonly Witness[] },
  signal: AbortSignal,
): Promise<boolean> {
  const work = await readEvidence(engine, signal);
  const disks = context.spec.machines.flatMap(({ name }) => diskMountsOf(context.spec, name));
  const survives = ({ id }: SwarmNode): boolean => witnesses.some(({ nodeId }) => nodeId === id);
  const all = await forAll(judgeAll(work), async (judged) => {
    const spec = (await engine.services.specs(judged.service.id, signal))?.spec ?? {};
    const homes = homesOf(judged, spec, work);
    const lacks: LackedData[] = [];
    let hasSome = false;
    for (const { name, mount } of restorableData(spec).filter((one) => mayBeBackedUp(spec, one, disks)))
      for (const home of homes.length > 0 ? homes : [undefined]) {
        const machine = home ? machineNameOf(home) : "";
        const asked = witnesses.filter((one) => !home || one.name === machine);
        // A folder that is empty on a surviving worker has not lost anything. A volume may have been moved since the backup.
        const isKept = home && survives(home) && (mount?.kind !== "volume" || mount.hostPath !== undefined);
        if (isKept || (await forAll(asked, (one) => hasData(one, mount, name, signal))).includes(true)) hasSome = true;
        else lacks.push({ name, machine });
      }
    const lost = homes.filter((home) => lacks.some(({ machine }) => machine === machineNameOf(home)));
    const kept = mayRunOn(judged, spec, homes, lost) ? homes.filter((one) => survives(one) && !lost.includes(one)) : [];
    const isPartial = kept.length > 0 && kept.length + lost.length === homes.length;
    return { ...judged, spec, homes, lacks, hasSome, kept: isPartial ? kept : [] };
  });
  // Any write would run a finished job again.
  const unfinished = all.filter((one) => !hasFinished(one));
  const units = new Set(
    unfinished.flatMap(({ spec, lacks, kept }) => (lacks.length > 0 && kept.length === 0 ? unitOf(spec) : [])),
  );
  const halted = unfinished.filter(({ service, spec, homes, lacks, hasSome }) => {
    // Once stopped, a service might start again on a node without its files.
    const isWithItsData = hasSome || (keptMounts(service).length > 0 && homes.some(survives));
    return lacks.length > 0 || (units.has(unitOf(spec)) && !isWithItsData);
  });
  const command = restoreCommand(
    halted.flatMap(({ lacks }) => lacks),
    !all.some(({ hasSome }) => hasSome),
  );
  await haltAll(context, engine, { halted, nodes: work.nodes, command }, signal);
  if (halted.length === 0) return false;
  const keptBy = new Map(halted.map(({ service, kept }) => [service.id, kept]));
  const mayStay = (serviceId: string, nodeId: string): boolean =>
    keptBy.get(serviceId)?.some(({ id }) => !nodeId || id === nodeId) ?? true;
  await until(context, "the swarm did not give up the tasks whose data is missing", signal, async (inner) =>
    (await engine.tasks.history(inner)).every(
      ({ serviceId, nodeId, isEnding, state }) =>
        mayStay(serviceId, nodeId) || isEnding || /complete|failed|rejected/.test(state),
    ),
  );
  return true;
}

/** Starts the stacks whose data has turned up, as on a disk of a new worker, or has no backup. */
export async function startWithData(context: ClusterContext, backup: Backup, signal: AbortSignal): Promise<Waiting> {
  const seen = await survey(context, signal);
  const owners = seen.services.filter(({ service }) => service.goal.awaits?.length);
  const stored = owners.length > 0 ? await storedBackups(context, seen, backup, signal) : [];
  const restored: Arrivals["restored"][number][] = [];
  const lacks = new Map<string, readonly LackedData[]>();
  for (const owner of owners) {
    const halt = haltOf((await seen.managers.services.specs(owner.service.id, signal))?.spec ?? {});
    const own: LackedData[] = [];
    for (const data of halt?.lacks ?? []) {
      const { mount } = restorableData(owner.spec).find((one) => isBackupOf({ volume: data.name }, one)) ?? {};
      const backups = stored?.filter(
        (one) => isBackupOf(one, data) && (halt?.node !== "" || one.node === data.machine),
      );
      const newest = backups?.filter(({ at }) => at === backups[0]?.at) ?? [];
      const lastUsed = backups?.find(wasInUse) ?? (newest.length === 1 ? newest[0] : undefined);
      // The data may have moved after the swarm was backed up. A volume that nothing used may be a stale twin.
      const moved = newest.some(({ node }) => node === data.machine)
        ? undefined
        : newest.find((one) => (data.machine === "" || one.at > backup.swarm.at) && one.node === lastUsed?.node);
      const machine = followMarkers(seen.hosts, data) ?? moved?.node ?? data.machine;
      const host = seen.hosts.find(({ name }) => name === machine);
      if (host && !mayBeNew(seen, host, mount) && (await hasData(host, mount, data.name, signal))) {
        restored.push({ name: data.name, node: machine });
        own.push({ ...data, machine });
      } else if (backups === undefined || (newest.length === 0 && seen.silent.some(({ name }) => name === machine)))
        own.push(data);
      else if (newest.length > 0) own.push(...newest.map(({ volume }) => ({ name: volume, machine })));
      else
        emit(context, { event: "note", message: `${data.name} has no backup, so ${owner.name} does not wait for it` });
    }
    lacks.set(owner.name, own);
  }
  return await startWaiting(context, seen.managers, { restored, lacks }, signal);
}

/** The machine that has a volume after the moves that took it away from where it lacks. */
function followMarkers(hosts: readonly VolumeHost[], { name: source, machine }: LackedData): string | undefined {
  let at: string | undefined = machine;
  for (let moves = 0; moves < hosts.length; moves += 1) {
    const host = hosts.find(({ name }) => name === at);
    const volume = host?.volumes.find(({ name }) => isSourceOf({ source }, name));
    if (!volume) return undefined;
    if (roleOf(volume) !== "marker") return moves > 0 ? at : undefined;
    at = volume.labels[movedLabel];
  }
  return undefined;
}

/** The backups of volumes, the newest first; `undefined` if nobody can tell. */
async function storedBackups(
  context: ClusterContext,
  { record }: Survey,
  backup: Backup,
  signal: AbortSignal,
): Promise<readonly VolumeBackup[] | undefined> {
  const unknown = (why: string): undefined =>
    void emit(context, { event: "note", message: `all missing data counts as backed up, because ${why}` });
  try {
    const catalog = await readCatalog(context, signal);
    const { backups, newer, store } = catalog;
    if (newer) throw newer;
    await recordBackups(context, catalog, signal);
    if (backups.length > 0) return backups;
    // On another host, or below a new .belt, the same path is another folder.
    const mayBeElsewhere =
      store.folder !== undefined &&
      (await context.keyring.rotations()).isRestored &&
      (await backupsIn(backupFolder(path.dirname(store.folder)), backup.name, signal)).length === 0;
    if (!mayBeElsewhere && record.backups.length === 0) return [];
    return unknown(`${store.name} is empty, and may be the wrong place: check backup.volumes.to in the cluster file`);
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    return unknown(`the backups of volumes cannot be listed: ${error.message}`);
  }
}

/** Whether a service that does not wait may have created a mount's files since the restore. */
function mayBeNew({ services }: Survey, host: VolumeHost, mount: SpecMount | undefined): boolean {
  const waits = (id: string | undefined) => (one: Mounter) => one.service.id === id && one.service.goal.awaits;
  return host.usersOf(mount ? [mount.source] : []).some((user) => !services.some(waits(serviceIdOf(user))));
}

/** Whether a machine has a volume, or files in a mount's folder. A new disk has only empty folders. */
async function hasData(
  { session, volumes }: Pick<Witness, "session" | "volumes">,
  mount: SpecMount | undefined,
  source: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (mount?.hostPath === undefined)
    return volumes.some((one) => roleOf(one) === "volume" && isSourceOf({ source }, one.name));
  const text = `[ -z "$(find -H "$1" ! -type d -print -quit 2>/dev/null)" ] || say found yes`;
  const script = { title: "look for data", readOnly: true, text, args: [mount.hostPath] };
  return (await mustRunScript(session.connection, script, signal)).has("found");
}
