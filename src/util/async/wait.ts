import { messageOf } from "../errors.ts";
import { type Clock, noLongerNeeded } from "./clock.ts";
import { type Deadline, withDeadline } from "./deadline.ts";

/** The clock of a wait, and where it reports its progress. The library's `Dependencies` fit. */
export interface Waiter {
  readonly clock: Clock;
  readonly emit?: ((note: { event: "note"; at: number; message: string }) => void) | undefined;
}

/** What the progress notes of a wait say. */
interface Explained extends Pick<Deadline, "ms" | "what"> {
  /** Finds out why it takes so long. Called before each note, so a short wait costs nothing; its errors are ignored. */
  readonly why?: ((signal: AbortSignal) => Promise<string | undefined>) | undefined;
}

/** A wait. Its `what` says what is still missing, such as "node1 did not join", in progress notes and in the error. */
export interface Wait extends Deadline, Explained {
  /** The pause between checks; by default it grows from 10 ms to 1 s. */
  readonly everyMs?: number | (() => number);
  /** The errors of a check that only mean "not yet"; by default, none. */
  readonly retryIf?: (error: unknown) => boolean;
}

/** A check's answer: what was waited for, or `undefined` or `false` for "not yet". */
type Check<T> = (signal: AbortSignal) => Promise<T | undefined | false>;

const growingPausesMs = [10, 20, 40, 80, 150, 250, 500];
const longestPauseMs = 1000;
/** How long a wait is quiet before and between its notes, in milliseconds. */
export const progressEveryMs = 8000;
/** How long a note waits for its reason, in milliseconds. */
const whyMs = 2000;

/**
 * Repeats `check` until it finds something. The deadline also ends a check that hangs.
 *
 * @throws BeltError `timeout`, or the wait's own code: "`what` within 60 s".
 */
export function waitFor<T>(waiter: Waiter, wait: Wait, signal: AbortSignal, check: Check<T>): Promise<T> {
  return withDeadline({ ...wait, isExact: true }, waiter.clock, signal, async (inner) => {
    const found = await repeat(waiter, wait, Number.POSITIVE_INFINITY, inner, check);
    return found as T; // without an end, only a find returns
  });
}

/**
 * Like {@link waitFor}, for a caller that carries on either way: resolves with `undefined` when the time is over. It checks at least
 * once and a last time at the deadline, and never cuts a check short.
 */
export function poll<T>(waiter: Waiter, wait: Wait, signal: AbortSignal, check: Check<T>): Promise<T | undefined> {
  return repeat(waiter, wait, waiter.clock.elapsed() + wait.ms, signal, check);
}

function repeat<T>(waiter: Waiter, wait: Wait, endMs: number, signal: AbortSignal, check: Check<T>) {
  const { clock } = waiter;
  let setback: string | undefined;
  const why = async (inner: AbortSignal) => setback ?? (await wait.why?.(inner));
  return withProgress(waiter, { ms: wait.ms, what: wait.what, why }, signal, async () => {
    for (let round = 0; ; round += 1) {
      signal.throwIfAborted();
      try {
        const found = await check(signal);
        if (found !== undefined && found !== false) return found;
        setback = undefined;
      } catch (error) {
        if (signal.aborted || !wait.retryIf?.(error)) throw error;
        setback = messageOf(error);
      }
      const leftMs = endMs - clock.elapsed();
      if (leftMs <= 0) return undefined;
      const everyMs = typeof wait.everyMs === "function" ? wait.everyMs() : wait.everyMs;
      await clock.sleep(Math.min(everyMs ?? growingPausesMs[round] ?? longestPauseMs, leftMs), signal);
    }
  });
}

/** Emits a note every 8 s while `work` runs, until the deadline. It does not end the work. */
export async function withProgress<T>(
  { clock, emit }: Waiter,
  { ms, what, why }: Explained,
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  if (!emit) return await work();
  const done = new AbortController();
  const over = AbortSignal.any([signal, done.signal]);
  const report = async (): Promise<void> => {
    for (let waitedMs = progressEveryMs; waitedMs < ms; waitedMs += progressEveryMs) {
      await clock.sleep(progressEveryMs, over);
      const asking = { ms: whyMs, what, isExact: true };
      const found = why && (await withDeadline(asking, clock, over, why).catch(() => over.throwIfAborted()));
      const time = `${waitedMs / 1000} s of at most ${Math.round(ms / 1000)} s`;
      const missing = typeof what === "string" ? what : what(); // worded for the error at the deadline
      const reason = found && !missing.includes(found) ? `: ${found}` : "";
      const message = `still waiting (${time}): ${missing.replace(/\bdid not [^:;]*$/, "$& yet")}${reason}`;
      emit({ event: "note", at: clock.now(), message });
    }
  };
  report().catch(() => {}); // the work has ended
  try {
    return await work();
  } finally {
    done.abort(noLongerNeeded);
  }
}
