import { statSync } from "node:fs";
import { chmod, link, lstat, mkdir, open, readdir, rename, rm, stat, truncate } from "node:fs/promises";
import path from "node:path";
import { BeltError, hasErrno } from "../errors.ts";
import { quoteArgument } from "../process/shell.ts";
import { guardWrite } from "../read-only.ts";
import { type Decode, encodeLike } from "../text/decode.ts";
import { diskFault, onDisk } from "./disk-faults.ts";
import { readBytes, readText } from "./read-text.ts";

/**
 * Writes a file atomically: a reader, or a crash, sees either the old content or the new. The mode is set before the content.
 *
 * @throws BeltError `disk.full`, `disk.refused`
 */
export async function writeFileAtomic(file: string, content: string | Uint8Array, mode = 0o644): Promise<void> {
  guardWrite(file);
  await withTemporary(file, { content, mode }, (temporary) => rename(temporary, file));
}

/**
 * Creates a file with this content unless one exists; it is never visible empty.
 *
 * @returns whether it was created.
 * @throws BeltError `disk.full`, `disk.refused`
 */
export async function createFileOnce(file: string, content: string, mode = 0o644): Promise<boolean> {
  guardWrite(file);
  return await withTemporary(file, { content, mode }, (temporary) => nameOnce(temporary, file));
}

/** Writes a complete temporary file next to the target, syncs it, and passes it to `use`. */
async function withTemporary<T>(
  file: string,
  { content, mode }: { readonly content: string | Uint8Array; readonly mode: number },
  use: (temporary: string) => Promise<T>,
): Promise<T> {
  const temporary = temporaryName(file);
  return await onDisk("write", file, async () => {
    await makeWithParents(path.dirname(file), 0o777);
    try {
      const handle = await open(temporary, "wx", mode);
      try {
        await handle.chmod(mode);
        await handle.writeFile(content);
        await handle.sync();
      } finally {
        await handle.close();
      }
      return await use(temporary);
    } finally {
      await rm(temporary, { force: true });
    }
  });
}

/** When a file was last changed, in milliseconds since the epoch; `undefined` if it does not exist. */
export async function changedAt(file: string): Promise<number | undefined> {
  return (await unlessMissing(stat(file)))?.mtimeMs;
}

/**
 * How long ago a file or its times were last changed, in milliseconds, by the clock of its file system alone, which may be another
 * host's. It writes a temporary file to read that clock. `undefined` if the file does not exist.
 */
export async function untouchedFor(file: string): Promise<number | undefined> {
  return await withTemporary(file, { content: "", mode: 0o600 }, async (temporary) => {
    const [now, then] = await Promise.all([stat(temporary), stat(file).catch(() => undefined)]);
    return then && now.ctimeMs - then.ctimeMs;
  });
}

/** Changes whenever a file is written or replaced. `undefined` if it does not exist. */
export async function fileVersion(file: string): Promise<string | undefined> {
  // Asked several times for each machine, often of a missing file: a thread and an error would cost many times the call.
  const found = statSync(file, { bigint: true, throwIfNoEntry: false });
  return found && [found.ino, found.size, found.ctimeNs].join("-");
}

/** Identifies a file regardless of its name: a new file with its name differs. `undefined` if it does not exist. */
export async function fileIdentity(file: string): Promise<string | undefined> {
  const found = await unlessMissing(stat(file, { bigint: true }));
  return found && [found.dev, found.ino, found.birthtimeNs].join("-");
}

/** Gives a file a second name, unless that is taken; returns whether it did. */
export async function nameOnce(from: string, to: string): Promise<boolean> {
  guardWrite(to);
  try {
    await link(from, to);
    return true;
  } catch (error) {
    if (hasErrno(error, "EEXIST")) return false;
    throw error;
  }
}

/** Moves a file or folder in one step; `false` if it does not exist. */
export async function movePath(from: string, to: string): Promise<boolean> {
  guardWrite(from);
  guardWrite(to);
  return (await unlessMissing(rename(from, to).then(() => true))) ?? false;
}

/**
 * Appends whole lines to a file and waits until they are on disk. An incomplete last line is cut off first, which needs no free
 * space.
 */
