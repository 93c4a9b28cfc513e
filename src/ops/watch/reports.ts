import type { Clock } from "../../util/async/clock.ts";

/** One thing that the watcher tells. `at` is in milliseconds since the epoch. */
export interface WatchReport {
  readonly at: number;
  readonly kind: "waits" | "repairs" | "repaired" | "upkeep" | "alert" | "resolved" | "error";
  readonly message: string;
}

/** Tells what the watcher does, and what lasts only once. */
export class Reporter {
  readonly #clock: Clock;
  readonly #listener: (report: WatchReport) => void;
  readonly #lasting = new Map<WatchReport["kind"], readonly string[]>();

  constructor(clock: Clock, listener: (report: WatchReport) => void) {
    this.#clock = clock;
    this.#listener = listener;
  }

  event(kind: WatchReport["kind"], message: string): void {
    this.#listener({ at: this.#clock.now(), kind, message });
  }

  /** Reports those messages that were not among the last ones of their kind. */
  state(kind: WatchReport["kind"], messages: readonly string[]): void {
    const before = new Set(this.#lasting.get(kind));
    for (const message of messages) if (!before.has(message)) this.event(kind, message);
    this.#lasting.set(kind, messages);
  }
}
