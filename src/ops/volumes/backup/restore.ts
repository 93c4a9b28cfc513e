import { type ClusterContext, emit } from "../../../core/context.ts";
import { guardLabelOf, isSourceOf } from "../../../core/data/mounts.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Outcome } from "../../../state/result.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { BeltError, isBeltError, messageOf } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { runJob } from "../job.ts";
import { ServiceGroup, usualStartMs, whyMisfit, whyUnstoppable } from "../services.ts";
import { hostOf, type Mounter, mountsAmong, refuseMoving, type Survey, servicesOn } from "../survey.ts";
import { copyLabels, incomingName, oldName, type VolumeHost } from "../volume-host.ts";
import { type BackupChoice, type Catalog, choose, readCatalog, requireRoom } from "./catalog.ts";
import { fetchBackup } from "./fetch.ts";
import { Restic, type VolumeBackup } from "./restic.ts";
import { backupLabels, containerOf } from "./select.ts";

/** What to restore, and where. Without `volumes`: each volume that a service mounts. */
export interface VolumeRestore extends BackupChoice {
  /** By default the machine that has the volume now, or else the one that the backup is from. */
  readonly node?: string | undefined;
  /** Another name for the one volume. */
  readonly as?: string | undefined;
  /** Whether a volume that has files may be replaced. It is kept under another name. */
  readonly replace?: boolean | undefined;
  /** How long services may take to run again, in milliseconds; 5 minutes by default. */
  readonly timeoutMs?: number | undefined;
}

/** One volume of a restore. */
export interface RestoredVolume {
  readonly name: string;
  readonly node: string;
  readonly backup: VolumeBackup;
  /** Whether a volume of that name has files there, or is in use. */
  readonly replaces: boolean;
  /** The services that are stopped, and started on it. */
  readonly services: readonly string[];
}

/** What is restored on one machine. */
interface Delivery {
  readonly host: VolumeHost;
  readonly volumes: readonly RestoredVolume[];
  readonly services: readonly Mounter[];
}

/** What {@link restoreVolumes} would do. Throws what it would refuse, except the lack of consent. */
export async function planRestore(
  context: ClusterContext,
  wish: VolumeRestore,
  signal: AbortSignal,
): Promise<readonly RestoredVolume[]> {
  return (await deliveriesFor(context, await readCatalog(context, signal), wish, signal)).flatMap(
    ({ volumes }) => volumes,
  );
}

/** Restores volumes. Services stop only once all files for their machine are there and compared. */
export async function restoreVolumes(
  context: ClusterContext,
  wish: VolumeRestore,
  signal: AbortSignal,
): Promise<Outcome & { readonly volumes: readonly RestoredVolume[] }> {
  const results = new RunResults(context);
  const catalog = await readCatalog(context, signal);
  const deliveries = await deliveriesFor(context, catalog, wish, signal);
  const volumes = deliveries.flatMap((one) => one.volumes);
  if (!wish.replace) refuseReplacing(volumes);
  const flags = Object.entries({ backup: wish.backup, node: wish.node, as: wish.as }).flatMap(([key, value]) =>
    value ? [`--${key}`, value] : [],
  );
  for (const delivery of deliveries) {
    const names = delivery.volumes.map(({ backup }) => backup.volume);
    const command = quoteCommand([
      "belt",
      "volume",
      "restore",
      ...names,
      ...flags,
      ...(wish.node ? [] : ["--node", delivery.host.name]),
      "--replace",
    ]);
    await deliver(context, catalog, { ...delivery, command, timeoutMs: wish.timeoutMs ?? usualStartMs }, signal);
    results.changed = true;
  }
  return { ...conclude(context, results, [], "belt volume ls"), volumes };
}

/** @throws BeltError `guard.data` if one of these volumes replaces data. */
function refuseReplacing(volumes: readonly RestoredVolume[]): void {
  const replaced = volumes.flatMap(({ name, node, replaces }) => (replaces ? `${name} on ${node}` : []));
  if (replaced.length > 0)
    throw new BeltError("guard.data", `the restore would replace the data in ${replaced.join(", ")}`, {
      hint: "To allow that, and keep the present data under another name: --replace. To restore into a new volume: --as NAME",
    });
}