export async function appendLines(file: string, text: string): Promise<void> {
  guardWrite(file);
  await onDisk("write", file, async () => {
    await using handle = await open(file, "a+", 0o600);
    const { size } = await handle.stat();
    let end = size;
    while (end > 0) {
      const from = Math.max(0, end - 4096);
      const { buffer } = await handle.read(Buffer.alloc(end - from), 0, end - from, from);
      end = from + buffer.lastIndexOf("\n") + 1;
      if (end > from) break;
    }
    if (end < size) await truncate(file, end);
    await handle.appendFile(text);
    await handle.sync();
  });
}

/**
 * Replaces a private file atomically, if `confirm` resolves once the new content is on disk. From then until the file is replaced,
 * {@link revokeReplacements} makes it fail.
 */
export async function replaceDurably(
  file: string,
  content: string | Uint8Array,
  confirm?: () => Promise<void>,
): Promise<void> {
  guardWrite(file);
  await withTemporary(file, { content, mode: 0o600 }, async (temporary) => {
    await confirm?.();
    await rename(temporary, file);
  });
  try {
    await using folder = await open(path.dirname(file));
    await folder.sync(); // or a power cut could bring back the old file, without what is appended next
  } catch {
    // not every system can sync a folder
  }
}

/** Removes the temporary files of all processes that are about to replace a file, or were killed at it. */
export async function revokeReplacements(file: string): Promise<void> {
  const folder = path.dirname(file);
  const names = (await onDisk("write", file, () => unlessMissing(readdir(folder)))) ?? [];
  for (const name of names)
    if (name.startsWith(`${path.basename(file)}.`) && /\.\d+\.\w+\.tmp$/.test(name))
      await removePath(path.join(folder, name));
}

/** The size of a file in bytes; `undefined` if it does not exist. */
export async function sizeOf(file: string): Promise<number | undefined> {
  return (await unlessMissing(stat(file)))?.size;
}

/** Creates a folder and its parents, and sets this mode on the last one. */
export async function makeFolder(folder: string, mode = 0o755): Promise<void> {
  guardWrite(folder);
  await onDisk("write", folder, async () => {
    await makeWithParents(folder, mode);
    await chmod(folder, mode);
  });
}

/** `recursive` of Node.js hides why a folder cannot be created: on a read-only file system, it reports ENOENT. */
async function makeWithParents(folder: string, mode: number): Promise<void> {
  try {
    await mkdir(folder, { mode });
  } catch (error) {
    const above = path.dirname(folder);
    if (isMissing(error) && above !== folder && (await ownerOf(above)) === undefined) {
      await makeWithParents(above, mode);
      await mkdir(folder, { recursive: true, mode }); // another process may have created it
    } else if (!(await stat(folder).catch(() => undefined))?.isDirectory()) throw error;
  }
}

/**
 * The content of a text file, or `undefined` if it does not exist. @throws BeltError `disk.refused`, also if it exceeds the limit
 * of {@link readText}.
 */
export async function readTextIfThere(file: string, mostBytes?: number, decode?: Decode): Promise<string | undefined> {
  return await onDisk("read", file, () => unlessMissing(readText(file, mostBytes, decode)));
}

/** Replaces the text of a file that a person saved, in the same encoding and with the same line ends. @throws as {@link writeFileAtomic} */
export async function rewriteText(file: string, text: string): Promise<void> {
  const before = await onDisk("read", file, () => unlessMissing(readBytes(file)));
  await writeFileAtomic(file, before ? encodeLike(before, text) : text, 0o644);
}

/** The names of the folders in a folder, sorted; none if it does not exist. */
export async function foldersIn(folder: string): Promise<readonly string[]> {
  const entries = await onDisk("read", folder, () => unlessMissing(readdir(folder, { withFileTypes: true })));
  return (entries ?? []).flatMap((entry) => (entry.isDirectory() ? [entry.name] : [])).sort();
}

/** The numeric user id that owns a file or folder, or `undefined` if it does not exist. */
export async function ownerOf(file: string): Promise<number | undefined> {
  return (await unlessMissing(stat(file)))?.uid;
}

/** Removes a file, or a folder with all its contents, if it exists. */
export async function removePath(file: string): Promise<void> {
  guardWrite(file);
  await onDisk("write", file, () => rm(file, { recursive: true, force: true }));
}

