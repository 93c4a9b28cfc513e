import path from "node:path";
import { BeltError, type ErrorCode } from "../errors.ts";

/** What is done to a file or folder, for error messages. */
export type DiskWork = "read" | "write";

/**
 * Works on a file or folder; disk errors become a message with the path and a hint. Errors that callers handle, such as a missing
 * file, are passed on unchanged.
 *
 * @throws BeltError `disk.full` if no space is left, `disk.refused` for other problems.
 */
export async function onDisk<T>(doing: DiskWork, file: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw diskFault(doing, file, error);
  }
}

/** The error to throw for an error of the file system; other errors are returned unchanged. */
export function diskFault(doing: DiskWork, file: string, error: unknown): unknown {
  const name = error instanceof Error && !(error instanceof BeltError) && "code" in error ? String(error.code) : "";
  const fault = faults[name];
  if (!fault) return error;
  const { code = "disk.refused", message, hint } = fault({ doing, file, folder: path.dirname(file) });
  return new BeltError(code, message, { hint, cause: error });
}

interface Access {
  readonly doing: DiskWork;
  readonly file: string;
  readonly folder: string;
}

interface Fault {
  readonly code?: ErrorCode;
  readonly message: string;
  readonly hint: string;
}

const again = "then run the same command again.";

/** By the names of errno(3). */
const faults: Readonly<Record<string, (access: Access) => Fault>> = {
  ENOSPC: ({ file, folder }) => ({
    code: "disk.full",
    message: `cannot write ${file}: no space left on the disk`,
    hint: `Free some space (df -h ${folder}; df -i ${folder}), ${again}`,
  }),
  EDQUOT: ({ file }) => ({
    code: "disk.full",
    message: `cannot write ${file}: the disk quota is used up`,
    hint: `Free some space, or ask for a higher quota, ${again}`,
  }),
  EROFS: ({ file, folder }) => ({
    message: `cannot write ${file}: its file system is read-only`,
    hint: `Remount it writable (findmnt -T ${folder} shows it), ${again}`,
  }),
  EACCES: notAllowed,
  EPERM: notAllowed,
  EISDIR: ({ file }) => ({
    message: `${file} is a folder, not a file`,
    hint: "Use the path of a file, or move the folder away.",
  }),
  ENOTDIR: ({ file }) => ({
    message: `cannot write ${file}: one of its parent folders is a file`,
    hint: "Use another path, or move that file away.",
  }),
  ENAMETOOLONG: ({ file }) => ({
    message: `the path is too long for the file system: ${file}`,
    hint: "Use a shorter path.",
  }),
  EIO: ({ doing, file }) => ({
    message: `cannot ${doing} ${file}: the disk reported an I/O error`,
    hint: "Check dmesg, and back up this disk.",
  }),
};

function notAllowed({ doing, file, folder }: Access): Fault {
  return {
    message: `no permission to ${doing} ${file}`,
    hint: `Check the owner and permissions: ls -ld ${folder} ${file}`,
  };
}
