/** Where a backup is restored: a volume, or a path of the machine. The new data is staged on the same file system, and renamed into place. */
import { posix } from "node:path";
import type { LiveCluster } from "../../../core/context.ts";
import { type Fields, field, mustRunScript } from "../../../core/hosts/steps/script.ts";
import { BeltError } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { runJob } from "../job.ts";
import { copyLabels, incomingName, lackOfRoom, oldName, type Room, type VolumeHost } from "../volume-host.ts";
import type { VolumeBackup } from "./restic.ts";

/** The place of some data on one machine. Only {@link open} and {@link discard} delete files, and only staged ones. */
export interface Site {
  /** The volume that has the staged data, unless that is in a plain folder. */
  readonly stagedVolume?: string;
  /** Whether an empty stage has the owner and mode that the service needs; otherwise the image gives them. */
  readonly hasOwner: boolean;
  /** The same for sites that share their free space. */
  readonly device: string;
  /** Why this much data does not fit and what would help, if it does not. */
  shortage(needed: Room, signal: AbortSignal): Promise<{ readonly why: string; readonly hint: string } | undefined>;
  hasFiles(signal: AbortSignal): Promise<boolean>;
  /** Why the data cannot be exchanged, if it cannot. */
  whyFixed(signal: AbortSignal): Promise<string | undefined>;
  /** Makes an empty stage. Resolves with its folder, whose entry `_data` is the staged data. */
  open(signal: AbortSignal): Promise<string>;
  discard(signal: AbortSignal): Promise<void>;
  /** Resolves with where the present data is afterwards, if there is any. */
  setAside(atMs: number, signal: AbortSignal): Promise<string | undefined>;
  /** Puts the staged data in place; or with `isEmpty`, lets the service start without data, and keeps the stage. */
  swapIn(isEmpty: boolean, signal: AbortSignal): Promise<void>;
  /** Puts back what {@link setAside} has kept. */
  putBack(kept: string, signal: AbortSignal): Promise<void>;
}

/** The site of a path. */
export interface PathSite extends Site {
  readonly stage: string;
  readonly isFile: boolean;
  /** The site of a path below it that has a backup of its own. That is swapped into this site's stage. */
  inner(relativePath: string, id: string): Site;
}

/** What backups take once they are restored. A dump lies beside the database that is loaded from it. */
export function roomFor(backups: readonly VolumeBackup[]): Room {
  const sizeOf = ({ method, bytes, storedBytes = bytes }: VolumeBackup): number =>
    method === "dump" ? storedBytes + (bytes || storedBytes) : bytes;
  return { bytes: backups.reduce((sum, one) => sum + sizeOf(one), 0), files: 0 };
}

/** @throws BeltError `guard.data` if backups do not fit on the file systems of their sites. */
export async function requireRoom(
  wanted: readonly { readonly backup: VolumeBackup; readonly site: Site }[],
  signal: AbortSignal,
): Promise<void> {
  for (const some of Map.groupBy(wanted, ({ site }) => site.device).values()) {
    const backups = some.map(({ backup }) => backup);
    const lack = await some[0]?.site.shortage(roomFor(backups), signal);
    const names = backups.map(({ volume }) => volume).join(", ");
    if (lack) throw new BeltError("guard.data", `cannot restore ${names}: ${lack.why}`, { hint: lack.hint });
  }
}

/** A volume whose folder is Docker's. */
export function volumeSite(host: VolumeHost, name: string, labels: Readonly<Record<string, string>>): Site {
  const stagedVolume = incomingName(name);
  const discard = async (signal: AbortSignal): Promise<void> => (await host.read(signal)).remove(stagedVolume, signal);
  return {
    stagedVolume,
    hasOwner: false,
    device: "volumes",
    shortage: async (needed, signal) => {
      const why = lackOfRoom(host.name, needed, await host.free(signal));
      const hint = `Choose another machine with --node, or make room there: ${belt("prune", host.name)}`;
      return why === undefined ? undefined : { why, hint };
    },
    hasFiles: async (signal) => (await host.measure([name], signal)).files > 0,
    whyFixed: (signal) => host.whyFixed(name, signal),
    open: async (signal) => {
      await host.receive(name, labels, signal); // refuses a volume of somebody else's
      await discard(signal);
      return posix.dirname(await host.receive(name, labels, signal));
    },
    discard,
    setAside: async (atMs, signal) => {
      await host.rename(name, oldName(name, atMs), { [copyLabels.replaced]: name }, signal);
      return host.get(oldName(name, atMs))?.name;
    },
    swapIn: (isEmpty, signal) =>
      isEmpty
        ? host.remove(name, signal) // a marker; the task makes the volume
        : host.rename(stagedVolume, name, { [copyLabels.incoming]: undefined }, signal),
    putBack: (kept, signal) => host.rename(kept, name, { [copyLabels.replaced]: undefined }, signal),
  };
}

/** The test of `find` for a folder's entries, without belt's copies and what belongs to the file system. */
export const ownEntries = "-mindepth 1 -maxdepth 1 ! -name '.belt-stage-*' ! -name '.belt.old-*' ! -name lost+found";