async function deliveriesFor(
  context: ClusterContext,
  catalog: Catalog,
  wish: VolumeRestore,
  signal: AbortSignal,
): Promise<readonly Delivery[]> {
  const { seen } = catalog;
  if (wish.as !== undefined && (wish.volumes?.length !== 1 || !/^[a-zA-Z0-9][\w.-]{1,199}$/.test(wish.as)))
    throw new BeltError("usage.invalid", "--as takes the new name of one volume: 2 to 200 letters, digits and _.-", {
      hint: "For example: belt volume restore shop_db --as shop_db-monday",
    });
  const isMounted = ({ volume }: VolumeBackup): boolean =>
    seen.services.some((one) => mountsAmong(one, [volume]).length > 0);
  const chosen = choose(catalog, context.spec.name, wish).filter((one) => wish.volumes?.length || isMounted(one));
  const placed = [...Map.groupBy(chosen, ({ volume }) => volume).values()].map((twins) => place(seen, twins, wish));
  for (const { backup } of wish.backup === undefined ? placed : []) {
    // A service that has started on an empty volume is backed up too.
    const former = catalog.backups.find(
      (one) => one.volume === backup.volume && one.machineId !== backup.machineId && one.at < backup.at,
    );
    const message = `the newest backup of ${backup.volume} is ${backup.id}. For the last one from its former machine (${former?.node}, ${former?.at}): --backup ${former?.id}`;
    if (former) emit(context, { event: "note", message });
  }
  const deliveries: Delivery[] = [];
  for (const [host, some] of Map.groupBy(placed, (one) => one.host))
    deliveries.push(
      await checkDelivery(
        seen,
        host,
        some.map(({ backup }) => ({ backup, name: wish.as ?? backup.volume })),
        signal,
      ),
    );
  return deliveries;
}

/** The one of a volume's backups that is meant, and its machine. */
function place(
  seen: Survey,
  twins: readonly VolumeBackup[],
  { node, as }: VolumeRestore,
): { readonly backup: VolumeBackup; readonly host: VolumeHost } {
  const backup = twins.length === 1 ? twins[0] : twins.find((one) => one.node === node);
  if (!backup)
    throw new BeltError("usage.invalid", `${twins[0]?.volume} was backed up from several machines`, {
      hint: `Restore it alone, and name one backup: ${twins.map((one) => `--backup ${one.id} (${one.node})`).join(", ")}`,
    });
  if (node !== undefined) return { backup, host: hostOf(seen, node) };
  const holders = seen.hosts.filter((host) => host.get(backup.volume));
  const used = holders.filter((host) => servicesOn(seen, host, [backup.volume]).length > 0);
  const own = seen.hosts.filter(({ name }) => name === backup.node);
  const [host] = [used, holders, holders.length === 0 || as ? own : []].find((some) => some.length === 1) ?? [];
  if (host) return { backup, host };
  const why =
    holders.length > 0
      ? `${compressNames(holders.map(({ name }) => name))} each have one`
      : `${backup.node} is gone, or does not answer`;
  throw new BeltError("usage.invalid", `it is not clear where to restore ${backup.volume}: ${why}`, {
    hint: "Name a machine: --node NODE",
  });
}

