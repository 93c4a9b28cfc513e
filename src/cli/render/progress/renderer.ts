import type { Emit } from "../../../state/events.ts";
import type { Outcome } from "../../../state/result.ts";
import type { Clock } from "../../../util/async/clock.ts";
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
