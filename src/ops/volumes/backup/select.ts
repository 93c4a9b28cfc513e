/** What is backed up, and how: the labels of the services say. */
import { posix } from "node:path";
import type { ClusterSpec } from "../../../config/types.ts";
import { backupLabels, dataOf, hasOwnFiles, isBackupOf, type ServiceData } from "../../../core/data/backup-names.ts";
import {
  diskMountsOf,
  type Holding,
  holdingsOf,
  isBelow,
  isData,
  keepsData,
  locationOf,
  titleOf,
} from "../../../core/data/holdings.ts";
import { inspectFiles } from "../../../core/data/local-volumes.ts";
import { guardLabelOf } from "../../../core/data/mounts.ts";
import { usualRoot } from "../../../core/hosts/swarm-state.ts";
import type { EngineContainer } from "../../../swarm/engine.ts";
import { fitsOn } from "../../../swarm/stacks/spec.ts";
import { refuseHalted } from "../../../swarm/tasks/data-spec.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import type { Finding } from "../../../util/finding.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { lostByStopping } from "../anonymous.ts";
import { backupCommand, type LeftOut } from "../record.ts";
import { whyUnstoppable } from "../services.ts";
import { type Mounter, mountsAmong, noSuchVolume, refuseMoving, type Survey } from "../survey.ts";
import { roleOf, serviceIdOf, type VolumeHost } from "../volume-host.ts";
import { isCovered, isExempt } from "./coverage.ts";
import type { VolumeBackup } from "./restic.ts";

/** A volume, a bind mount, or a dump that stands for neither. */
export type Source = Pick<VolumeBackup, "aliases" | "hostPath" | "service" | "target" | "volume">;

/** What is backed up on one machine at one moment, because a service has it all. */
export interface Unit {
  readonly host: VolumeHost;
  readonly sources: readonly Source[];
  /** What the machine's services would lose if the backup stopped them. */
  readonly losses: readonly Finding[];
}

/** What a run takes, and what it does not. */
export interface Selection {
  readonly units: readonly Unit[];
  readonly leftOut: readonly LeftOut[];
}

