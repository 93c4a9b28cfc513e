/** Restores backups in place: stages the data out of the clients' reach, stops the services, exchanges the data, and starts them. */
import { type ClusterContext, emit } from "../../../core/context.ts";
import { backupLabels, dataOf } from "../../../core/data/backup-names.ts";
import { guardLabelOf } from "../../../core/data/mounts.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Outcome } from "../../../state/result.ts";
import { haltOf } from "../../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { BeltError, isBeltError, messageOf } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { runJob } from "../job.ts";
import { ServiceGroup, usualStartMs } from "../services.ts";
import type { Mounter } from "../survey.ts";
import { copyLabels, oldName } from "../volume-host.ts";
import { type Catalog, readCatalog, recordBackups } from "./catalog.ts";
import { fetchBackup } from "./fetch.ts";
import { loadDump, loadIsolated, rejected, runningContainer } from "./load.ts";
import { isLoneDump, isOn, isWaiting, mountsWith, uses } from "./owners.ts";
import { Restic, type VolumeBackup } from "./restic.ts";
import {
  besideCommand,
  type Delivery,
  type Item,
  noteSetbacks,
  planDeliveries,
  throwFirst,
  type VolumeRestore,
} from "./restore-plan.ts";
import { strictCommand } from "./strict-shell.ts";
import { startWaiting } from "./waiting.ts";

export type { VolumeRestore };

/** One volume or bind mount of a restore. */
export interface RestoredVolume {
  readonly name: string;
  readonly node: string;
  readonly backup: VolumeBackup;
  /** Whether a volume of that name has files there, or is in use. */
  readonly replaces: boolean;
  /** The services that are stopped, and started on it. */
  readonly services: readonly string[];
}

/** What {@link restoreVolumes} would do. Throws what it would refuse, except the lack of consent. */
export async function planRestore(
  context: ClusterContext,
  wish: VolumeRestore,
  signal: AbortSignal,
): Promise<readonly RestoredVolume[]> {
  const { deliveries, refused } = await planDeliveries(context, await readCatalog(context, signal), wish, signal);
  noteSetbacks(context, refused);
  for (const { name, backup, loader } of deliveries.flatMap(({ items }) => items)) {
    if (!loader || isLoneDump({ volume: name })) continue;
    const message = `if ${loader.name} cannot load its dump in isolation, its clients can reach it during the load. To try that first: ${belt("volume verify", backup.volume, "--backup", backup.id)}`;
    emit(context, { event: "note", message });
  }
  return deliveries.flatMap(volumesOf);
}

/** Restores volumes. One that fails holds up only those that share a service with it. */
export async function restoreVolumes(
  context: ClusterContext,
  wish: VolumeRestore,
  signal: AbortSignal,
): Promise<Outcome & { readonly volumes: readonly RestoredVolume[] }> {
  const results = new RunResults(context);
  const catalog = await readCatalog(context, signal);
  const { managers } = catalog.seen;
  const { timeoutMs = usualStartMs } = wish;
  const { deliveries, refused } = await planDeliveries(context, catalog, wish, signal);
  if (!wish.replace) refuseReplacing(deliveries.flatMap(volumesOf));
  await recordBackups(context, catalog, signal);
  const setbacks = [...refused];
  const done: Delivery[] = [];
  for (const delivery of deliveries) {
    const [node, names] = [delivery.host.name, delivery.items.map(({ backup }) => backup.volume)];
    const command = commandFor(names, { ...wish, node });
    try {
      await deliver({ ...delivery, context, catalog, command, timeoutMs, isStrict: !wish.allowDataLoss }, signal);
      done.push(delivery);
    } catch (error) {
      if (signal.aborted || !isBeltError(error) || error.code === "guard.lock") throw error;
      setbacks.push({ node, names, error });
    }
  }
  const volumes = done.flatMap(volumesOf);
  const restored = volumes.flatMap((one) => [
    one,
    ...((!wish.as && one.backup.aliases) || []).map((name) => ({ ...one, name })),
  ]);
  const { started } = await startWaiting(context, managers, { restored }, signal);
  const judging = done.map(async (delivery) => {
    const owners = expectedOf(delivery).filter((name) => started.includes(name));
    const verdict =
      owners.length > 0 && (await new ServiceGroup(context, managers, owners).awaitSteady(owners, timeoutMs, signal));
    if (typeof verdict === "string")
      setbacks.push({ node: delivery.host.name, names: [], error: failedAfter(verdict, owners) });
  });
  await Promise.all(judging);
  if (done.length === 0 || wish.volumes?.length) throwFirst(context, setbacks);
  for (const { node, error } of setbacks) results.report(node, "volumes", error);
  results.changed = done.length > 0;
  // Running --mounted again would also replace what is back in use.
  const rest = [...new Set(setbacks.flatMap(({ names }) => names))];
  const machines = setbacks.length > 0 ? [...new Set(done.map(({ host }) => host.session.machine))] : [];
  return { ...conclude(context, results, machines, rest.length > 0 ? commandFor(rest, wish) : "belt status"), volumes };
}

