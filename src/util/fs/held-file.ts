import { link, mkdir, open, rm, stat } from "node:fs/promises";
import path from "node:path";
import { hasErrno } from "../errors.ts";
import { diskFault, onDisk } from "./disk-faults.ts";
import { temporaryName, unlessMissing } from "./files.ts";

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
  return {
    touch: (ms) => handle.utimes(ms / 1000, ms / 1000),
    isInPlace: async () => {
      const [own, there] = await Promise.all([handle.stat(), unlessMissing(stat(file))]);
      return there !== undefined && own.ino === there.ino && own.dev === there.dev;
    },
    close: () => handle.close(),
  };
}
