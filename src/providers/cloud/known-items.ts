import type { Clock } from "../../util/async/clock.ts";

/** How long the API may take to list a machine that it accepted. */
const lateMs = 60_000;

interface Entry<T> {
  readonly item: T;
  /** A list that began before this may lack it, because it is new. */
  readonly dueMs: number;
}

/**
 * What is known to exist, to complete lists that take several calls. Such a list does not show one moment: machines that come and
 * go while it is read shift its pages, and one that exists may be on none of them. What a list lacks is asked for by its id, and
 * only if that does not exist either is it gone.
 */
export class KnownItems<T> {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Map<string, Entry<T>>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes what the API has accepted, and lists later. */
  expect(scope: string, id: string, item: T): void {
    this.#of(scope).set(id, { item, dueMs: this.#clock.elapsed() + lateMs });
  }

  /** Notes what the API has shown. */
  see(scope: string, id: string, item: T): void {
    this.#of(scope).set(id, { item, dueMs: 0 });
  }

  /** Forgets what is gone, or was deleted. */
  strike(scope: string, id: string): void {
    this.#entries.get(scope)?.delete(id);
  }

  /** What a list lacks that began at `beganMs` and has these ids. */
  lacking(scope: string, ids: ReadonlySet<string>, beganMs: number): readonly T[] {
    const all = [...(this.#entries.get(scope) ?? [])];
    return all.flatMap(([id, { item, dueMs }]) => (ids.has(id) || beganMs < dueMs ? [] : [item]));
  }

  #of(scope: string): Map<string, Entry<T>> {
    return this.#entries.getOrInsertComputed(scope, () => new Map<string, Entry<T>>());
  }
}
