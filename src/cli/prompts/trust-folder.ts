import type { ForeignHome } from "../../state/home/foreign.ts";
import { BeltError } from "../../util/errors.ts";
import type { CliContext } from "../context.ts";
import { say } from "../output.ts";

/**
 * Whether a `.belt` from elsewhere may be used: `--trust-folder`, or an answer at the terminal. `--yes` does not count.
 *
 * @throws BeltError `usage.confirmation-needed`, naming the flag, without a terminal to ask on.
 */
export async function agreedToFolder(context: CliContext, home: ForeignHome): Promise<boolean> {
  const { io, globals, signal } = context;
  if (globals.trustFolder) return true;
  const names = home.clusters.length > 0 ? ` (${home.clusters.join(", ")})` : "";
  const origin = home.mayBeEarlier
    ? "does not say where it was created: an earlier release of belt may have made it, or it came with a clone, a copy or an archive"
    : "was not created here: it came with a clone, a copy or an archive";
  const what = `${home.path}${names} ${origin}`;
  if (!io.terminal.stdin || !io.terminal.stderr)
    throw new BeltError("usage.confirmation-needed", `${what}, and there is no terminal to ask on`, {
      hint: "Check its contents, then run the same command with --trust-folder",
    });
  say(context, `${what}.`);
  say(
    context,
    "It controls which hosts belt connects to, as which user, through which jump hosts, and what it requests from clouds.",
  );
  const answer = await io.ask("Use it? [y/N] ", signal);
  return answer !== undefined && /^y(es)?$/i.test(answer.trim());
}
