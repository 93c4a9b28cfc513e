import { Semaphore } from "./semaphore.ts";

type Read<T> = (signal: AbortSignal) => Promise<T>;

/** Two, so that one read that hangs holds up nobody. */
const parallel = 2;

/**
 * Lets many callers share few reads. This is no cache: each caller gets the value or the error of a read that began after it asked.
 * A caller that gives up does not affect the others.
 */
export function sharedRead<T>(read: Read<T>): Read<T> {
  const slots = new Semaphore(parallel);
  let begun = 0;
  let newest: { readonly number: number; readonly outcome: Promise<T> } | undefined;
  return async (signal) => {
    const begunBefore = begun;
    return await slots.run(signal, async () => {
      if (newest && newest.number > begunBefore) return await newest.outcome;
      begun += 1;
      const own = { number: begun, outcome: read(signal) };
      return await own.outcome.finally(() => {
        if (!signal.aborted && own.number > (newest?.number ?? 0)) newest = own;
      });
    });
  };
}
