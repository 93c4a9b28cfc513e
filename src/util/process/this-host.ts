import { statfs } from "node:fs/promises";
import { totalmem } from "node:os";
import path from "node:path";
import { isBeltError } from "../errors.ts";
import { findProgram, pathExists, programFolders } from "../fs/host-files.ts";
import { readText } from "../fs/read-text.ts";
import type { Decode } from "../text/decode.ts";
import type { HostReader } from "./kernel-modules.ts";

/** A view of the host that beltkit runs on. It only reads. */
export interface HostView extends HostReader {
  /** The numeric user id; -1 if the system has none. */
  readonly uid: number;
  /** The operating system as `process.platform` gives it. */
  readonly platform: string;
  readonly nodeVersion: string;
  readonly memoryBytes: number;
  /** The first program of this name on PATH, as an absolute path. With `system`, also where the local provider looks, such as sbin. */
  findProgram(name: string, options?: { readonly system: boolean }): Promise<string | undefined>;
  /** Free bytes on the file system of the nearest existing folder. */
  freeBytes(path: string): Promise<number | undefined>;
}

/** The host of this process. */
export function thisHost(): HostView {
  const folders = (process.env["PATH"] ?? "").split(path.delimiter).filter((folder) => folder !== "");
  const withSystem = programFolders(process.env);
  return {
    uid: process.getuid?.() ?? -1,
    platform: process.platform,
    nodeVersion: process.version,
    memoryBytes: totalmem(),
    findProgram: (name, options) => findProgram(name, options?.system ? withSystem : folders),
    exists: pathExists,
    readText: readTextIfReadable,
    freeBytes,
  };
}

/**
 * The text of a file, or `undefined` if it does not exist or may not be read; for inspecting a host, where neither is an error.
 * @throws BeltError `disk.refused` for an endless file.
 */
export async function readTextIfReadable(file: string, decode?: Decode): Promise<string | undefined> {
  try {
    return await readText(file, undefined, decode);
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
