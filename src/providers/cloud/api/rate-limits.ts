import type { Clock } from "../../../util/async/clock.ts";
import { Mutex } from "../../../util/async/concurrency.ts";

/** At most `calls` calls in any `ms` milliseconds. */
export interface Window {
  readonly calls: number;
  readonly ms: number;
}

/** Lets calls go out only as fast as allowed; the others wait, in the order of arrival. */
export class Budget {
  readonly #windows: readonly Window[];
  readonly #clock: Clock;
  readonly #mutex = new Mutex();
  /** When each of the last calls went out, oldest first. */
  #sent: number[] = [];
  #heldUntil = 0;

  constructor(windows: readonly Window[], clock: Clock) {
    this.#windows = windows;
    this.#clock = clock;
  }

  /** Waits for a slot for one more call. If that takes more than `mostMs`, resolves at once with the milliseconds to wait. */
  async take(mostMs: number, signal: AbortSignal): Promise<number> {
    return await this.#mutex.run(async () => {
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

/** A token bucket: `size` calls at once, then `perSecond` more each second. */
export interface Bucket {
  readonly size: number;
  readonly perSecond: number;
}

/** Lets calls go out only as fast as a bucket fills; the others wait, in the order of arrival. */
export class TokenBucket {
  readonly #bucket: Bucket;
  readonly #clock: Clock;
  readonly #mutex = new Mutex();
  #tokens: number;
  #atMs: number;

  constructor(bucket: Bucket, clock: Clock) {
    this.#bucket = bucket;
    this.#clock = clock;
    this.#tokens = bucket.size;
    this.#atMs = clock.elapsed();
  }

  /** Waits for `count` tokens, or a full bucket if it holds fewer. */
  async take(count: number, signal: AbortSignal): Promise<void> {
    const needed = Math.min(count, this.#bucket.size);
    await this.#mutex.run(async () => {
      for (;;) {
        signal.throwIfAborted();
        this.#fill();
        const missing = needed - this.#tokens;
        if (missing <= 0) break;
        await this.#clock.sleep(Math.ceil((missing * 1000) / this.#bucket.perSecond), signal);
      }
      this.#tokens -= needed;
    });
  }

  /** Takes what is more than `count` out of the bucket, because the API says that only so many calls remain. */
  keepAtMost(count: number): void {
    this.#fill();
    this.#tokens = Math.min(this.#tokens, count);
  }

  #fill(): void {
    const nowMs = this.#clock.elapsed();
    const more = ((nowMs - this.#atMs) * this.#bucket.perSecond) / 1000;
    this.#tokens = Math.min(this.#bucket.size, this.#tokens + more);
    this.#atMs = nowMs;
  }
}
