import { statfs } from "node:fs/promises";
import path from "node:path";
import { isBeltError } from "../errors.ts";
import { pathExists } from "../fs/host-files.ts";
import { readText } from "../fs/read-text.ts";

/**
 * The text of a file, or `undefined` if it does not exist or may not be read; for inspecting a host, where neither is an error.
 * @throws BeltError `disk.refused` for an endless file.
 */
export async function readTextIfReadable(file: string): Promise<string | undefined> {
  try {
    return await readText(file);
  } catch (error) {
    if (isBeltError(error)) throw error;
    return undefined;
  }
}

/** The free bytes for us on the file system of a folder, or of its nearest existing parent; `undefined` if unknown. */
export async function freeBytes(folder: string): Promise<number | undefined> {
  let there = path.resolve(folder);
  while (!(await pathExists(there)) && path.dirname(there) !== there) there = path.dirname(there);
  try {
    const { bavail, bsize } = await statfs(there);
    return bavail * bsize;
  } catch {
    return undefined;
  }
}
