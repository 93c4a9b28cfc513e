import type { Emit } from "../../../state/events.ts";
import type { Outcome } from "../../../state/result.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { isBeltError } from "../../../util/errors.ts";
import { errorJson } from "../error.ts";
import type { Paint } from "../paint.ts";

/** How work ended. */
export type Ending =
  | { readonly kind: "ended"; readonly outcome: Outcome }
  | { readonly kind: "threw"; readonly error: unknown }
  /** Ended before any work: there was nothing to do, or the user declined. */
  | { readonly kind: "stopped"; readonly outcome: "unchanged" | "declined" };

/** Shows events as they arrive, until closed. */
export interface Renderer {
  readonly emit: Emit;
  close(ending: Ending): Promise<void>;
}

/** Where and how to draw. */
export interface TerminalOptions {
  readonly drawn: NodeJS.WriteStream;
  /** The program's other stream: text written there while rows are drawn is held back, so that the screen stays intact. */
  readonly other: NodeJS.WriteStream;
  readonly paint: Paint;
  readonly clock: Clock;
}

/** One JSON object per line for each event. The last line is always `finished`, whatever happened. */
export function jsonLines(write: (text: string) => void, clock: Clock): Renderer {
  let last: object | undefined;
  const print = (line: object): void => write(`${JSON.stringify({ version: 1, ...line })}\n`);
  return {
    emit: (event) => {
      // Held back until the end: it must be the last line, and errors may have to be added.
      if (event.event === "finished") last = event;
      else print(event);
    },
    close: async (ending) => {
      print({ ...(last ?? finishedOf(ending, clock.now())), ...errorsOf(ending) });
    },
  };
}

function finishedOf(ending: Ending, at: number): object {
  const finished = { event: "finished", at };
  if (ending.kind === "stopped") return { ...finished, outcome: ending.outcome, failed: [] };
  if (ending.kind === "threw")
    return { ...finished, outcome: isBeltError(ending.error, "interrupted") ? "interrupted" : "failed", failed: [] };
  const { kind: outcome, failures, next } = ending.outcome;
  return { ...finished, outcome, failed: failures.map(({ machine }) => machine), next };
}

function errorsOf(ending: Ending): object {
  if (ending.kind === "threw") return { error: errorJson(ending.error) };
  if (ending.kind === "stopped" || ending.outcome.failures.length === 0) return {};
  return { errors: ending.outcome.failures.map(({ machine, error }) => ({ machine, ...errorJson(error) })) };
}
