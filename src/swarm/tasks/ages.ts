import type { TaskDetails } from "./evidence.ts";

/** Tells how long tasks have been running. Only the leader's clock is compared with their timestamps: this computer's may be wrong. */
export class TaskAges {
  /** Since when each task has been running, by the clock's `elapsed`. */
  readonly #sinceMs = new Map<string, number>();

  /** In milliseconds. Without the leader's time, it counts from the first call for that task. */
  of({ id, updatedMs }: TaskDetails, leaderNowMs: number | undefined, elapsedMs: number): number {
    const stampedMs = leaderNowMs && updatedMs ? leaderNowMs - updatedMs : 0;
    const sinceMs = Math.min(this.#sinceMs.get(id) ?? elapsedMs, elapsedMs - stampedMs);
    this.#sinceMs.set(id, sinceMs);
    return elapsedMs - sinceMs;
  }
}
