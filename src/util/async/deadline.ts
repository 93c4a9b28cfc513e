import { BeltError, type ErrorCode } from "../errors.ts";
import type { Clock } from "./clock.ts";

/** A time limit, with the message and code for its error. */
export interface Deadline {
  readonly ms: number;
  /** The start of the sentence "… within 30 s"; a function is called when the time is over. */
  readonly what: string | (() => string);
  readonly code?: ErrorCode;
  readonly hint?: string;
}

/**
 * Runs `work` with a signal that aborts when `signal` does or when the deadline passes, and settles then even if `work` never
 * does. If `work` ends in time, the deadline never aborts its signal.
 *
 * @throws BeltError `timeout`, or the deadline's own code, when the time is over, whatever `work` does afterwards.
 */
export async function withDeadline<T>(
  deadline: Deadline,
  clock: Clock,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const over = Symbol("over");
  const expiry = new AbortController();
  const done = new AbortController();
  const stop = (): void => done.abort(signal.reason);
  const inner = AbortSignal.any([signal, expiry.signal]);
  inner.addEventListener("abort", stop);
  const alarm = clock.sleep(deadline.ms, done.signal).then(() => {
    throw over;
  });
  try {
    return await Promise.race([work(inner), alarm]);
  } catch (error) {
    if (error !== over) throw error;
    const late = tooLate(deadline);
    expiry.abort(late); // only now, so that this error comes before any from the work
    throw late;
  } finally {
    inner.removeEventListener("abort", stop);
    done.abort(over);
    alarm.catch(() => {});
  }
}

function tooLate(deadline: Deadline): BeltError {
  const what = typeof deadline.what === "string" ? deadline.what : deadline.what();
  return new BeltError(deadline.code ?? "timeout", `${what} within ${seconds(deadline.ms)}`, {
    retryable: true,
    ...(deadline.hint === undefined ? {} : { hint: deadline.hint }),
  });
}

function seconds(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${Math.round(ms / 100) / 10} s`;
}
