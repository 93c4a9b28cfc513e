/** Decides which backup goes where, and which services that stops. Changes nothing. */

import { posix } from "node:path";
import { type ClusterContext, emit } from "../../../core/context.ts";
import { backupLabels, dataOf, hasOwnFiles, isBackupOf } from "../../../core/data/backup-names.ts";
import { isSourceOf, type SpecMount } from "../../../core/data/mounts.ts";
import { haltOf } from "../../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { belt, findingLine } from "../../../util/finding.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { lostByStopping } from "../anonymous.ts";
import { architectureOf, warnOfArchitecture } from "../architecture.ts";
import { whyMisfit, whyUnstoppable } from "../services.ts";
import { hostOf, type Mounter, mountsAmong, refuseMoving, type Survey, servicesOn } from "../survey.ts";
import { serviceIdOf, type VolumeHost } from "../volume-host.ts";
import { type BackupChoice, type Catalog, choose } from "./catalog.ts";
import { canLoad } from "./load.ts";
import { boundPath, isLoneDump, isOn, isWaiting, mountsWith, uses } from "./owners.ts";
import type { VolumeBackup } from "./restic.ts";
import { describeBackup, meantAmong } from "./restore-choice.ts";
import { homeOf, stillServing } from "./restore-home.ts";
import { type PathSite, pathSite, requireRoom, type Site, volumeSite } from "./site.ts";

/** What to restore, and where. Without `volumes`: each volume and bind mount of a service that has a backup. */
export interface VolumeRestore extends BackupChoice {
  /** By default the machine that has the volume now, or else the one that the backup is from. */
  readonly node?: string | undefined;
  /** Another name for the one volume. */
  readonly as?: string | undefined;
  /** Whether a volume that has files may be replaced. It is kept under another name. */
  readonly replace?: boolean | undefined;
  /** Whether a dump is restored although the database rejects a part of it, provided that the load command succeeds. */
  readonly allowDataLoss?: boolean | undefined;
  /** How long services may take to run again, in milliseconds; 5 minutes by default. */
  readonly timeoutMs?: number | undefined;
}

/** A backup, with the name and the machine that it is restored to. */
interface Placed {
  readonly backup: VolumeBackup;
  readonly name: string;
  readonly host: VolumeHost;
  /** Set if the data is bound from a path of the machine. */
  readonly path: string | undefined;
  readonly services: readonly Mounter[];
}

/** One backup of a {@link Delivery}. */
export interface Item extends Placed {
  readonly site: Site;
  /** Whether its path is within that of another item, and is exchanged as a part of that. */
  readonly isInner: boolean;
  readonly replaces: boolean;
  /** The service that loads it, if it is a dump that is not wanted as a file. */
  readonly loader: Mounter | undefined;
}

/** Data of one machine that is restored together or not at all, because services share it. Outer paths come first. */
export interface Delivery {
  readonly host: VolumeHost;
  readonly items: readonly Item[];
  readonly services: readonly Mounter[];
}

/** Backups that are not restored, and why. */
export interface Setback {
  readonly node: string;
  readonly names: readonly string[];
  readonly error: BeltError;
}

