import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { BeltError } from "../errors.ts";
import { allowWritesIn } from "../read-only.ts";
import { diskFault } from "./disk-faults.ts";
import { isMissing, removePath } from "./files.ts";

/** A folder that only we may enter, with a path short enough for unix sockets; removed when disposed. */
export interface PrivateFolder extends AsyncDisposable {
  readonly path: string;
}

/**
 * The path of a unix socket on Linux has at most 107 bytes (unix(7)); the rest is for the socket's name, and for ssh's temporary
 * suffix.
 */
const longestPath = 107 - 32;

/**
 * Creates a new folder for sockets: in the system's folder for temporary files, or in `/tmp` if that one does not exist or has a
 * path that is too long for sockets.
 *
 * @throws BeltError `disk.full`, `disk.refused`.
 */
export async function makePrivateFolder(above = [tmpdir(), "/tmp"]): Promise<PrivateFolder> {
  const short = above.filter((folder) => Buffer.byteLength(stemIn(folder)) + 6 <= longestPath);
  for (const folder of short) {
    try {
      const made = await mkdtemp(stemIn(folder));
      allowWritesIn(made);
      return { path: made, [Symbol.asyncDispose]: () => removePath(made) };
    } catch (error) {
      if (!isMissing(error)) throw diskFault("write", folder, error);
    }
  }
  throw new BeltError(
    "disk.refused",
    `cannot create a temporary folder: ${above.join(" and ")} do not exist, or their paths are too long for Unix sockets`,
    {
      hint: "Set TMPDIR to an existing folder with a short path, such as /tmp.",
    },
  );
}

function stemIn(folder: string): string {
  return path.join(folder, "belt-");
}