async function checkDelivery(
  seen: Survey,
  host: VolumeHost,
  wanted: readonly Pick<RestoredVolume, "backup" | "name">[],
  signal: AbortSignal,
): Promise<Delivery> {
  const names = wanted.map(({ name }) => name);
  const refuse = (why: string | undefined, hint = "Restore into a new volume instead: --as NAME"): void => {
    if (why) throw new BeltError("guard.data", `cannot restore ${names.join(", ")} on ${host.name}: ${why}`, { hint });
  };
  refuseMoving(seen, names);
  // A service that runs nowhere, and whose data is nowhere else, comes to the restored volume.
  const isHomeless = (one: Mounter): boolean =>
    one.tasks.length === 0 &&
    seen.hosts.every(
      (other) =>
        other === host ||
        !servicesOn(
          { services: [one] },
          other,
          names.filter((name) => other.get(name)),
        ).length,
    );
  const isHere = ({ tasks }: Mounter): boolean => tasks.some(({ nodeId }) => nodeId === host.node?.id);
  const services = seen.services.filter(
    (one) =>
      host.node &&
      mountsAmong(one, names).length > 0 &&
      (isHere(one) ||
        (isHomeless(one) && !whyUnstoppable(one, host)) ||
        one.service.goal.haltedBy?.includes(" restore ")),
  );
  for (const service of services) {
    refuse(whyUnstoppable(service, host), `Drain the node first, or restore into a new volume: --as NAME`);
    const there = [...names, ...host.volumes.flatMap(({ name }) => host.get(name)?.name ?? [])];
    const other = service.mounts.find(
      (one) =>
        one.kind === "volume" &&
        one.isLocal &&
        !one.mayBeLost &&
        !one.hostPath &&
        !there.some((name) => isSourceOf(one, name)),
    );
    refuse(other && `${service.name} would start without its volume ${other.source}`, `Name ${other?.source} too.`);
    const {
      options,
      driver = "local",
      source,
    } = mountsAmong(service, names).find((one) => one.options["device"] || one.driver !== "local") ?? {};
    refuse(source && `${service.name} takes ${source} from ${options?.["device"] ?? driver}`);
  }
  refuse(host.node && whyMisfit(seen, services, host.node), "Choose another machine with --node.");
  await Promise.all([
    host.lacks("restic", signal),
    requireRoom(
      host,
      wanted.map(({ backup }) => backup),
      signal,
    ),
  ]);
  const volumes: RestoredVolume[] = [];
  for (const { name, backup } of wanted) {
    refuse(await host.whyFixed(name, signal));
    const own = services.filter((one) => mountsAmong(one, [name]).length > 0);
    if (backup.method === "dump" && (own.length > 0 || name === backup.volume)) {
      const asFile = "To get the dump as a file in a new volume: --as NAME";
      if (!loaderOf(own))
        refuse(
          `${backup.id} is a dump, and no service with ${name} there has replicas and the label ${backupLabels.load}`,
          `Set that label to a command that reads the dump. ${asFile}`,
        );
      if (host.node && !isOpen(host.node))
        refuse(
          `only a running task can load the dump ${backup.id}`,
          `First: belt swarm activate ${host.name}. ${asFile}`,
        );
    }
    const replaces = own.some(isHere) || (await host.measure([name], signal)).files > 0;
    volumes.push({ name, node: host.name, backup, replaces, services: own.map((one) => one.name) });
  }
  return { host, volumes, services };
}

function loaderOf(services: readonly Mounter[]): Mounter | undefined {
  return services.find(({ spec, desired }) => desired > 0 && guardLabelOf(spec, backupLabels.load));
}

