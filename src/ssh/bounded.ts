import { type Deadline, withDeadline } from "../util/async/deadline.ts";
import type { Link } from "./link.ts";

/** The longest delay of a Node.js timer; anything longer means no deadline. */
const LONGEST_MS = 2 ** 31 - 1;

/**
 * Runs `work` on a connection, and settles when the work is done, the deadline passes, the caller aborts, or the connection ends.
 * In the last three cases the signal passed to `work` aborts.
 *
 * @throws BeltError `ssh.closed`, or the deadline's own code.
 */
export async function bounded<T>(
  link: Link,
  deadline: Deadline & { readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const signal = AbortSignal.any([deadline.signal, link.lost]);
  if (deadline.ms <= LONGEST_MS) return await withDeadline(deadline, link.clock, signal, work);
  signal.throwIfAborted();
  const { promise, reject } = Promise.withResolvers<never>();
  const aborted = (): void => reject(signal.reason);
  signal.addEventListener("abort", aborted, { once: true });
  try {
    return await Promise.race([work(signal), promise]);
  } finally {
    signal.removeEventListener("abort", aborted);
  }
}
