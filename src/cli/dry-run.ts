import type { CliContext } from "./context.ts";
import { exitCodes } from "./exit-code.ts";
import { printJson, printText, say } from "./output.ts";

/** Unwinds a command from the point of its first change, so that nothing after that point can run. */
export class DryRunEnd extends Error {
  /** What the command would do, as the end of a sentence: "remove node2". */
  readonly would: string;

  constructor(would: string) {
    super(`a dry run would ${would}`);
    this.would = would;
  }
}

/**
 * With `--dry-run`, ends the command here. A command calls this right before its first change.
 *
 * @param check throws what the change itself would refuse; it is called only in a dry run.
 */
export async function endIfDryRun(context: CliContext, would: string, check?: () => Promise<unknown>): Promise<void> {
  if (!context.globals.dryRun) return;
  await check?.();
  throw new DryRunEnd(would);
}

/** Runs a command with `--dry-run`, and prints where it ended. A command that prints a plan of its own simply returns. */
export async function runDry(outer: CliContext, run: (context: CliContext) => Promise<number>): Promise<number> {
  const details: string[] = [];
  const keep = (text: string): void => {
    details.push(text);
    say(outer, text);
  };
  try {
    return await run({ ...outer, say: keep });
  } catch (error) {
    if (!(error instanceof DryRunEnd)) throw error;
    if (outer.globals.json) printJson(outer, { dryRun: true, would: error.would, details });
    else printText(outer, `Would ${error.would}.`);
    say(outer, "Dry run: nothing was changed.");
    return exitCodes.done;
  }
}
