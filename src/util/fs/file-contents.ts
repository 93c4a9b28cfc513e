import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { lstat, readdir, realpath, stat } from "node:fs/promises";
import path from "node:path";
import { BeltError, hasErrno } from "../errors.ts";
import { isMissing, unlessMissing } from "./files.ts";

/**
 * The type of a path, following links; `undefined` if nothing is there, or a circular link, a device or a pipe, which may have no
 * end.
 */
export async function kindOf(file: string): Promise<"file" | "folder" | undefined> {
  try {
    const found = await stat(file);
    return found.isDirectory() ? "folder" : found.isFile() ? "file" : undefined;
  } catch (error) {
    if (isMissing(error) || hasErrno(error, "ELOOP", "ENAMETOOLONG")) return undefined;
    throw error;
  }
}

/** The real location of a path: absolute, without links. */
export async function realPath(file: string): Promise<string> {
  return await realpath(file);
}

/** Identifies this file or folder among others with the same name: its device and inode; `undefined` if it does not exist. */
export async function inodeOf(file: string): Promise<string | undefined> {
  const found = await unlessMissing(stat(file, { bigint: true }));
  return found && `${found.dev}:${found.ino}`;
}

/**
 * When a file or folder was created on its file system, in nanoseconds; copies and archives do not preserve that time, and nobody
 * can set it. If the file system does not store it, the inode; `undefined` if the path does not exist.
 */
export async function birthOf(file: string): Promise<string | undefined> {
  const found = await unlessMissing(stat(file, { bigint: true }));
  return found && (found.birthtimeNs > 0n ? `at ${found.birthtimeNs}` : `as ${found.ino}`);
}

/** When a file or folder was created, in nanoseconds; `undefined` for a link, and if that cannot be read or is not stored. */
export async function createdAtNs(file: string): Promise<bigint | undefined> {
  const found = await lstat(file, { bigint: true }).catch(() => undefined);
  return found && !found.isSymbolicLink() && found.birthtimeNs > 0n ? found.birthtimeNs : undefined;
}

/** Which entries of a folder to include. */
export interface Selection {
  /** Whether to descend into a folder with this name. */
  readonly enters: (name: string) => boolean;
  readonly takes: (name: string) => boolean;
}

/** A link in a folder that points to something outside the folder's selection. */
export class LinkOutside extends Error {
  /** The link, relative to the folder. */
  readonly link: string;

  constructor(link: string, target: string) {
    super(`${link} points to ${target}`);
    this.link = link;
  }
}

/** More files than any package has of its own; prevents searching a whole disk by mistake. */
const mostFiles = 5000;

/**
 * The files in a folder and its subfolders, with relative paths, in a fixed order. Links are followed; each folder is included
 * once.
 *
 * @param folder without links in its path.
 * @throws LinkOutside for a link that points outside the folder, or to an excluded part.
 * @throws BeltError `disk.refused` for a folder with more than {@link mostFiles} entries.
 */
export async function filesBelow(folder: string, selection: Selection): Promise<readonly string[]> {
  const seen = new Set<string>();
  const isOurs = (folderOfTarget: string): boolean => {
    const names = path.relative(folder, folderOfTarget).split(path.sep);
    return names[0] !== ".." && names.every((name) => name === "" || selection.enters(name));
  };
  let count = 0;
  const walk = async (below: string): Promise<readonly string[]> => {
    const real = await realpath(path.join(folder, below));
    if (seen.has(real)) return [];
    seen.add(real);
    const found: string[] = [];
    for (const name of (await readdir(real)).sort()) {
      count += 1;
      if (count > mostFiles)
        throw new BeltError("disk.refused", `${folder} has more than ${mostFiles} files, which is too many`, {
          hint: "Use the path of a smaller folder.",
        });
      const [entry, kind] = [path.join(below, name), await kindOf(path.join(real, name))];
      if (kind === undefined || !(kind === "folder" ? selection.enters(name) : selection.takes(name))) continue;
      const target = await realpath(path.join(real, name));
      if (!isOurs(kind === "folder" ? target : path.dirname(target))) throw new LinkOutside(entry, target);
      if (kind === "folder") found.push(...(await walk(entry)));
      else found.push(entry);
    }
    return found;
  };
  return await walk("");
}

/** Digests of files when they were read. */
export interface Contents {
  /** The digest of all names and contents. Every SHA-256 here has 64 hexadecimal digits. */
  readonly sha256: string;
  /** The SHA-256 of each file, by its path without links. */
  readonly files: ReadonlyMap<string, string>;
}

/** Reads files in a folder. */
export async function contentsOf(folder: string, names: readonly string[]): Promise<Contents> {
  const all = createHash("sha256");
  const files = new Map<string, string>();
  for (const name of names) {
    const file = await realpath(path.join(folder, name));
    const content = createHash("sha256");
    for await (const chunk of createReadStream(file)) content.update(chunk);
    const sha256 = content.digest("hex");
    all.update(`${JSON.stringify(name)} ${sha256}\n`);
    files.set(file, sha256);
  }
  return { sha256: all.digest("hex"), files };
}

/** The SHA-256 of bytes. */
export function sha256Of(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