/** What can be restored, databases first, and what cannot. Throws a refusal that concerns a named volume, or that leaves nothing to do. */
export async function planDeliveries(
  context: ClusterContext,
  catalog: Catalog,
  wish: VolumeRestore,
  signal: AbortSignal,
): Promise<{ readonly deliveries: readonly Delivery[]; readonly refused: readonly Setback[] }> {
  const { seen } = catalog;
  if (wish.as !== undefined && (wish.volumes?.length !== 1 || !/^[a-zA-Z0-9][\w.-]{1,199}$/.test(wish.as)))
    throw new BeltError("usage.invalid", "--as takes the new name of one volume: 2 to 200 letters, digits and _.-", {
      hint: "For example: belt volume restore shop_db --as shop_db-monday",
    });
  const note = (message: string): void => emit(context, { event: "note", message });
  const isNamed = Boolean(wish.volumes?.length);
  const all = choose(catalog, context.spec.name, wish);
  const chosen = all.filter((one) => isNamed || seen.services.some((service) => mountsWith(service, one).length > 0));
  if (!isNamed) for (const message of omissions(seen, all, wish)) note(message);
  const refused: Setback[] = [];
  const attempt = async (node: string, names: readonly string[], work: () => unknown): Promise<void> => {
    try {
      await work();
    } catch (error) {
      if (isNamed || signal.aborted || !isBeltError(error)) throw error;
      refused.push({ node, names, error });
    }
  };
  const placed: Placed[] = [];
  for (const [volume, twins] of Map.groupBy(chosen, (one) => one.volume))
    await attempt(twins[0]?.node ?? "", [volume], () =>
      placed.push(
        ...meantAmong(catalog, twins, wish).map((backup, _, { length }) =>
          place(seen, backup, length > 1 ? { node: backup.node } : wish),
        ),
      ),
    );
  for (const { backup } of wish.backup === undefined ? placed : []) {
    // A service that has started on an empty volume is backed up too.
    const earlier = catalog.backups.filter((one) => one.volume === backup.volume && one.at < backup.at);
    for (const twin of chosen.filter((one) => one.volume === backup.volume && one.method === "idle"))
      if (!placed.some((one) => one.backup === twin))
        note(
          `${backup.volume} is taken from ${describeBackup(backup)}. For its twin from ${describeBackup(twin)}: --backup ${twin.id}`,
        );
    const former = earlier.find((one) => one.machineId !== backup.machineId);
    if (former)
      note(
        `the newest backup of ${backup.volume} is ${backup.id}. For the last one from its former machine (${former.node}, ${former.at}, ${bytesText(former.bytes)}): --backup ${former.id}`,
      );
    const full = backup.shrunkFrom !== undefined && earlier.find((one) => one.shrunkFrom === undefined);
    if (full)
      note(
        `the newest backup of ${backup.volume} has collapsed in size. For the last one before that (${full.at}): --backup ${full.id}`,
      );
  }
  const deliveries: Delivery[] = [];
  for (const [host, some] of Map.groupBy(placed, (one) => one.host))
    for (const unit of unitsOf(some))
      await attempt(
        host.name,
        unit.map(({ backup }) => backup.volume),
        async () => {
          const delivery = await check(context, catalog, { host, unit }, signal);
          await requireRoom(
            [...deliveries, delivery].flatMap((one) => (one.host === host ? one.items : [])),
            signal,
          );
          deliveries.push(delivery);
        },
      );
  if (deliveries.length === 0) throwFirst(context, refused);
  for (const { name, loader, backup, host } of deliveries.flatMap(({ items }) => items)) {
    const origin = seen.hosts.find(({ session }) => session.machine.id === backup.machineId);
    const writtenOn = backup.architecture ?? (origin && (await architectureOf(origin, signal)));
    if (backup.method !== "dump")
      await warnOfArchitecture(context, { volumes: [backup.volume], writtenOn, to: host }, signal);
    for (const message of stillServing(seen, name, host.name)) note(message);
    if (loader && isLoneDump({ volume: name }))
      note(`${loader.name} loads ${name} while its clients can reach it. Stop them first, or their writes may be lost`);
    if (loader && backup.service && backup.service !== loader.name)
      note(
        `if the dump of ${backup.service} has passwords, they replace those of ${loader.name}, whose secrets must then match them`,
      );
  }
  for (const { host, services } of deliveries.filter(
    ({ items }) => !items.some(({ name }) => isLoneDump({ volume: name })),
  ))
    for (const loss of await lostByStopping(host, services, signal)) note(findingLine(loss));
  // An application may not come up before its database has.
  const rank = ({ items }: Delivery): number => Number(!items.some(({ backup }) => /dump|stop/.test(backup.method)));
  return { deliveries: deliveries.sort((a, b) => rank(a) - rank(b)), refused };
}

/** The command that restores a backup into a new volume, which no service stands in the way of. */
export function besideCommand({ volume, id }: VolumeBackup, node: string): string {
  return String(belt("volume restore", volume, "--backup", id, "--node", node, "--as", `restored-${id}`));
}

/** Says why backups are not restored. */
export function noteSetbacks(context: ClusterContext, setbacks: readonly Setback[]): void {
  for (const { error } of setbacks)
    emit(context, { event: "note", message: `${error.message}. ${error.hint ?? ""}`.trim() });
}

