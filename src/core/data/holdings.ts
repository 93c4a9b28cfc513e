import { posix } from "node:path";
import type { ClusterSpec } from "../../config/types.ts";
import type { EngineContainer, EngineVolume, Mount, SwarmService } from "../../swarm/engine.ts";
import { dataLabel, disposableLabel, isDisposable } from "../../swarm/tasks/moving.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** The label of the unmountable volume that has a moved volume's name on its former node; the value is the new node. */
export const movedLabel = "belt.moved-to";

/** With the new node's name, the path that such a volume tries to mount. It is in the error of each task that asks for the volume. */
export const movedPath = "/proc/belt-moved-this-volume-to-";

/** The advice for files in an anonymous volume. */
export const keepAnonymous = `To keep such data, copy it into a named volume, and mount that at exactly this path. If it is not needed, list the path in the label ${disposableLabel}.`;

/** A volume or a bind mount of one machine. */
export interface Holding {
  /** `anonymous`: a volume that belongs to one container, usually for a `VOLUME` of its image. */
  readonly kind: "volume" | "anonymous" | "bind";
  /** The volume's name, or the path of a bind mount. */
  readonly name: string;
  /** Where its files are on the machine; `undefined` if they cannot be seen there now. */
  readonly path: string | undefined;
  /** The type of its file system, such as `ext4` or `nfs`; `shared` if its driver says so; empty if unknown. */
  readonly fileSystem: string;
  /** The volume's own {@link dataLabel}. */
  readonly label?: string | undefined;
  readonly users: readonly User[];
  /** Whether it has no file at all; `undefined` if unknown, as its size and times. */
  readonly isEmpty?: boolean | undefined;
  readonly bytes?: number | undefined;
  /** By the machine's clock: when its folder was made, and when its newest and its oldest file were last modified. */
  readonly createdMs?: number | undefined;
  readonly writtenMs?: number | undefined;
  readonly oldestMs?: number | undefined;
  /** The mount point of the data disk that it is on, and with which it outlives the machine. */
  readonly disk?: string;
}

/** A container that mounts something, or a service whose spec does. */
export interface User {
  /** The name of the service, or of a plain container. */
  readonly name: string;
  readonly serviceId: string | undefined;
  readonly isRunning: boolean;
  readonly mount: Mount;
  /** Its {@link dataLabel}; `disposable` also if its {@link disposableLabel} names this mount. */
  readonly label: string | undefined;
}

/** What an engine lists, and the swarm's services. */
interface Listed {
  readonly containers: readonly EngineContainer[];
  readonly volumes: readonly EngineVolume[];
  readonly services: readonly SwarmService[];
  /** Whether a service may have run on the machine: its containers may be gone, but not what they wrote. */
  readonly mayHaveRun: (service: SwarmService) => boolean;
}

/** All volumes and bind mounts of a machine, each with its users. */
export function holdingsOf(listed: Listed): readonly Holding[] {
  const users = usersOf(listed);
  const by = (type: string) => users.filter(({ mount }) => mount.type === type);
  const ofVolumes = Map.groupBy(by("volume"), ({ mount }) => mount.source);
  const ofBinds = Map.groupBy(by("bind"), ({ mount }) => posix.resolve("/", mount.source));
  return [
    ...listed.volumes.map(
      (volume): Holding => ({
        kind: isAnonymous(volume.name) ? "anonymous" : "volume",
        name: volume.name,
        ...locationOf(volume),
        label: volume.labels[dataLabel],
        users: ofVolumes.get(volume.name) ?? [],
      }),
    ),
    ...[...ofBinds].map(([path, some]): Holding => ({ kind: "bind", name: path, path, fileSystem: "", users: some })),
  ];
}

/** Whether the engine has made up this name of a volume. */
export function isAnonymous(volume: string): boolean {
  return /^[0-9a-f]{64}$/.test(volume);
}

function usersOf({ containers, services, mayHaveRun }: Listed): readonly User[] {
  const byId = new Map(services.map((service) => [service.id, service]));
  const ofContainers = containers.flatMap(({ name, isRunning, labels, mounts }) => {
    const serviceId = labels["com.docker.swarm.service.id"];
    const service = byId.get(serviceId ?? "");
    const label = service ? service.dataLabel : labels[dataLabel];
    const user = { name: labels["com.docker.swarm.service.name"] ?? name, serviceId, isRunning };
    const listed = service ? service.disposableLabel : labels[disposableLabel];
    return mounts.map((mount) => ({ ...user, mount, label: labelFor(mount, label, listed) }));
  });
  const ofSpecs = services
    .filter(mayHaveRun)
    .flatMap(({ id, name, mounts = [], dataLabel: label, disposableLabel: listed }) =>
      mounts.map((mount) => ({ name, serviceId: id, isRunning: false, label: labelFor(mount, label, listed), mount })),
    );
  return [...ofContainers, ...ofSpecs];
}

function labelFor(mount: Mount, label: string | undefined, listed: string | undefined): string | undefined {
  return isDisposable(mount, listed) ? "disposable" : label;
}

/** With options, a volume of the local driver is a mount of something else, and its own folder is empty while no container runs. */
export function locationOf({
  driver,
  path,
  isShared,
  options,
}: Omit<EngineVolume, "name" | "labels">): Pick<Holding, "path" | "fileSystem"> {
  const { type = "", o = "", device = "" } = options;
  if (driver !== "local" || device === "") return { path: path || undefined, fileSystem: isShared ? "shared" : "" };
  const isBind = o.split(",").some((option) => option === "bind" || option === "rbind");
  return isBind ? { path: posix.resolve("/", device), fileSystem: "" } : { path: undefined, fileSystem: type };
}

