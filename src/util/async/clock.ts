import { clearTimeout, setTimeout } from "node:timers";

/** Time as a dependency, so that tests can control it. All values are in milliseconds. */
export interface Clock {
  /** Milliseconds since the epoch, for records. */
  now(): number;
  /** Milliseconds on a monotonic scale, for durations. */
  elapsed(): number;
  /** Resolves after `ms`; rejects with the signal's reason as soon as it aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
  /** The least time that every answer is waited for, if the user has set one. */
  readonly answerTimeoutMs?: number;
}

/** A reason for an abort that nobody reads: without one, an exception with a stack is made. */
export const noLongerNeeded: unknown = new Error("no longer needed");

/** The longest delay of a Node timer, about 24.8 days; a longer one would end at once. */
const LONGEST_MS = 2 ** 31 - 1;

/** The system clock. Sleeps are limited to 24.8 days. */
export const systemClock: Clock = {
  now: () => Date.now(),
  elapsed: () => process.uptime() * 1000, // `performance` would load ten more modules at each start
  // Most sleeps are deadlines that end early. Node's own promise would make an error with a stack for each.
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = (): void => {
        clearTimeout(timer);
        reject(signal.reason);
      };
      const timer = setTimeout(() => resolve(signal.removeEventListener("abort", abort)), Math.min(ms, LONGEST_MS));
      signal.addEventListener("abort", abort, { once: true });
    }),
};

/** Calls `ring` after `ms`, unless the returned function is called first. */
export function after(clock: Clock, ms: number, ring: () => void): () => void {
  // Each command and request has several alarms, and a timer costs a fraction of a signal.
  if (clock === systemClock) {
    const timer = setTimeout(ring, Math.min(ms, LONGEST_MS));
    return () => clearTimeout(timer);
  }
  const over = new AbortController();
  clock.sleep(ms, over.signal).then(
    () => over.signal.aborted || ring(),
    () => {}, // cancelled
  );
  return () => over.abort(noLongerNeeded);
}

/** Calls `ring` again and again in real time, without keeping the process alive. A restart is cheap enough for each packet. */
export function every(ms: number, ring: () => void): Readonly<Record<"restart" | "stop", () => void>> {
  const timer = setInterval(ring, ms).unref();
  return { restart: () => void timer.refresh(), stop: () => clearInterval(timer) };
}
