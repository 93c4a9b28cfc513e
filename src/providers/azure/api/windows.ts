import type { Window } from "../../cloud/budget.ts";

/**
 * A subscription's rate limits: buckets of 200 writes and 200 deletes that refill at 10 a second, and of 250 reads at 25 a
 * second. A window as long as a bucket takes to fill never empties the bucket; a small reserve is left to other users. Source:
 * Azure's documentation, "Understand how Azure Resource Manager throttles requests".
 */
export const windows: Readonly<Record<CallKind, readonly Window[]>> = {
  read: [{ calls: 240, ms: 10_000 }],
  write: [{ calls: 190, ms: 20_000 }],
  delete: [{ calls: 190, ms: 20_000 }],
};

/** The rate limit that a call counts towards. */
export type CallKind = "read" | "write" | "delete";
