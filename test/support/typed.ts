import path from "node:path";
import { expect } from "vitest";
import { type Rig, runShell } from "./rig.ts";

/** Ends the watch of a swarm that is whole after a few seconds; `backup.test.ts` watches for the usual minute. */
export const briefly = ["--steady", "5s"];

/**
 * Types a command of the recovery or backup page into a shell in a cluster's folder, as it stands there, and answers yes: `test/docs.test.ts`
 * proves that each command of that page is typed by a test.
 *
 * @param places what is written here in place of words there, such as the folder for backups.
 * @param last words that come after the command.
 * @returns what it printed.
 */
export async function typed(
  { state }: Pick<Rig, "state">,
  command: string,
  places: Readonly<Record<string, string>> = {},
  last: readonly string[] = [],
): Promise<string> {
  const line = Object.entries(places).reduce((text, [there, here]) => text.replaceAll(there, here), command);
  const { code, output } = await runShell(path.resolve(state, "../.."), line, ["--yes"], last);
  expect([line, code], output).toEqual([line, 0]);
  return output;
}
