import path from "node:path";
import { readBytes } from "../../util/fs/host-files.ts";

/** How much of a console log is read at a time. */
export const tailBytes = 64 * 1024;

/** The last part of the console log in a machine's folder; empty if it was never powered on. */
export async function readConsole(folder: string): Promise<string> {
  const { bytes } = await readBytes(path.join(folder, "console.log"), -tailBytes, tailBytes);
  return plainLines(new TextDecoder().decode(bytes));
}

/** Removes the carriage returns that a console adds for terminals. */
export function plainLines(text: string): string {
  return text.replaceAll("\r", "");
}
