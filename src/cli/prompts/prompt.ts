import { BeltError } from "../../util/errors.ts";
import type { CliContext } from "../context.ts";
import { say } from "../output.ts";

/** A question before a change. */
export interface Question {
  /** The whole sentence, without the answers: "Remove these 3 machines?" */
  readonly text: string;
  /** What is refused without a terminal to ask on: "removing 3 machines". */
  readonly what: string;
  /** The flag that answers it; `--yes` by default. */
  readonly flag?: string;
  /** Whether only its own flag answers it, and `--yes` does not. */
  readonly isOwn?: boolean;
}

/**
 * Whether the user agrees: `--yes` (unless the question has a flag of its own), or an answer at the terminal. A dry run asks nothing.
 *
 * @throws BeltError `usage.confirmation-needed`, naming the flag, without a terminal to ask on.
 */
export async function confirm(context: CliContext, question: Question): Promise<boolean> {
  if (context.globals.dryRun || (context.globals.yes && !question.isOwn)) return true;
  demandTerminal(context, question);
  const agreed = await askYesOrNo(context, question.text);
  if (!agreed) say(context, "Nothing was done.");
  return agreed;
}

/**
 * Whether the user typed exactly this word, for changes that cannot be undone.
 *
 * @throws BeltError `usage.confirmation-needed`, naming the flag, without a terminal to ask on.
 */
export async function confirmByTyping(context: CliContext, word: string, question: Question): Promise<boolean> {
  if (context.globals.dryRun) return true;
  demandTerminal(context, question);
  const answer = await context.io.ask(`${question.text} `, context.signal);
  const agreed = answer?.trim() === word;
  if (!agreed) say(context, "Nothing was done.");
  return agreed;
}

/** Whether there is a terminal to ask on. */
export function canAsk({ io: { terminal } }: CliContext): boolean {
  return terminal.stdin && terminal.stderr;
}

function demandTerminal(context: CliContext, question: Question): void {
  if (canAsk(context)) return;
  throw new BeltError(
    "usage.confirmation-needed",
    `${question.what} needs confirmation, and there is no terminal to ask on`,
    {
      hint: `Run the same command with ${question.flag ?? "--yes"}`,
    },
  );
}

/** Asks at the terminal; anything but a yes is a no. */
export async function askYesOrNo({ io, signal }: CliContext, text: string): Promise<boolean> {
  return /^y(es)?$/i.test((await io.ask(`${text} [y/N] `, signal))?.trim() ?? "");
}