/** Whether a file system error means that the file or folder does not exist. */
export function isMissing(error: unknown): boolean {
  return hasErrno(error, "ENOENT", "ENOTDIR");
}

/** The result of work on a path; `undefined` if the path does not exist. */
export function unlessMissing<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: unknown) => (isMissing(error) ? undefined : Promise.reject(error)));
}

/** An unused name beside a file, which {@link revokeReplacements} recognizes. */
export function temporaryName(file: string): string {
  return `${file}.${process.pid}.${Math.random().toString(36).slice(2, 8)}.tmp`;
}

/**
 * Writes a file that the user has named, atomically. That replaces whatever has the name, which for root could be /dev/null or
 * /dev/stdout: devices, their links in /dev, pipes and sockets are refused.
 *
 * @throws BeltError `disk.full`, `disk.refused`
 */
export async function writeOutputFile(file: string, content: string | Uint8Array, mode?: number): Promise<void> {
  const found = await lstat(file).catch(() => undefined); // the write tells what is wrong
  const isUsersLink = found?.isSymbolicLink() && !path.resolve(file).startsWith("/dev/");
  if (found && !found.isFile() && !found.isDirectory() && !isUsersLink)
    throw new BeltError("disk.refused", `cannot write ${file}: it is not a regular file`, {
      hint: "Use the path of a regular file.",
    });
  await writeFileAtomic(file, content, mode);
}

/**
 * The text of a file that holds a private key, or `undefined` if it does not exist. Like OpenSSH, it refuses a key that others
 * can read, and also one owned by another user, who could replace it.
 *
 * @param uid our numeric user id; `undefined` if the system has none, and then nothing is checked.
 * @throws BeltError `state.exposed`, with the command that fixes it.
 */
export async function readPrivateFile(
  file: string,
  uid: number | undefined = process.getuid?.(),
): Promise<string | undefined> {
  try {
    await using handle = await open(file);
    const { mode, uid: owner } = await handle.stat();
    if (uid !== undefined && owner !== uid)
      throw new BeltError("state.exposed", `the private key ${file} belongs to another user (id ${owner})`, {
        hint: `If it is yours, take ownership: sudo chown ${uid} ${quoteArgument(file)}`,
      });
    if (uid !== undefined && (mode & 0o077) !== 0)
      throw new BeltError("state.exposed", `others can read the private key ${file} (mode ${octal(mode)})`, {
        hint: `Restrict it: chmod 600 ${quoteArgument(file)}`,
      });
    return await handle.readFile("utf8");
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error instanceof BeltError ? error : diskFault("read", file, error);
  }
}

function octal(mode: number): string {
  return (mode & 0o777).toString(8).padStart(4, "0");
}

/** A file that this process created and keeps open, identified by the file itself, not by its name. */
export interface HeldFile {
  /** Sets its modification time, in milliseconds since the epoch. Harmless if another file has its name by now. */
  touch(atMs: number): Promise<void>;
  /** Whether the name still refers to this file. */
  isInPlace(): Promise<boolean>;
  close(): Promise<void>;
}

/**
 * Creates a file with this content and keeps it open; `undefined` if the name is taken. It is never visible empty. @throws
 * BeltError `disk.full`, `disk.refused`
 */
export async function holdNewFile(file: string, content: string, atMs: number): Promise<HeldFile | undefined> {
  guardWrite(file);
  const temporary = temporaryName(file);
  const handle = await onDisk("write", file, async () => {
    await mkdir(path.dirname(file), { recursive: true });
    return await open(temporary, "wx", 0o600);
  });
  try {
    await handle.writeFile(content);
    await handle.utimes(atMs / 1000, atMs / 1000);
    await handle.sync();
    await link(temporary, file);
  } catch (error) {
    await handle.close();
    if (hasErrno(error, "EEXIST")) return undefined;
    throw diskFault("write", file, error);
  } finally {
    await rm(temporary, { force: true });
  }
  const own = await handle.stat();
  return {
    touch: (ms) => handle.utimes(ms / 1000, ms / 1000),
    isInPlace: async () => {
      const there = await unlessMissing(stat(file));
      return there !== undefined && own.ino === there.ino && own.dev === there.dev;
    },
    close: () => handle.close(),
  };
}
