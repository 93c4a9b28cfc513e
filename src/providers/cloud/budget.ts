import type { Clock } from "../../util/async/clock.ts";
import { Mutex } from "../../util/async/concurrency.ts";

/** At most `calls` calls in any `ms` milliseconds. */
export interface Window {
  readonly calls: number;
  readonly ms: number;
}

/** Lets calls go out only as fast as allowed; the others wait their turn, in the order of asking. */
export class Budget {
  readonly #windows: readonly Window[];
  readonly #clock: Clock;
  readonly #turn = new Mutex();
  /** When each of the last calls went out, oldest first. */
  #sent: number[] = [];
  #heldUntil = 0;

  constructor(windows: readonly Window[], clock: Clock) {
    this.#windows = windows;
    this.#clock = clock;
  }

  /** Waits for a slot for one more call. If that takes more than `mostMs`, resolves at once with the milliseconds to wait. */
  async take(mostMs: number, signal: AbortSignal): Promise<number> {
    return await this.#turn.run(async () => {
      for (;;) {
        signal.throwIfAborted();
        const waitMs = this.#waitMs();
        if (waitMs > mostMs) return waitMs;
        if (waitMs > 0) {
          await this.#clock.sleep(waitMs, signal);
          continue;
        }
        this.#sent.push(this.#clock.elapsed());
        return 0;
      }
    });
  }

  /** Holds all calls back for this long, because the API said so. */
  hold(ms: number): void {
    this.#heldUntil = Math.max(this.#heldUntil, this.#clock.elapsed() + ms);
  }

  #waitMs(): number {
    const now = this.#clock.elapsed();
    const longest = Math.max(...this.#windows.map(({ ms }) => ms));
    this.#sent = this.#sent.filter((at) => at > now - longest);
    const waits = this.#windows.map(({ calls, ms }) => {
      const blocking = this.#sent.at(-calls);
      return blocking === undefined ? 0 : blocking + ms - now;
    });
    return Math.max(0, this.#heldUntil - now, ...waits);
  }
}
