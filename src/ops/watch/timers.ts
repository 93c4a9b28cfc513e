/** For how long things have been true without a break, by this process's own monotonic clock. */
export class Timers {
  #since = new Map<string, number>();
  #asked = new Map<string, number>();
  #nowMs = 0;

  /** Begins a round. What was not asked about in the round before has ended. */
  advance(nowMs: number): void {
    [this.#since, this.#asked, this.#nowMs] = [this.#asked, new Map(), nowMs];
  }

  /** Notes that something is true now, and tells for how many milliseconds it has been. */
  ageMs(key: string): number {
    const sinceMs = this.#asked.get(key) ?? this.#since.get(key) ?? this.#nowMs;
    this.#asked.set(key, sinceMs);
    return this.#nowMs - sinceMs;
  }

  /** Lets the times of things run on that cannot be asked about in this round. */
  carryOver(isUnseen: (key: string) => boolean): void {
    for (const [key, sinceMs] of this.#since) if (isUnseen(key)) this.#asked.set(key, sinceMs);
  }

  /** Lets the time of something begin anew. */
  forget(key: string): void {
    this.#since.delete(key);
    this.#asked.delete(key);
  }

  /** Forgets everything: after a time without round, nothing is known to have lasted. */
  reset(): void {
    this.#since.clear();
    this.#asked.clear();
  }
}