const inspection = `set -e
path=$(readlink -m "$1")
say path "$path"
if [ -d "$path" ]; then say first "$(find "$path" ${ownEntries} -printf x -quit)"; elif [ -e "$path" ]; then say first x; say file yes; fi
if mountpoint -q "$path"; then say mounted yes; [ -d "$path" ] || say inner "$path"; fi
findmnt -ln -o TARGET | while read -r one; do case $one in "\${path%/}"/*) say inner "$one" ;; esac; done
until [ -e "$path" ]; do path=$(dirname "$path"); done
say free "$(stat -f -c '%a %S %d %c %i' "$path")"
say disk "$(df --output=target "$path" | tail -n 1)"`;

/**
 * A folder or file that is bound into tasks, and that may be missing. A mount point cannot be renamed, so its entries are exchanged, and
 * its stage and former data are in hidden folders inside it.
 *
 * @param purpose tells this stage from others of the same path.
 */
export async function pathSite(
  context: LiveCluster,
  host: VolumeHost,
  { path: given, purpose }: { readonly path: string; readonly purpose: string },
  outer: AbortSignal,
): Promise<PathSite> {
  const { connection } = host.session;
  const script = { title: `inspect ${given}`, readOnly: true, text: inspection, args: [given] };
  const found = await mustRunScript(connection, script, outer);
  const [path, inner, isMountPoint] = [field(found, "path"), field(found, "inner"), found.has("mounted")];
  const isFile = found.has("file");
  const stage = posix.join(isMountPoint ? path : posix.dirname(path), `.belt-stage-${purpose}-${posix.basename(path)}`);
  const run = async (title: string, lines: string, signal: AbortSignal): Promise<Fields> => {
    const text = `set -e
path=${quoteArgument(path)} stage=${quoteArgument(stage)}
like() { chown --reference="$1" "$2"; chmod --reference="$1" "$2"; }
${lines}`;
    return (await runJob(context, connection, { title, text }, signal)).fields;
  };
  const move = (from: string, to: string, signal: AbortSignal): Promise<Fields> => {
    const entries = `mkdir -p "$2"; like "$1" "$2"; find "$1" ${ownEntries} -exec mv -t "$2" {} +
[ "$1" = "$path" ] || rmdir --ignore-fail-on-non-empty "$1"`;
    const lines = `trap '' TERM
set -- ${quoteArgument(from)} ${quoteArgument(to)}
${to === path ? "" : '[ -e "$1" ] || exit 0'}
${isMountPoint ? entries : 'mv -T "$1" "$2"'}
sync -f "$2"
say moved yes`;
    return run(`move ${from} to ${to}`, lines, signal);
  };
  const remove = 'rm -rf --one-file-system "$stage"';
  const [blocks, size, inodes, allInodes, device = ""] = field(found, "free").split(" ");
  const files = allInodes === "0" ? Number.POSITIVE_INFINITY : Number(inodes);
  const hasFiles = field(found, "first") !== "";
  const site: Site = {
    hasOwner: hasFiles,
    shortage: async (needed) => {
      const free = { bytes: Number(blocks) * Number(size), files };
      // Nothing else writes to an empty disk, so it may be filled as it was before.
      const spare = isMountPoint && !hasFiles ? 0 : undefined;
      const why = lackOfRoom(`${field(found, "disk")} on ${host.name}`, needed, free, spare);
      const kept = hasFiles ? "The present data is kept, so its disk needs room for both. " : "";
      const hint = `${kept}Raise the disk's size${isMountPoint ? "" : ", or remove other files from it"}.`;
      return why === undefined ? undefined : { why, hint };
    },
    device,
    hasFiles: async () => hasFiles,
    whyFixed: async () => (inner ? `another file system is mounted at ${inner}` : undefined),
    open: async (signal) => {
      const lines = `${remove}; umask 022; mkdir -p -m 700 "$stage"
${isFile ? "touch" : "mkdir"} "$stage/_data"
[ ! -e "$path" ] || like "$path" "$stage/_data"`;
      await run(`create ${stage}`, lines, signal);
      return stage;
    },
    discard: async (signal) => void (await run(`remove ${stage}`, remove, signal)),
    setAside: async (atMs, signal) => {
      const kept = oldName(isMountPoint ? `${path}/.belt` : path, atMs);
      return (await move(path, kept, signal)).has("moved") ? kept : undefined;
    },
    swapIn: async (_, signal) => void (await move(`${stage}/_data`, path, signal)),
    putBack: async (kept, signal) => void (await move(kept, path, signal)),
  };
  const siteWithin = (relativePath: string, id: string): Site => {
    const target = posix.join(stage, "_data", relativePath);
    const present = quoteArgument(posix.join(path, relativePath));
    const create = `mkdir -p "$stage/${id}/_data"; [ ! -d ${present} ] || like ${present} "$stage/${id}/_data"`;
    const merge = `set -- ${quoteArgument(target)}
[ "$(readlink -m "$1")" = "$1" ] || { echo "it is a link in the backup of $path"; exit 1; }
rm -rf --one-file-system "$1"; mkdir -p "\${1%/*}"; mv -T "$stage/${id}/_data" "$1"`;
    return {
      ...site,
      open: (signal) => run(`create ${stage}/${id}`, create, signal).then(() => `${stage}/${id}`),
      swapIn: async (_, signal) => void (await run(`restore ${relativePath} in ${path}`, merge, signal)),
    };
  };
  return { ...site, stage, isFile, inner: siteWithin };
}
