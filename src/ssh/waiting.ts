import { after, type Clock } from "../util/async/clock.ts";

/** A machine that belt is waiting for, what for, and how long at most. */
export interface Waiting {
  readonly machine: string;
  /** The end of a sentence that begins with "has yet to", such as `finish the key exchange`. */
  readonly owes: string;
  /** What was found so far, such as the error of the last attempt. */
  readonly found?: string;
  /** The latest time at which belt gives up, in milliseconds since the epoch. */
  readonly until: number;
}

/** Called when belt has to wait for a machine; must not throw. */
export type OnWaiting = (waiting: Waiting) => void;

/** How long to wait for a machine before reporting it. */
const QUIET_MS = 3000;

/** Calls `report` after a few seconds, unless the returned function is called first. */
export function afterQuiet(clock: Clock, report: () => void): () => void {
  return after(clock, QUIET_MS, report);
}

/** What a machine owes that has accepted a connection. */
export const awaitedGreeting = "identify itself as SSH";
