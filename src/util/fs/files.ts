import { chmod, link, mkdir, open, readdir, rename, rm, stat, truncate } from "node:fs/promises";
import path from "node:path";
import { hasErrno } from "../errors.ts";
import { onDisk } from "./disk-faults.ts";
import { readText } from "./read-text.ts";

/**
 * Writes a file atomically: a reader, or a crash, sees either the old content or the new. The mode is set before the content.
 *
 * @throws BeltError `disk.full`, `disk.refused`
 */
export async function writeFileAtomic(file: string, content: string | Uint8Array, mode = 0o644): Promise<void> {
  await withTemporary(file, { content, mode }, (temporary) => rename(temporary, file));
}

/**
 * Creates a file with this content unless one exists; it is never visible empty.
 *
 * @returns whether it was created.
 * @throws BeltError `disk.full`, `disk.refused`
 */
export async function createFileOnce(file: string, content: string, mode = 0o644): Promise<boolean> {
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

/** Identifies a file regardless of its name: a new file with its name differs. `undefined` if it does not exist. */
export async function fileIdentity(file: string): Promise<string | undefined> {
  const found = await unlessMissing(stat(file, { bigint: true }));
  return found && [found.dev, found.ino, found.birthtimeNs].join("-");
}

/** Gives a file a second name, unless that is taken; returns whether it did. */
export async function nameOnce(from: string, to: string): Promise<boolean> {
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
  return (await unlessMissing(rename(from, to).then(() => true))) ?? false;
}

/**
 * Appends whole lines to a file and waits until they are on disk. An incomplete last line is cut off first, which needs no free
 * space.
 */
export async function appendLines(file: string, text: string): Promise<void> {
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
export async function replaceDurably(file: string, content: string, confirm?: () => Promise<void>): Promise<void> {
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
export async function readTextIfThere(file: string, mostBytes?: number): Promise<string | undefined> {
  return await onDisk("read", file, () => unlessMissing(readText(file, mostBytes)));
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
