import { constants } from "node:fs";
import { access, lstat, open, readdir, rmdir, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { hasErrno } from "../errors.ts";
import { guardWrite } from "../read-only.ts";
import { isMissing, unlessMissing } from "./files.ts";

/** Whether a path exists, of any type; a symbolic link counts as its target. */
export async function pathExists(file: string): Promise<boolean> {
  return (await unlessMissing(stat(file))) !== undefined;
}

/** Whether a path itself is a folder, not a symbolic link to one. */
export async function isRealFolder(file: string): Promise<boolean> {
  return (await unlessMissing(lstat(file)))?.isDirectory() ?? false;
}

/** The names of everything in a folder, sorted; none if it does not exist. */
export async function namesIn(folder: string): Promise<readonly string[]> {
  return (await unlessMissing(readdir(folder)))?.sort() ?? [];
}

/** The path of an executable with this name, from the first of these folders that has one. */
export async function findProgram(name: string, folders: readonly string[]): Promise<string | undefined> {
  for (const folder of folders) {
    const file = path.join(folder, name);
    try {
      await access(file, constants.X_OK);
      return file;
    } catch {} // not there, or not executable
  }
  return undefined;
}

/** Where programs are searched: the user's PATH, and the system folders that some users' PATH lacks. */
export function programFolders(env: Readonly<Record<string, string | undefined>>): readonly string[] {
  const system = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];
  const { PATH: own = "" } = env;
  return [...new Set([...own.split(path.delimiter).filter(Boolean), ...system])];
}

/** Writes a value to an existing file in a single call, without a temporary file, as files under /proc and /sys require. */
export async function writeValue(file: string, value: string): Promise<void> {
  guardWrite(file);
  await writeFile(file, value, { flag: constants.O_WRONLY | constants.O_TRUNC });
}

/** Whether a path itself is a symbolic link. */
export async function isLink(file: string): Promise<boolean> {
  return (await lstat(file)).isSymbolicLink();
}

/** Creates a symbolic link, unless the name is taken. */
export async function linkOnce(target: string, file: string): Promise<void> {
  guardWrite(file);
  try {
    await symlink(target, file);
  } catch (error) {
    if (!hasErrno(error, "EEXIST")) throw error;
  }
}

/** Removes a folder if it exists and is empty. */
export async function removeEmptyFolder(folder: string): Promise<void> {
  guardWrite(folder);
  try {
    await rmdir(folder);
  } catch (error) {
    if (!hasErrno(error, "ENOTEMPTY") && !isMissing(error)) throw error;
  }
}

/** At most `limit` bytes of a file from an offset; a negative offset counts from the end. Empty if the file does not exist. */
export async function readBytes(
  file: string,
  offset: number,
  limit: number,
): Promise<{ readonly bytes: Uint8Array; readonly end: number; readonly size: number }> {
  await using handle = await unlessMissing(open(file, "r"));
  if (!handle) return { bytes: new Uint8Array(), end: 0, size: 0 };
  const { size } = await handle.stat();
  const start = offset < 0 ? Math.max(0, size + offset) : offset;
  const buffer = new Uint8Array(Math.max(0, Math.min(limit, size - start)));
  const { bytesRead } = await handle.read(buffer, 0, buffer.length, start);
  return { bytes: buffer.subarray(0, bytesRead), end: start + bytesRead, size };
}
