import { BeltError, messageOf } from "../util/errors.ts";
import { guardChange, guardCommand, guardWrite, readOnly } from "../util/read-only.ts";
import type { CliContext, Host } from "./context.ts";
import { exitCodes } from "./exit-code.ts";
import { printJson, printText, say } from "./output.ts";

/**
 * Sets the result of a dry run. The command goes on, and ends at its first change.
 *
 * @param would the end of a sentence, such as "remove node2"; or a function that prints the command's own plan.
 */
export function wouldDo({ dryRunResult }: CliContext, would: string | ((context: CliContext) => void)): void {
  if (dryRunResult) dryRunResult.would = would;
}

/** Ends a dry run that has met no change, before the command reports a success. */
export function endIfDryRun(context: CliContext, would?: string): void {
  if (would !== undefined) wouldDo(context, would);
  guardChange("finish");
}

/** Runs a command read-only, and prints what it would do. A command that only prints a plan simply returns. */
export async function runDry(outer: CliContext, run: (context: CliContext) => Promise<number>): Promise<number> {
  const stop = new AbortController();
  const details: string[] = [];
  const dryRunResult: CliContext["dryRunResult"] = {};
  const context: CliContext = {
    ...outer,
    dryRunResult,
    io: Object.create(outer.io, { host: { value: guardedHost(outer.io.host) } }),
    signal: AbortSignal.any([outer.signal, stop.signal]),
    say: (text) => {
      if (stop.signal.aborted) return; // the operation believes that it was interrupted
      details.push(text);
      say(outer, text);
    },
  };
  try {
    const code = await readOnly(stop, () => run(context));
    if (!stop.signal.aborted) return code;
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  }
  if (stop.signal.reason.cause) throw stop.signal.reason.cause;
  const { would } = dryRunResult;
  if (would === undefined) throw new BeltError("internal", `${messageOf(stop.signal.reason)}; nothing was changed`);
  if (outer.globals.debug) say(outer, messageOf(stop.signal.reason));
  if (typeof would === "function") would(outer);
  else if (outer.globals.json) printJson(outer, { dryRun: true, would, details });
  else printText(outer, `Would ${would}.`);
  if (typeof would === "string") say(outer, "Dry run: nothing was changed.");
  return exitCodes.done;
}

function guardedHost(host: Host): Host {
  return {
    ...host,
    writeFile: async (file, ...rest) => {
      guardWrite(file);
      await host.writeFile(file, ...rest);
    },
    runAttached: async (argv, env) => {
      guardCommand(`run ${argv[0]}`);
      return await host.runAttached(argv, env);
    },
    runStreaming: async (argv, ...rest) => {
      guardCommand(`run ${argv[0]}`);
      return await host.runStreaming(argv, ...rest);
    },
  };
}
