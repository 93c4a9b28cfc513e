import { appendFile, chmod, link, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import path from "node:path";
import { diskFault, onDisk } from "./disk-faults.ts";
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
  let made = false;
  await withTemporary(file, { content, mode }, async (temporary) => {
    made = await nameOnce(temporary, file);
  });
  return made;
}

/** Writes a complete temporary file next to the target, syncs it, and passes it to `place`. */
async function withTemporary(
  file: string,
  { content, mode }: { readonly content: string | Uint8Array; readonly mode: number },
  place: (temporary: string) => Promise<void>,
): Promise<void> {
  const temporary = `${file}.${process.pid}.${Math.random().toString(36).slice(2, 8)}.tmp`;
  await onDisk("write", file, async () => {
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
      await place(temporary);
    } finally {
      await rm(temporary, { force: true });
    }
  });
}

/** When a file was last changed, in milliseconds since the epoch; `undefined` if it does not exist. */
export async function changedAt(file: string): Promise<number | undefined> {
  try {
    return (await stat(file)).mtimeMs;
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Identifies a file regardless of its name: a new file with its name differs. `undefined` if it does not exist. */
export async function fileIdentity(file: string): Promise<string | undefined> {
  try {
    const { dev, ino, birthtimeNs } = await stat(file, { bigint: true });
    return [dev, ino, birthtimeNs].join("-");
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Gives a file a second name, unless that is taken; returns whether it did. */
export async function nameOnce(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EEXIST") return false;
    throw error;
  }
}

/** Moves a file or folder in one step; `false` if it does not exist. */
export async function movePath(from: string, to: string): Promise<boolean> {
  try {
    await rename(from, to);
    return true;
  } catch (error) {
    if (isMissing(error)) return false;
    throw error;
  }
}

/** Appends text to a file and waits until it is on disk. */
export async function appendDurably(file: string, text: string): Promise<void> {
  await onDisk("write", file, () => appendFile(file, text, { flush: true, mode: 0o600 }));
}

/** Truncates a file to this many bytes and syncs it; that needs no free space. */
export async function cutFile(file: string, bytes: number): Promise<void> {
  await onDisk("write", file, async () => {
    const handle = await open(file, "r+");
    try {
      await handle.truncate(bytes);
      await handle.sync();
    } finally {
      await handle.close();
    }
  });
}

/** The size of a file in bytes; `undefined` if it does not exist. */
export async function sizeOf(file: string): Promise<number | undefined> {
  try {
    return (await stat(file)).size;
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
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
    } else if (!(await isFolder(folder))) throw error;
  }
}

async function isFolder(file: string): Promise<boolean> {
  return await stat(file).then(
    (found) => found.isDirectory(),
    () => false,
  );
}

/**
 * The content of a text file, or `undefined` if it does not exist. @throws BeltError `disk.refused`, also if it exceeds the limit
 * of {@link readText}.
 */
export async function readTextIfThere(file: string, mostBytes?: number): Promise<string | undefined> {
  try {
    return await readText(file, mostBytes);
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw diskFault("read", file, error);
  }
}

/** The names of the folders in a folder, sorted; none if it does not exist. */
export async function foldersIn(folder: string): Promise<readonly string[]> {
  try {
    const entries = await readdir(folder, { withFileTypes: true });
    return entries
      .filter((entry) => entry.isDirectory())
      .map((entry) => entry.name)
      .sort();
  } catch (error) {
    if (isMissing(error)) return [];
    throw diskFault("read", folder, error);
  }
}

/** The numeric user id that owns a file or folder, or `undefined` if it does not exist. */
export async function ownerOf(file: string): Promise<number | undefined> {
  try {
    return (await stat(file)).uid;
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Removes a file, or a folder with all its contents, if it exists. */
export async function removePath(file: string): Promise<void> {
  await onDisk("write", file, () => rm(file, { recursive: true, force: true }));
}

/** Whether a file system error means that the file or folder does not exist. */
export function isMissing(error: unknown): boolean {
  return error instanceof Error && "code" in error && (error.code === "ENOENT" || error.code === "ENOTDIR");
}
