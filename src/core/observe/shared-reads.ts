import type { Observed } from "./observed.ts";

const reads = new WeakMap<Observed, Map<string, Promise<unknown>>>();

/** Lets the checks of one report share what they read. Not for an observation that is judged again later. */
export function shareReads(observed: Observed): void {
  reads.set(observed, new Map());
}

/** Whether {@link shareReads} was called for an observation. */
export function sharesReads(observed: Observed): boolean {
  return reads.has(observed);
}

/** Reads something, or takes the answer that another check of the same report got. */
export function readOnce<T>(
  observed: Observed,
  key: "services" | "volumes" | "firewalls" | "disks",
  read: () => Promise<T>,
): Promise<T> {
  const answer = reads.get(observed)?.get(key) ?? read();
  reads.get(observed)?.set(key, answer);
  return answer as Promise<T>;
}