function volumesOf({ host, items }: Delivery): readonly RestoredVolume[] {
  return items.map(({ name, backup, replaces, services }) => ({
    name,
    node: host.name,
    backup,
    replaces,
    services: isLoneDump({ volume: name }) ? [] : services.map((one) => one.name),
  }));
}

/** The names of the services that must run once they are started. */
function expectedOf({ host: { node }, services }: Pick<Delivery, "host" | "services">): readonly string[] {
  return services.flatMap(({ name, desired, service }) =>
    node && isOpen(node) && desired > 0 && !service.goal.isJob ? name : [],
  );
}

function commandFor(names: readonly string[], { backup, node, as, allowDataLoss }: VolumeRestore): string {
  const flags = Object.entries({ backup, node, as }).flatMap(([key, value]) => (value ? [`--${key}`, value] : []));
  return String(
    belt("volume restore", ...names, ...flags, "--replace", ...(allowDataLoss ? ["--allow-data-loss"] : [])),
  );
}

function failedAfter(what: string, [service]: readonly string[], cause?: unknown): BeltError {
  const hint = `See what the service says: belt logs ${service}. Other backups: belt volume backups`;
  return new BeltError("volume.failed", `after the restore, ${what}`, { hint, cause });
}

/** @throws BeltError `guard.data` if one of these volumes replaces data. */
function refuseReplacing(volumes: readonly RestoredVolume[]): void {
  const replaced = volumes.filter(({ replaces }) => replaces);
  const [first] = replaced;
  if (first)
    throw new BeltError(
      "guard.data",
      `the restore would replace the data in ${replaced.map(({ name, node }) => `${name} on ${node}`).join(", ")}`,
      {
        hint: `To allow that, and keep the present data under another name, add --replace.\nTo restore into a new volume: ${besideCommand(first.backup, first.node)}`,
      },
    );
}

interface Delivering extends Delivery {
  readonly context: ClusterContext;
  readonly catalog: Catalog;
  /** The command that finishes it after an interruption. */
  readonly command: string;
  readonly timeoutMs: number;
  readonly isStrict: boolean;
}

interface Staged extends Item {
  readonly stage: string;
}

/** A dump that only the service's own task can load. */
type OpenLoad = Staged & { readonly loader: Mounter };

async function deliver(delivering: Delivering, signal: AbortSignal): Promise<void> {
  const { context, catalog, host, items } = delivering;
  const note = (message: string): void => emit(context, { event: "note", machine: host.name, message });
  const staged: Staged[] = [];
  try {
    for (const item of items) {
      const { backup, site, loader, path } = item;
      const work = `Fetch ${backup.id} of ${backup.volume}, from ${backup.at.slice(0, 19)}Z`;
      emit(context, { event: "work-started", work });
      const stage = await site.open(signal);
      staged.push({ ...item, stage });
      const asFile = backup.method === "dump" ? !loader : path === undefined;
      await fetchBackup(new Restic(context, catalog.store, host), backup, { stage, asFile }, signal);
      emit(context, { event: "work-finished", work, effect: "changed" });
      if (backup.method === "live")
        note(`${backup.id} was copied while ${backup.volume} was in use, so a database in it may not open`);
    }
    const open: OpenLoad[] = [];
    for (const { loader, ...item } of staged) {
      if (!loader) continue;
      if (isLoneDump({ volume: item.name })) return await loadAlone(delivering, { ...item, loader }, signal);
      const why = await loadStaged(delivering, { ...item, loader }, staged, signal);
      if (why === undefined) continue;
      // Starting it here would take its tasks from the other nodes.
      if (haltOf(loader.spec)?.node === "")
        throw new BeltError("volume.failed", `${why}, and ${loader.name} has data on other nodes too`, {
          hint: `To get the dump as a file in a new volume: ${besideCommand(item.backup, host.name)}`,
        });
      note(`${why}. So ${loader.name} starts empty and loads the dump itself, and its clients can reach it meanwhile`);
      const text = `find ${quoteArgument(item.stage)}/_data -mindepth 1 -delete`;
      await runJob(context, host.session.connection, { title: `empty ${item.stage}`, text }, signal);
      open.push({ ...item, loader });
    }
    await exchange(delivering, open, signal);
  } finally {
    for (const { site } of staged) await site.discard(signal).catch(() => {}); // the next try removes it
  }
}