/** The data with these names, or all that is due. @throws BeltError for a name that cannot be backed up. */
export async function select(
  cluster: ClusterSpec,
  seen: Survey,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Selection> {
  const each = await forAll(seen.hosts, (host) => selectOn({ cluster, seen, host, names }, signal));
  const units = each.flatMap((one) => one.units);
  const taken = units.flatMap(({ sources }) => sources.flatMap(namesOf));
  const lacking = names.find((name) => !taken.includes(name));
  if (lacking === undefined) return { units, leftOut: each.flatMap((one) => one.leftOut) };
  refuseMoving(seen, [lacking]);
  if (lacking.includes(":") && seen.silent.length === 0)
    throw invalid(
      `no running service has the bind mount or dump ${visibleLine(lacking)}`,
      "List the names: belt volume backup --dry-run",
    );
  if (!seen.hosts.some((host) => host.get(lacking))) throw noSuchVolume(seen, lacking);
  throw invalid(
    `${lacking} is anonymous, a plug-in's, or not on its machine's disk`,
    `Give its service the label ${backupLabels.dump}, or back it up where its files are.`,
  );
}

/** All names under which a source is asked for. */
function namesOf({ volume, aliases = [] }: Source): readonly string[] {
  return [volume, ...aliases];
}

interface Selecting {
  readonly cluster: ClusterSpec;
  readonly seen: Survey;
  readonly host: VolumeHost;
  readonly names: readonly string[];
}

async function selectOn(selecting: Selecting, signal: AbortSignal): Promise<Selection> {
  const { cluster, seen, host, names } = selecting;
  const near = servicesAt(seen, host);
  const services = seen.services.map(({ service }) => service);
  const off = seen.services.flatMap(({ spec, service }) => (isExempt(spec) ? service.id : []));
  const data = near.flatMap((owner) => dataOf(owner.spec).map((one) => ({ ...one, owner })));
  const isWanted = (one: (typeof data)[number]): boolean =>
    names.length > 0
      ? names.includes(one.name)
      : !isExempt(one.owner.spec) && isCovered(cluster, one.owner.spec, one, host.name);
  const [sources, others]: [Source[], Holding[]] = [[], []];
  const leftOut: LeftOut[] = [];
  const resting = new Map<string, Source>();
  for (const holding of holdingsOf({ ...host, services, mayHaveRun: () => true })) {
    const { name, kind, path, users } = holding;
    const volume = host.get(name);
    if (kind === "bind") {
      const all = data
        .filter(({ mount }) => mount?.kind === "bind" && mount.hostPath === path && hasOwnFiles(mount))
        .sort((a, b) => Number(b.isDumped) - Number(a.isDumped) || (a.name < b.name ? -1 : 1));
      // Each dump is a backup of its own; files are stored once.
      const dumps = all.filter(({ isDumped }) => isDumped).slice(1);
      for (const { name: volume, owner, mount } of dumps.filter((one) => isWanted(one) && one.owner.tasks.length > 0))
        sources.push({ volume, service: owner.name, target: mount?.target, hostPath: path });
      const own = all.filter((one) => !dumps.includes(one));
      const [first, ...more] = own;
      if (!first || !own.some(isWanted)) {
        if (leftOutOf(selecting, holding).length > 0) others.push(holding);
        continue;
      }
      const aliases = more.length > 0 ? more.map((one) => one.name) : undefined;
      const source = {
        volume: first.name,
        service: first.owner.name,
        target: first.mount?.target,
        hostPath: path,
        aliases,
      };
      if (own.some(({ owner }) => owner.tasks.length > 0)) sources.push(source);
      else {
        resting.set(name, source);
        others.push(holding);
      }
    } else if (kind === "volume" && volume?.driver === "local" && path !== undefined) {
      // A volume that is only read has data too.
      const owners = users.filter(({ label }) => label !== "disposable");
      const writers = owners.some(keepsData) ? owners.filter(keepsData) : owners;
      const isUnwanted = users.length > 0 && writers.every(({ serviceId = "" }) => off.includes(serviceId));
      const isDue = mayBeData(holding) && roleOf(volume) === "volume" && !("belt.scratch" in volume.labels);
      if (names.length > 0 ? names.includes(name) : isDue && !isUnwanted) sources.push({ volume: name });
      else if (!isDue && writers.length > 0) leftOut.push({ volume: name, node: host.name });
    } else if (volume && leftOutOf(selecting, holding).length > 0) others.push(holding);
  }
  // A machine that cannot tell what is empty fails in its own turn.
  const inspected = await inspectFiles(host.session.connection, others, false, signal).catch(() => others);
  signal.throwIfAborted();
  for (const holding of inspected.filter(({ isEmpty }) => !isEmpty)) {
    const source = resting.get(holding.name);
    if (source) sources.push(source);
    else leftOut.push(...leftOutOf(selecting, holding));
  }
  for (const one of data) {
    if (!isDumpAlone(host, one)) continue;
    const { owner, mount } = one;
    const source = { volume: `${owner.name}:dump`, service: owner.name, target: mount?.target };
    // Its replicas have no data of their own, so one of them dumps.
    const homes = seen.hosts.filter(({ node }) => owner.tasks.some(({ nodeId }) => nodeId === node?.id));
    const home =
      homes.find((other) => taskOf(other, owner)) ??
      homes[0] ??
      seen.hosts.find((other) => servicesAt(seen, other).includes(owner));
    const isHere = home === host || (mount?.kind === "anonymous" && homes.includes(host));
    if (isHere && owner.desired > 0 && (isWanted(one) || names.includes(source.volume)))
      sources.push({ ...source, aliases: one.name === source.volume ? undefined : [one.name] });
  }
  const mayStop = sources.length > 0 && near.some(({ spec }) => guardLabelOf(spec, backupLabels.method) === "stop");
  const losses = mayStop ? await lostByStopping(host, near, signal) : [];
  const units: Unit[] = [];
  const users = new Map(sources.map((source) => [source, near.filter((one) => uses(one, source))]));
  for (const source of sources) {
    if (units.some((unit) => unit.sources.includes(source))) continue;
    const together = new Set([source]);
    for (const one of together)
      for (const [other, some] of users) if (some.some((user) => users.get(one)?.includes(user))) together.add(other);
    units.push({ host, sources: [...together], losses });
  }
  return { units, leftOut };
}

function mayBeData(holding: Holding): boolean {
  return holding.fileSystem !== "tmpfs" && isData({ ...holding, users: [], fileSystem: "" }, usualRoot);
}

/** Only the machine knows that an external volume is a plug-in's, or on a file server. */
function isDumpAlone(host: VolumeHost, { mount, isDumped }: ServiceData): boolean {
  if (!isDumped || !mount) return isDumped;
  const volume = host.get(mount.source);
  return !hasOwnFiles(mount) || (volume !== undefined && (volume.driver !== "local" || !locationOf(volume).path));
}

/** The entry for something that is not taken, if a running container needs it. */
function leftOutOf({ cluster, seen, host, names }: Selecting, holding: Holding): readonly LeftOut[] {
  const { name, kind, users } = holding;
  if (names.length > 0 || !mayBeData(holding)) return [];
  const isReadToo = kind === "volume" || diskMountsOf(cluster, host.name).some((disk) => isBelow(name, disk));
  const needing = users.filter((one) => one.isRunning && (isReadToo ? one.label !== "disposable" : keepsData(one)));
  return needing
    .flatMap(({ name: user, serviceId, mount: { target } }): LeftOut | [] => {
      const labels = host.containers.find((one) => one.name === user)?.labels;
      const spec = seen.services.find(({ service }) => service.id === serviceId)?.spec ?? { Labels: labels };
      const isDumped = dataOf(spec).some(
        (one) => one.isDumped && (one.mount ? one.mount.target === target : kind === "anonymous"),
      );
      if (isExempt(spec) || (serviceId && isDumped)) return [];
      const what = `the ${kind === "anonymous" ? `anonymous volume at ${target}` : titleOf(holding)} of ${user}`;
      return {
        volume: kind === "volume" ? name : `${user}:${target}`,
        node: host.name,
        service: serviceId && user,
        what,
      };
    })
    .slice(0, 1);
}

/** The services that have a task on a machine, or none anywhere and may get one there. */
function servicesAt({ services }: Survey, { node }: VolumeHost): readonly Mounter[] {
  return services.filter(
    ({ tasks, spec }) =>
      node && (tasks.length > 0 ? tasks.some(({ nodeId }) => nodeId === node.id) : fitsOn(spec, node)),
  );
}

function mountsFor(service: Mounter, { volume, hostPath }: Source): Mounter["mounts"] {
  if (hostPath === undefined) return mountsAmong(service, [volume]);
  return service.mounts.filter((mount) => mount.kind === "bind" && mount.hostPath === hostPath);
}

function uses(service: Mounter, source: Source): boolean {
  return source.service === service.name || mountsFor(service, source).length > 0;
}

/** What the containers of a machine call a source in their mounts. */
export function mountedAs(host: VolumeHost, { volume, hostPath }: Source): readonly string[] {
  if (hostPath === undefined) return [volume];
  const all = host.containers.flatMap(({ mounts }) =>
    mounts.flatMap(({ type, source }) => (type === "bind" ? source : [])),
  );
  return [...new Set([hostPath, ...all.filter((path) => posix.resolve("/", path) === hostPath)])];
}

/** How one source is backed up. */
export interface Method extends Source {
  readonly method: VolumeBackup["method"];
  readonly dump?: { readonly container: string; readonly command: string };
  /** For files that are copied while something writes them, unless a label allows that. */
  readonly warning?: string;
}

/** The running container of a service with a volume. */
function containerOf(host: VolumeHost, { service }: Mounter, volume: string): EngineContainer | undefined {
  return host.usersOf([volume]).find((one) => one.isRunning && serviceIdOf(one) === service.id);
}

function taskOf(host: VolumeHost, { service }: Mounter): EngineContainer | undefined {
  return host.containers.find((one) => one.isRunning && serviceIdOf(one) === service.id);
}

/** The method for each source of a unit, and the services to stop. Pure. @throws BeltError `usage.invalid` for labels that cannot work. */
export function methodsOf(
  seen: Survey,
  { host, sources, losses }: Unit,
): { readonly methods: readonly Method[]; readonly stops: readonly Mounter[] } {
  refuseMoving(
    seen,
    sources.map(({ volume }) => volume),
  );
  const stops = new Set<Mounter>();
  const methods = sources.map((source): Method => {
    const { volume } = source;
    const isAlone = source.service !== undefined && source.hostPath === undefined;
    const writers = servicesAt(seen, host).filter(
      (one) => one.name === source.service || mountsFor(one, source).some(({ isReadOnly }) => !isReadOnly),
    );
    // Files that a restore or a move is at work on are no state to return to.
    for (const { spec, service } of writers) if (service.goal.haltedBy !== backupCommand) refuseHalted(spec);
    const wishes = writers.map(wishOf);
    const mounted = mountedAs(host, source);
    const running = host.containers.filter(
      ({ isRunning, mounts }) => isRunning && mounts.some((one) => mounted.includes(one.source) && !one.isReadOnly),
    );
    if (!isAlone && running.length === 0 && writers.every(({ tasks }) => tasks.length === 0))
      return { ...source, method: "idle" };
    for (const service of writers) {
      const dump = dumpOf(service, source);
      if (!dump) continue;
      const container = (source.service ? taskOf(host, service) : containerOf(host, service, volume))?.name;
      if (!container)
        throw invalid(`${service.name} does not run, so it cannot dump ${volume}`, `See why: belt ps ${service.name}`);
      const { command, target } = dump;
      return { ...source, service: service.name, target, method: "dump", dump: { container, command } };
    }
    if (wishes.includes("stop")) {
      const active = writers.filter(({ tasks }) => tasks.length > 0);
      const plain = running.find((one) => serviceIdOf(one) === undefined);
      const [why] = [
        ...active.flatMap((one) => whyUnstoppable(one, host) ?? []),
        ...(plain ? [`${plain.name} is no task`] : []),
      ];
      if (why)
        throw invalid(`cannot stop what writes ${volume}: ${why}`, `Use the label ${backupLabels.dump} instead.`);
      const loss = losses.find(({ subject }) => active.some(({ name }) => name === subject));
      if (loss)
        throw new BeltError("guard.data", `cannot stop what writes ${volume}: ${loss.message}`, {
          hint: `${loss.fix}`,
        });
      for (const service of active) stops.add(service);
      return { ...source, method: "stop" };
    }
    const warning = `${volume} is copied while ${(writers[0] ?? running[0])?.name} runs, and such a copy of a database may not open. Give the service the label ${backupLabels.method}=stop or ${backupLabels.dump}=COMMAND; for plain files, ${backupLabels.method}=live`;
    return { ...source, method: "live", ...(!wishes.includes("live") && { warning }) };
  });
  return { methods, stops: [...stops] };
}

function wishOf({ name, spec }: Mounter): string | undefined {
  const wish = guardLabelOf(spec, backupLabels.method);
  if (wish === undefined || ["stop", "live", "off"].includes(wish)) return wish;
  throw invalid(
    `the label ${backupLabels.method} of ${name} is "${visibleLine(wish)}"`,
    `Set it to stop, live or off. A dump command goes into ${backupLabels.dump}.`,
  );
}

function dumpOf({ name, spec }: Mounter, source: Source): { command: string; target: string | undefined } | undefined {
  const command = guardLabelOf(spec, backupLabels.dump);
  if (!command) return undefined;
  const all = dataOf(spec);
  const meant = all.find(({ isDumped }) => isDumped);
  if (meant) return isBackupOf(source, meant) ? { command, target: meant.mount?.target } : undefined;
  throw invalid(
    `it is not clear which volume the dump of ${name} stands for`,
    `Set its label ${backupLabels.path} to one of: ${visibleLine(all.map(({ mount }) => mount?.target).join(", "))}`,
  );
}

function invalid(message: string, hint: string): BeltError {
  return new BeltError("usage.invalid", message, { reason: "not-applicable", hint });
}
