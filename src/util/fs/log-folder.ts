import { chmod, mkdir, open, readdir, rm, stat } from "node:fs/promises";
import path from "node:path";
import { onDisk } from "./disk-faults.ts";

/** How much a folder of logs may hold before a new one: older files are removed, the oldest first. */
export interface LogBounds {
  readonly files: number;
  readonly bytes: number;
}

/** A file that grows until it is closed. */
export interface LogFile {
  append(text: string): Promise<void>;
  close(): Promise<void>;
}

/**
 * Opens a new log that only this user can read. The names of logs begin with their time, so that their order is that of their age.
 * The folder is created, but not its parent: nothing is left of what was removed.
 *
 * @throws BeltError `disk.full`, `disk.refused`; the error of the file system if the parent does not exist.
 */
export async function openLog(folder: string, name: string, bounds: LogBounds): Promise<LogFile> {
  const file = path.join(folder, name);
  return await onDisk("write", file, async () => {
    await mkdir(folder, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EEXIST") throw error;
    });
    await makeRoom(folder, bounds);
    const handle = await open(file, "a", 0o600);
    await chmod(file, 0o600);
    return {
      append: (text) => onDisk("write", file, () => handle.appendFile(text)),
      close: () => handle.close(),
    };
  });
}

/** The names of the logs in a folder, the newest first; none if it does not exist. */
export async function logsIn(folder: string): Promise<readonly string[]> {
  const names = await readdir(folder).catch(() => []);
  return names
    .filter((name) => name.endsWith(".log"))
    .sort()
    .reverse();
}

/** Another command may remove the same files at the same time. */
async function makeRoom(folder: string, { files, bytes }: LogBounds): Promise<void> {
  let sum = 0;
  for (const [index, name] of (await logsIn(folder)).entries()) {
    const file = path.join(folder, name);
    sum += await stat(file).then(
      ({ size }) => size,
      () => 0,
    );
    if (index >= files || sum > bytes) await rm(file, { force: true });
  }
}