/** Loads a dump into its stage. Resolves with why that cannot be done in isolation, if it cannot. */
async function loadStaged(
  { context, catalog, host, command, timeoutMs, isStrict }: Delivering,
  { name, stage, backup, loader: service }: OpenLoad,
  all: readonly Staged[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const work = `Load ${backup.id} in a throwaway task of ${service.name}`;
  emit(context, { event: "work-started", work });
  const standIns = all.map((one) => ({
    ...one,
    mounts: mountsWith(service, { ...one.backup, volume: one.name }),
    isEmpty: one.name === name,
  }));
  const trial = { managers: catalog.seen.managers, host, service, standIns, stage, timeoutMs, isKept: true, isStrict };
  const why = await loadIsolated(context, trial, signal).catch((cause: unknown) => {
    if (!isBeltError(cause, "volume.failed", "task.failed")) throw cause;
    throw new BeltError("volume.failed", `${cause.message}. ${service.name} and its data are as they were`, {
      hint: `Correct that, or choose another backup: ${belt("volume backups", backup.volume)}${cause.message.includes(rejected) ? `\nTo restore what does load: ${command} --allow-data-loss` : ""}`,
      cause,
    });
  });
  emit(context, { event: "work-finished", work, effect: "changed" });
  const staged = standIns.flatMap(({ mounts }) => mounts.map(({ target }) => target));
  const others = dataOf(service.spec).flatMap(({ mount }) =>
    mount && !staged.includes(mount.target) ? mount.target : [],
  );
  const message = `whatever the load wrote to ${others.join(", ")} is not kept, since that is not being restored`;
  if (why === undefined && others.length > 0) emit(context, { event: "note", machine: host.name, message });
  return why;
}

/** Loads a dump that has no volume in the running task. The former data can only be kept as another dump. */
async function loadAlone(
  { context, host }: Delivering,
  { name, stage, backup, loader: service }: OpenLoad,
  signal: AbortSignal,
): Promise<void> {
  const container = await runningContainer(host, service, signal);
  const kept = oldName(`${service.name}-dump`, context.deps.clock.now());
  const dump = strictCommand(guardLabelOf(service.spec, backupLabels.dump) ?? "false");
  const text = `${quoteCommand(["docker", "exec", container, ...dump])} >${quoteArgument(stage)}/_data/dump && sync -f ${quoteArgument(stage)}`;
  await runJob(
    context,
    host.session.connection,
    { title: `dump the present data of ${service.name}`, text },
    signal,
  ).catch((cause: unknown) => {
    if (!isBeltError(cause, "volume.failed")) throw cause;
    throw new BeltError("volume.failed", `${cause.message}. It could not be kept, so nothing was loaded`, {
      hint: `To get the backup as a file in a new volume: ${besideCommand(backup, host.name)}`,
      cause,
    });
  });
  await context.lock.assertHeld();
  const create = quoteCommand(["docker", "volume", "create", `--label=${copyLabels.replaced}=${name}`, kept]);
  const keep = `to=$(docker volume inspect -f '{{.Mountpoint}}' "$(${create})") && mv ${quoteArgument(stage)}/_data/dump "$to/"`;
  await runJob(context, host.session.connection, { title: `create ${kept}`, text: keep }, signal);
  const message = `the former data of ${name} is in ${kept} as a dump`;
  emit(context, { event: "note", machine: host.name, message });
  await recorded(context, name, () => loadDump(context, { host, service, container, stage }, signal));
}

/** An open intent makes `status` say so, if belt is killed while a database is half loaded. */
async function recorded({ journal }: ClusterContext, name: string, work: () => Promise<unknown>): Promise<void> {
  const on = `volume ${name}`;
  await journal.around("update", on, work);
  await journal.closeOpen((intent) => intent.on === on);
}

/** Puts the staged data in place. Services that ran before, and do not come up on it, get their former data back. */
async function exchange(delivering: Delivering, open: readonly OpenLoad[], signal: AbortSignal): Promise<void> {
  const { context, catalog, host, items, command, timeoutMs } = delivering;
  const note = (message: string): void => emit(context, { event: "note", machine: host.name, message });
  // Those that wait start with their stacks.
  const services = delivering.services.filter((one) => !isWaiting(one) || open.some(({ loader }) => loader === one));
  const names = services.map(({ name }) => name);
  const group = new ServiceGroup(context, catalog.seen.managers, names);
  const outer = items.filter(({ isInner }) => !isInner);
  const start = async (): Promise<void> => {
    await group.startOn(host, signal);
    const verdict = await group.judge(expectedOf({ host, services }), timeoutMs, signal);
    if (typeof verdict === "string") throw new BeltError("volume.failed", verdict);
  };
  /** Stops the services, and resolves with where their data is afterwards. */
  const setAside = async (): Promise<ReadonlyMap<Item, string>> => {
    await context.lock.assertHeld();
    const sources = (await host.read(signal)).containers.flatMap(({ mounts }) => mounts.map(({ source }) => source));
    await group.halt(host, { volumes: [...items.map(({ name, path }) => path ?? name), ...sources], command }, signal);
    const atMs = context.deps.clock.now();
    const places = new Map<Item, string>();
    for (const item of outer) {
      const place = await item.site.setAside(atMs, signal);
      if (place) places.set(item, place);
    }
    return places;
  };
  const swapIn = ({ site, name }: Item): Promise<void> =>
    site.swapIn(
      open.some((one) => one.name === name),
      signal,
    );
  for (const item of items) if (item.isInner) await swapIn(item);
  const kept = await setAside();
  for (const item of outer) await swapIn(item);
  try {
    await recorded(context, items[0]?.name ?? "", async () => {
      await start();
      for (const { loader: service, stage } of open)
        await loadDump(
          context,
          { host, service, stage, container: await runningContainer(host, service, signal) },
          signal,
        );
    });
  } catch (cause) {
    if (!isBeltError(cause, "volume.failed")) throw cause;
    if (kept.size < outer.length || services.some(({ running, desired }) => running < desired)) {
      // A database without its dump must not serve.
      if (open.length > 0 && services.some(isWaiting)) await group.halt(host, { volumes: [], command }, signal);
      const olds = [...kept.values()].map((place) => `; the former data is in ${place}`).join("");
      throw failedAfter(`${cause.message}${olds}`, names, cause);
    }
    const aside = [...(await setAside()).values()].join(", ");
    for (const [{ site }, place] of kept) await site.putBack(place, signal);
    const how = await start().then(
      () => "",
      (error: unknown) => `, but ${messageOf(error)}`,
    );
    throw failedAfter(
      `${cause.message}. The former data is back in place${how}; what was restored is in ${aside}`,
      names,
      cause,
    );
  }
  for (const [{ name, services: own }, place] of kept) {
    const late = own.some((one) => isOn(one, host))
      ? " and has all that was written since the backup, also during this restore"
      : "";
    note(`the former data of ${name} is in ${place}${late}`);
  }
  for (const one of catalog.seen.services)
    if (!delivering.services.includes(one) && items.some(({ name }) => uses(one, { volume: name })))
      note(`${one.name} was left as it is, and has no task with the restored volume`);
  if (delivering.services.length > 0 && host.node && !isOpen(host.node))
    note(`to start ${delivering.services.map(({ name }) => name).join(", ")}: belt swarm activate ${host.name}`);
}
