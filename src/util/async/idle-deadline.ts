import { BeltError } from "../errors.ts";
import type { Clock } from "./clock.ts";

/** A deadline for a stream of any length: its signal aborts with `timeout` when nothing has moved for a while. */
export class IdleDeadline implements Disposable {
  readonly signal: AbortSignal;
  readonly #clock: Clock;
  readonly #over = new AbortController();
  #sinceMs: number | undefined;

  /** `what` is the start of the sentence "… for 30 s". Disposal aborts the signal too. */
  constructor({ ms, what }: { readonly ms: number; readonly what: string }, clock: Clock, outer: AbortSignal) {
    this.signal = AbortSignal.any([outer, this.#over.signal]);
    this.#clock = clock;
    this.restart();
    const watch = async (): Promise<void> => {
      for (let idleMs = 0; idleMs < ms; idleMs = clock.elapsed() - (this.#sinceMs ?? clock.elapsed()))
        await clock.sleep(ms - idleMs, this.signal);
      this.#over.abort(new BeltError("timeout", `${what} for ${ms / 1000} s`, { retryable: true }));
    };
    watch().catch(() => {}); // the stream has ended
  }

  restart(): void {
    this.#sinceMs = this.#clock.elapsed();
  }

  /** Stops counting until the next restart, while the stream waits for its reader. */
  pause(): void {
    this.#sinceMs = undefined;
  }

  [Symbol.dispose](): void {
    this.#over.abort();
  }
}
