import type { Clock } from "../../util/async/clock.ts";

/** Milliseconds between checks: short at first, because a node appears within milliseconds, then longer and longer. */
const pauses: readonly number[] = [10, 20, 40, 80, 150, 250, 500];
const lastPauseMs = 1000;

/** Calls `look` until it finds something, or resolves with `undefined` when the time is over. Calls it at least once. */
export async function poll<T>(
  time: { readonly clock: Clock; readonly deadlineMs: number },
  signal: AbortSignal,
  look: () => Promise<T | undefined>,
): Promise<T | undefined> {
  const { clock, deadlineMs } = time;
  const end = clock.elapsed() + deadlineMs;
  for (let round = 0; ; round += 1) {
    signal.throwIfAborted();
    const found = await look();
    if (found !== undefined) return found;
    const leftMs = end - clock.elapsed();
    if (leftMs <= 0) return undefined;
    await clock.sleep(Math.min(pauses[round] ?? lastPauseMs, leftMs), signal);
  }
}
