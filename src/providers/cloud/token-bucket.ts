import type { Clock } from "../../util/async/clock.ts";
import { Mutex } from "../../util/async/concurrency.ts";

/** A token bucket: `size` calls at once, then `perSecond` more each second. */
export interface Bucket {
  readonly size: number;
  readonly perSecond: number;
}

/** Lets calls go out only as fast as a bucket fills; the others wait, in the order of asking. */
export class TokenBucket {
  readonly #bucket: Bucket;
  readonly #clock: Clock;
  readonly #turn = new Mutex();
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
    const wanted = Math.min(count, this.#bucket.size);
    await this.#turn.run(async () => {
      for (;;) {
        signal.throwIfAborted();
        this.#fill();
        const missing = wanted - this.#tokens;
        if (missing <= 0) break;
        await this.#clock.sleep(Math.ceil((missing * 1000) / this.#bucket.perSecond), signal);
      }
      this.#tokens -= wanted;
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
