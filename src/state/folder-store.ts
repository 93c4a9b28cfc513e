import { readTextIfThere, rewriteText } from "../util/fs/files.ts";
import { decodeCopy, decodeText } from "../util/text/decode.ts";
import { journalFile } from "./journal/file.ts";
import { breakLock, readLock, takeLock } from "./lock/folder-lock.ts";
import type { Store } from "./store.ts";

/** Keeps everything in files on this disk. */
export const folderStore: Store = {
  journal: journalFile,
  lock: (file, requester) => ({
    take: (claim) => takeLock(file, claim, requester),
    read: () => readLock(file, requester),
    break: () => breakLock(file),
  }),
  specs: {
    read: (file, options) => readTextIfThere(file, undefined, options?.isCopied ? decodeCopy : decodeText),
    write: rewriteText,
  },
};
