import type { BeltEvent } from "../../../state/events.ts";

/** What a machine has yet to do, and until when belt waits for it, in local time: `has yet to let root in; belt waits until 14:03:20 at most`. */
export function waitingText({ owes, until }: Pick<Extract<BeltEvent, { event: "waiting" }>, "owes" | "until">): string {
  return `has yet to ${owes}; belt waits until ${new Date(until).toTimeString().slice(0, 8)} at most`;
}