async function deliver(
  context: ClusterContext,
  { seen, store }: Catalog,
  { host, volumes, services, command, timeoutMs }: Delivery & { readonly command: string; readonly timeoutMs: number },
  signal: AbortSignal,
): Promise<void> {
  const note = (message: string): void => emit(context, { event: "note", machine: host.name, message });
  const names = volumes.map(({ name }) => name);
  for (const { name, backup } of volumes) {
    const work = `Fetch ${backup.id} of ${backup.volume}, from ${backup.at.slice(0, 19)}Z`;
    emit(context, { event: "work-started", work });
    const labels = (host.get(name) ?? services.flatMap((one) => mountsAmong(one, [name]))[0])?.labels ?? {};
    await fetchBackup(new Restic(context, store, host), backup, { name, labels }, signal);
    emit(context, { event: "work-finished", work, effect: "changed" });
    if (backup.method === "live")
      note(`${backup.id} was copied while the volume was in use, so a database in it may not open`);
  }
  const group = new ServiceGroup(
    context,
    seen.managers,
    services.map(({ name }) => name),
  );
  const takesTasks = host.node !== undefined && isOpen(host.node);
  const start = async (): Promise<void> => {
    await group.startOn(host, signal);
    const verdict = await group.judge(
      services.flatMap(({ name, desired }) => (takesTasks && desired > 0 ? name : [])),
      timeoutMs,
      signal,
    );
    if (typeof verdict === "string") throw new BeltError("volume.failed", verdict);
  };
  /** Stops the services, and resolves with the time in the names of the copies. */
  const setAside = async (): Promise<number> => {
    await context.lock.assertHeld();
    await group.halt(host, { volumes: names, command }, signal);
    const atMs = context.deps.clock.now();
    for (const name of names) await host.rename(name, oldName(name, atMs), { [copyLabels.replaced]: name }, signal);
    return atMs;
  };
  const atMs = await setAside();
  const dumps = volumes.filter(({ backup, services: own }) => backup.method === "dump" && own.length > 0);
  for (const volume of volumes)
    if (dumps.includes(volume))
      await host.remove(volume.name, signal); // a marker; the task makes the volume
    else await host.rename(incomingName(volume.name), volume.name, { [copyLabels.incoming]: undefined }, signal);
  const kept = names.filter((name) => host.get(oldName(name, atMs)));
  try {
    // An open intent makes `status` say so, if belt is killed while a database is half loaded.
    const on = `volume ${names[0]}`;
    await context.journal.around("update", on, async () => {
      await start();
      for (const { name, services: own } of dumps)
        await load(context, host, { name, loader: loaderOf(services.filter((one) => own.includes(one.name))) }, signal);
    });
    await context.journal.closeOpen((intent) => intent.on === on);
  } catch (cause) {
    if (!isBeltError(cause, "volume.failed")) throw cause;
    const hint = `See what the service says: belt logs ${services[0]?.name}. Other backups: belt volume backups`;
    const olds = kept.map((name) => `; the former data is in ${oldName(name, atMs)}`).join("");
    if (kept.length < names.length || services.some(({ running, desired }) => running < desired))
      throw new BeltError("volume.failed", `after the restore, ${cause.message}${olds}`, { hint, cause });
    const failedMs = await setAside();
    for (const name of names)
      await host.rename(oldName(name, atMs), name, { [copyLabels.replaced]: undefined }, signal);
    const how = await start().then(
      () => "",
      (error: unknown) => `, but ${messageOf(error)}`,
    );
    const aside = names.map((name) => oldName(name, failedMs)).join(", ");
    throw new BeltError(
      "volume.failed",
      `after the restore, ${cause.message}. The former data is back in place${how}; what was restored is in ${aside}`,
      { hint, cause },
    );
  }
  for (const name of kept) note(`the former data of ${name} is in ${oldName(name, atMs)}`);
  for (const { name } of seen.services.filter((one) => !services.includes(one) && mountsAmong(one, names).length > 0))
    note(`${name} was left as it is, and has no task with the restored volume`);
  if (services.length > 0 && !takesTasks)
    note(`to start ${services.map(({ name }) => name).join(", ")}: belt swarm activate ${host.name}`);
}

async function load(
  context: ClusterContext,
  host: VolumeHost,
  { name, loader }: { readonly name: string; readonly loader: Mounter | undefined },
  signal: AbortSignal,
): Promise<void> {
  const container = loader && containerOf(await host.read(signal), loader, name);
  if (!container) throw new BeltError("volume.failed", `no task runs that could load the dump of ${name}`);
  const command = quoteCommand([
    "docker",
    "exec",
    "-i",
    container.name,
    "sh",
    "-c",
    guardLabelOf(loader.spec, backupLabels.load) ?? "",
  ]);
  const text = `${command} <${quoteArgument(host.pathOf(incomingName(name)))}/dump >/dev/null`;
  const { output } = await runJob(
    context,
    host.session.connection,
    { title: `load the dump into ${loader.name}`, text },
    signal,
  );
  // psql, for one, exits with 0 after errors unless it is told otherwise.
  for (const line of output.split("\n").filter(Boolean).slice(-5))
    emit(context, { event: "note", message: `${loader.name}: ${line.slice(0, 300)}` });
  await host.remove(incomingName(name), signal);
}
