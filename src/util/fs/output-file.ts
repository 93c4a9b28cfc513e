import { lstat } from "node:fs/promises";
import path from "node:path";
import { BeltError } from "../errors.ts";
import { writeFileAtomic } from "./files.ts";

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
      hint: "Name another file.",
    });
  await writeFileAtomic(file, content, mode);
}
