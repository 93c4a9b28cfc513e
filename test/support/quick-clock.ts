import { setTimeout as delay } from "node:timers/promises";
import type { Clock } from "../../src/util/async/clock.ts";
import { FakeClock } from "./clock.ts";

/** Time that runs so many times as fast as it does: for waiting on what is real and cannot be told what time it is. */
export function quickClock(speed: number): Clock {
  return {
    now: () => Date.now() * speed,
    elapsed: () => performance.now() * speed,
    sleep: async (ms, signal) => {
      signal.throwIfAborted();
      await delay(ms / speed, undefined, { signal }).catch(() => signal.throwIfAborted());
    },
  };
}

/** How often a clock for this process goes on, in real milliseconds. */
const tickMs = 10;

/**
 * The same for what happens in this process alone: time passes only while it gets to run, so that a host which is busy with other
 * things makes nothing late.
 */
export function quickClockHere(speed: number): Clock {
  const clock = new FakeClock();
  setInterval(() => void clock.advance(tickMs * speed), tickMs).unref();
  return clock;
}
