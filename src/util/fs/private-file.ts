import { open } from "node:fs/promises";
import { BeltError } from "../errors.ts";
import { quoteArgument } from "../process/shell.ts";
import { diskFault } from "./disk-faults.ts";
import { isMissing } from "./files.ts";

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
