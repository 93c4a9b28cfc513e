import { after, noLongerNeeded } from "../../util/async/clock.ts";
import { type Deadline, withDeadline } from "../../util/async/deadline.ts";
import { poll, type Waiter } from "../../util/async/wait.ts";

/** For how long at most, and how often, a manager that has not finished a list is asked whether it still works. */
export const probing = { ms: 300_000, everyMs: 1000 };

interface Listing extends Pick<Deadline, "ms" | "what"> {
  readonly patienceMs: () => number;
  /** A question that takes no time in a swarm of any size. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
}

/**
 * {@link withDeadline} for lists of services and tasks. A manager goes through all tasks before it begins either, and only the lists
 * tell how many there are. So the time counts from its last answer to the probe. Each list keeps the limit of any engine call.
 */
export async function whileAlive<T>(
  waiter: Waiter,
  { ms, what, patienceMs, probe }: Listing,
  signal: AbortSignal,
  list: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { clock } = waiter;
  const startMs = clock.elapsed();
  let aliveMs = 0;
  const over = new AbortController();
  const cancel = after(clock, probing.everyMs, () => {
    poll(waiter, { ...probing, what }, over.signal, async (inner) => {
      await probe(inner);
      aliveMs = clock.elapsed() - startMs;
      return false;
    }).catch(() => {}); // the lists have come, or the deadline reports it
  });
  try {
    return await withDeadline(
      { ms, what, patienceMs: () => aliveMs + Math.max(ms, patienceMs()) },
      clock,
      signal,
      list,
    );
  } finally {
    cancel();
    over.abort(noLongerNeeded);
  }
}
