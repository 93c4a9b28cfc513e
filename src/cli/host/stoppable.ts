import type { CliContext } from "../context.ts";
import { exitCodes } from "../exit-code.ts";
import { say } from "../output.ts";

/**
 * Runs what is not belt's own work, such as a command on a machine. Ctrl-C ends it as it ends any program: without a message, since
 * there is nothing to continue.
 *
 * @param left what the user should know then, if Ctrl-C does not end everything.
 */
export async function stoppable(
  context: CliContext,
  work: (context: CliContext) => Promise<number>,
  left?: string,
): Promise<number> {
  const { io } = context;
  using held = io.holdInterrupts();
  const stopped = (): number => {
    if (io.terminal.stderr) io.stderr.write("\n"); // the terminal shows ^C
    if (left !== undefined) say(context, left);
    return exitCodes.interrupted;
  };
  try {
    const code = await work({ ...context, signal: AbortSignal.any([context.signal, held.signal]) });
    return held.signal.aborted ? stopped() : code;
  } catch (error) {
    if (held.signal.aborted) return stopped();
    throw error;
  }
}