/** Throws the error of the first setback, if there is one, after naming the others. */
export function throwFirst(context: ClusterContext, [first, ...others]: readonly Setback[]): void {
  noteSetbacks(context, others);
  if (first) throw first.error;
}

/** The data of services that `--mounted` does not bring back. */
function omissions(
  { services }: Survey,
  backups: readonly VolumeBackup[],
  { backup }: VolumeRestore,
): readonly string[] {
  return services.flatMap(({ name, spec }) =>
    dataOf(spec).flatMap((data) => {
      const found = backups.find((one) => isBackupOf(one, data));
      const title = `the ${data.mount?.title ?? "dump"} of ${name}`;
      if (!found) return `not restored: ${title} has no backup${backup ? ` that was made with ${backup}` : ""}`;
      const command = belt("volume restore", found.volume, "--backup", found.id, "--replace");
      return isLoneDump(found)
        ? `not restored: the dump of ${name} can only be loaded while its clients reach it. Stop them, then run: ${command}`
        : [];
    }),
  );
}

function place(seen: Survey, backup: VolumeBackup, wish: VolumeRestore): Placed {
  const host = wish.node === undefined ? homeOf(seen, backup, wish.as) : hostOf(seen, wish.node);
  const name = wish.as ?? backup.volume;
  const data = wish.as ? { volume: name } : backup;
  const path = boundPath(seen, host, data);
  // A service that runs nowhere, and whose data is nowhere else, comes to the restored volume.
  const isHomeless = (one: Mounter): boolean =>
    one.tasks.length === 0 &&
    !whyUnstoppable(one, host) &&
    !seen.hosts.some(
      (other) => other !== host && other.get(name) && servicesOn({ services: [one] }, other, [name]).length > 0,
    );
  const isAffected = (one: Mounter): boolean => {
    const isHalted = isWaiting(one) || one.service.goal.haltedBy?.includes(" restore ") === true;
    if (uses(one, data)) return isOn(one, host) || isHalted || isHomeless(one);
    // A task would keep the folder that is set aside.
    const isHere = isOn(one, host) || (isHalted && haltOf(one.spec)?.node === host.node?.hostname);
    return isHere && one.mounts.some(({ hostPath }) => isWithin(hostPath, path));
  };
  return { backup, name, host, path, services: host.node ? seen.services.filter(isAffected) : [] };
}

function isWithin(path: string | undefined, outer: string | undefined): boolean {
  return path !== undefined && outer !== undefined && `${path}/`.startsWith(`${outer}/`);
}

function unitsOf(placed: readonly Placed[]): readonly (readonly Placed[])[] {
  const areTied = (a: Placed, b: Placed): boolean =>
    ![a, b].some(({ name }) => isLoneDump({ volume: name })) &&
    (a.services.some((one) => b.services.includes(one)) || isWithin(a.path, b.path) || isWithin(b.path, a.path));
  let units: Placed[][] = [];
  for (const one of placed) {
    const tied = units.filter((unit) => unit.some((other) => areTied(one, other)));
    units = [...units.filter((unit) => !tied.includes(unit)), [...tied.flat(), one]];
  }
  const depth = ({ path = "", backup }: Placed): number => 2 * path.length + Number(backup.method === "dump");
  return units.map((unit) => unit.sort((a, b) => depth(a) - depth(b)));
}