/** The file systems whose files are on other machines, or only in memory. */
export const notOnDisk: readonly string[] = [
  ...["shared", "nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "lustre", "beegfs", "afs", "9p", "virtiofs"],
  ...["ceph-fuse", "glusterfs", "sshfs", "rclone", "s3fs", "gcsfuse", "juicefs", "seaweedfs"].map(
    (one) => `fuse.${one}`,
  ),
  ...["tmpfs", "ramfs"],
];

/** Paths of the system itself. Others below them, such as `/etc/letsencrypt` or `/var/lib/mysql`, may be data. */
const systemPaths =
  /^\/(|tmp|usr|var|var\/(lib|log|tmp)|etc|etc\/(localtime|timezone|hostname|hosts|resolv\.conf|machine-id|os-release|passwd|group))$/;

/** Paths of the system with everything below them. */
const systemTrees =
  /^\/(proc|sys|dev|run|boot|(usr\/)?(s?bin|lib|lib64|libexec)|usr\/(src|share\/zoneinfo)|etc\/(docker|ssl\/certs)|var\/(run|lock|log\/journal|lib\/containerd))(\/|$)/;

/**
 * Whether something is data: files that exist only on this machine, and that nobody has declared disposable. What is not known about
 * it counts as data, so this also tells whether its files are worth a look.
 *
 * @param rootFolder the engine's data root.
 */
export function isData({ kind, name, path, fileSystem, label, users, isEmpty }: Holding, rootFolder: string): boolean {
  if (isEmpty || label === "disposable" || notOnDisk.includes(fileSystem)) return false;
  const isOwnFolder = kind !== "bind" && path?.endsWith(`/${name}/_data`);
  if (path !== undefined && !isOwnFolder && isSystem(path, rootFolder)) return false;
  return users.length === 0 || users.some(keepsData);
}

/** Whether a user may have written files that it needs again. */
export function keepsData({ mount, label }: User): boolean {
  return !mount.isReadOnly && label !== "disposable";
}

/** Whether a service's spec mounts something that it may keep data in. */
export function mayKeepData(service: SwarmService): boolean {
  return keptMounts(service).length > 0;
}

/** The mounts of a service's spec that it may keep data in. */
export function keptMounts(service: SwarmService): readonly Mount[] {
  return usersOf({ containers: [], volumes: [], services: [service], mayHaveRun: () => true })
    .filter(keepsData)
    .map(({ mount }) => mount)
    .filter(
      ({ type, source }) =>
        type === "volume" || (type === "bind" && !isSystem(posix.resolve("/", source), "/var/lib/docker")),
    );
}

/** The mount points of the disks that the cluster file gives to a machine of this name. */
export function diskMountsOf({ machines, hasDisks }: ClusterSpec, name: string): readonly string[] {
  return (hasDisks && machines.find((one) => one.name === name)?.disks?.map(({ mount }) => mount)) ?? [];
}

/** Whether a path is this folder, or in it. */
export function isBelow(path: string, folder: string): boolean {
  return `${posix.normalize(path)}/`.startsWith(`${folder}/`);
}

/**
 * Whether the services that use something on a disk find it again on the next machine. A link to it ends with the machine, and so
 * does a volume that was made by hand: the engine would put an empty one in its place.
 */
export function followsDisk({ kind, path = "", users }: Holding, disk: string): boolean {
  const isInSpec = ({ serviceId }: User): boolean =>
    users.some((one) => one.serviceId === serviceId && posix.resolve("/", one.mount.device ?? "") === path);
  return isBelow(path, disk) && (kind === "bind" || users.filter(({ serviceId }) => serviceId).every(isInSpec));
}

function isSystem(path: string, rootFolder: string): boolean {
  const isEngines = (root: string) => `${path}/`.startsWith(`${root}/`) && !path.startsWith(`${root}/volumes/`);
  return systemPaths.test(path) || systemTrees.test(path) || [rootFolder, "/var/lib/docker"].some(isEngines);
}

/** What it is, as text: `volume pgdata`. */
export function titleOf({ kind, name, users: [user] }: Holding): string {
  if (kind !== "anonymous") return visibleLine(`${kind === "bind" ? "bind mount" : "volume"} ${name}`);
  return visibleLine(`anonymous volume ${user ? `${name.slice(0, 12)} at ${user.mount.target}` : name}`);
}

/** The same with its users and its size: `volume pgdata (service db, 1.5 GiB)`. */
export function describeHolding(holding: Holding): string {
  const { bytes, users } = holding;
  const writers = users
    .filter(keepsData)
    .map(({ name, serviceId }) => `${serviceId ? "service" : "container"} ${name}`);
  const labels = new Set([holding, ...users].map(({ label }) => label));
  const mistyped = [...labels].filter((label) => label !== undefined && label !== "keep" && label !== "disposable");
  const facts = [
    ...new Set(writers),
    ...(users.some(({ isRunning }) => isRunning) ? [] : ["not in use"]),
    bytes === undefined ? "size unknown" : bytesText(bytes),
    ...mistyped.map((label) => `the label ${dataLabel} is "${label}", not "disposable"`),
  ];
  return `${titleOf(holding)} (${visibleLine(facts.join(", "))})`;
}
