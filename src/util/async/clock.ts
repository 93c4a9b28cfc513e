import { setTimeout as delay } from "node:timers/promises";

/** Time as a dependency, so that tests can control it. All values are in milliseconds. */
export interface Clock {
  /** Milliseconds since the epoch, for records. */
  now(): number;
  /** Milliseconds on a monotonic scale, for durations. */
  elapsed(): number;
  /** Resolves after `ms`; rejects with the signal's reason as soon as it aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}

/** The longest delay of a Node timer, about 24.8 days; a longer one would end at once. */
const LONGEST_MS = 2 ** 31 - 1;

/** The system clock. Sleeps are limited to 24.8 days. */
export const systemClock: Clock = {
  now: () => Date.now(),
  elapsed: () => process.uptime() * 1000, // `performance` would load ten more modules at each start
  sleep: async (ms, signal) => {
    signal.throwIfAborted();
    try {
      await delay(Math.min(ms, LONGEST_MS), undefined, { signal });
    } catch (error) {
      signal.throwIfAborted();
      throw error;
    }
  },
};