async function check(
  context: ClusterContext,
  catalog: Catalog,
  { host, unit }: { readonly host: VolumeHost; readonly unit: readonly Placed[] },
  signal: AbortSignal,
): Promise<Delivery> {
  const { seen } = catalog;
  const names = unit.map(({ name }) => name);
  const services = [...new Set(unit.flatMap((one) => one.services))];
  refuseMoving(seen, names);
  await host.lacks("restic", signal);
  const items: Item[] = [];
  const outers = new Map<string, PathSite>();
  for (const placed of unit) {
    const { name, backup, path, services: own } = placed;
    const plainName = name.replace(/[^\w.-]+/g, "-");
    const refuse = (why: string | false | undefined, advice = ""): void => {
      const beside = besideCommand(backup, host.name);
      const hint = `${advice && `${advice}\n`}To get ${backup.method === "dump" ? "the dump as a file" : "the files"} in a new volume: ${beside}`;
      if (why)
        throw new BeltError("guard.data", `cannot restore ${names.join(", ")} on ${host.name}: ${why}`, { hint });
    };
    const data = name === backup.volume ? backup : { volume: name };
    const mounts = own.flatMap((one) => mountsWith(one, data));
    const loader = backup.method === "dump" ? own.find((one) => uses(one, data) && canLoad(one)) : undefined;
    if (backup.method === "dump" && (own.length > 0 || name === backup.volume)) {
      refuse(
        !loader && `${backup.id} is a dump, and no service with ${name} there has the label ${backupLabels.load}`,
        "Set that label to a command that reads the dump.",
      );
      refuse(
        host.node && !isOpen(host.node) && `only a running task can load the dump ${backup.id}`,
        `First: ${belt("swarm activate", host.name)}`,
      );
    }
    if (isLoneDump(data))
      refuse(loader && !isOn(loader, host) && `${loader.name} has no task there`, "Start that service first.");
    else {
      refuse(name.includes(":") && path === undefined && "no service has that bind mount");
      const foreign = mounts.find((one) => !hasOwnFiles(one));
      refuse(foreign && `its service takes ${name} from ${foreign.options["device"] ?? foreign.driver}`);
      const serving = own.find((one) => isWaiting(one) && isOn(one, host));
      refuse(
        serving && `${serving.name} runs there, on data that was not lost`,
        `To restore what it lacks: ${serving?.service.goal.haltedBy}`,
      );
      for (const one of own.filter((service) => !isWaiting(service))) {
        refuse(whyUnstoppable(one, host), "Stop its tasks on that node first.");
        for (const mount of absentVolumes(one, host, names)) {
          const lack = `${one.name} would start without its volume ${mount.source}`;
          const stored = catalog.backups.find(({ volume }) => isSourceOf(mount, volume))?.volume;
          const both = belt("volume restore", ...names, stored ?? mount.source, "--node", host.name, "--replace");
          refuse(stored && lack, `Restore that too: ${both}`);
          refuse(
            seen.hosts.some((other) => other.get(mount.source)) && lack,
            `Bring that along: ${belt("volume backup", mount.source).and(both)}`,
          );
          emit(context, { event: "note", message: `${one.name} gets an empty ${mount.title}, which has no backup` });
        }
      }
      const pinned = services.filter((one) => one.service.isReplicated && haltOf(one.spec)?.node !== "");
      refuse(host.node && whyMisfit(seen, pinned, host.node), "Choose another machine with --node.");
      const isUsed = ({ source }: { readonly source: string }): boolean =>
        path !== undefined && (source === name || isWithin(source, path));
      const plain = host.containers.find((one) => one.isRunning && !serviceIdOf(one) && one.mounts.some(isUsed));
      refuse(
        plain && `${path} is mounted by the container ${plain.name}, which is no task of the swarm`,
        "Stop that container first.",
      );
    }
    const outer = [...outers].find(([one]) => isWithin(path, one));
    const siteOf = async (): Promise<Site> => {
      if (path === undefined) return volumeSite(host, plainName, (host.get(name) ?? mounts[0])?.labels ?? {});
      if (outer) return outer[1].inner(posix.relative(outer[0], path), backup.id);
      const site = await pathSite(context, host, { path, purpose: "restore" }, signal);
      outers.set(path, site);
      return site;
    };
    const site = await siteOf();
    refuse(await site.whyFixed(signal));
    const replaces = own.some((one) => isOn(one, host)) || (await site.hasFiles(signal));
    items.push({ ...placed, site, isInner: outer !== undefined, replaces, loader });
  }
  return { host, items, services };
}

/** The volumes with data that a service would lack on a machine, once those that are `coming` are there. */
function absentVolumes(service: Mounter, host: VolumeHost, coming: readonly string[]): readonly SpecMount[] {
  const there = mountsAmong(service, [...coming, ...host.volumes.flatMap(({ name }) => host.get(name)?.name ?? [])]);
  return service.mounts.filter(
    (one) => one.kind === "volume" && one.isLocal && !one.mayBeLost && !one.hostPath && !there.includes(one),
  );
}
