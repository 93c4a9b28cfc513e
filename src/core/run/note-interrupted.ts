import type { Journal } from "../../state/journal/journal.ts";
import { writtenBy } from "./interrupted.ts";

const intentOn = (command: string): string => `command ${command}`;

/**
 * Notes in the journal that Ctrl-C ended a command in the middle, if it had changed something, so that `belt status` tells that as it
 * does after a kill.
 */
export async function noteInterrupted(
  journal: Pick<Journal, "intend" | "records">,
  { command, fence }: { readonly command: string; readonly fence: number },
): Promise<void> {
  if (writtenBy(journal.records, fence).some(({ kind }) => kind === "intent"))
    await journal.intend("update", intentOn(command));
}

/** Notes that the same command has completed that work, or that it was undone. */
export async function forgetInterrupted(journal: Pick<Journal, "closeOpen">, command: string): Promise<void> {
  await journal.closeOpen(({ on }) => on === intentOn(command));
}
