import path from "node:path";
import { BeltError } from "../../util/errors.ts";
import { makeFolder, readTextIfThere, removePath, sizeOf, writeFileAtomic } from "../../util/fs/files.ts";
import { namesIn } from "../../util/fs/host-files.ts";

/** Where backups are kept. */
export interface BackupPlace {
  /** As shown to the user, and as `--to` takes it. */
  readonly name: string;
  /** All files there, with their sizes in bytes. */
  list(signal: AbortSignal): Promise<readonly { readonly name: string; readonly size: number }[]>;
  /** @throws BeltError `usage.invalid` if it does not exist. */
  read(name: string, signal: AbortSignal): Promise<string>;
  /** Writes a whole file or nothing; only its owner can read it. */
  write(name: string, text: string, signal: AbortSignal): Promise<void>;
  remove(name: string, signal: AbortSignal): Promise<void>;
}

/** One backup in its place, by its name. */
export interface StoredBackup {
  readonly name: string;
  readonly cluster: string;
  /** When it was made, in milliseconds since the epoch. */
  readonly at: number;
  /** In bytes. */
  readonly size: number;
}

/** More bytes than any backup has that can be opened. */
export const mostBytes = 512 * 2 ** 20;

/** A folder on this host; it is created with the first backup. */
export function backupFolder(folder: string): BackupPlace {
  const at = (name: string): string => path.join(folder, name);
  return {
    name: folder,
    list: async () => {
      const names = await namesIn(folder);
      return await Promise.all(names.map(async (name) => ({ name, size: (await sizeOf(at(name))) ?? 0 })));
    },
    read: async (name) => {
      const text = await readTextIfThere(at(name), mostBytes);
      if (text !== undefined) return text;
      throw new BeltError("usage.invalid", `there is no file ${at(name)}`, {
        reason: "missing-file",
        hint: `List the backups: belt backup ls ${folder}`,
      });
    },
    write: async (name, text) => {
      if ((await sizeOf(folder)) === undefined) await makeFolder(folder, 0o700);
      await writeFileAtomic(at(name), text, 0o600);
    },
    remove: (name) => removePath(at(name)),
  };
}

/** The name of a cluster's backup: `shop-20261217T202400Z.age`. */
export function backupName(cluster: string, atMs: number): string {
  return `${cluster}-${new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, "")}.age`;
}

/** The backups in a place, of one cluster or of all, the newest first; other files are ignored. */
export async function backupsIn(
  place: BackupPlace,
  cluster: string | undefined,
  signal: AbortSignal,
): Promise<readonly StoredBackup[]> {
  const files = await place.list(signal);
  const backups = files.flatMap(({ name, size }) => {
    const [, of = "", date, time] = /^(.+)-(\d{8})T(\d{6})Z\.age$/.exec(name) ?? [];
    if (date === undefined || time === undefined || (cluster !== undefined && of !== cluster)) return [];
    const at = Date.parse(`${date.replace(/(....)(..)(..)/, "$1-$2-$3")}T${time.replace(/(..)(..)(..)/, "$1:$2:$3")}Z`);
    return Number.isNaN(at) ? [] : [{ name, cluster: of, at, size }];
  });
  return backups.sort((left, right) => right.at - left.at);
}
