import { Mutex } from "./concurrency.ts";

/**
 * Batches items: those that arrive while a batch is being processed form the next one. Each caller waits for the batch with its
 * items, and fails if that fails.
 */
export class Gathering<T> {
  readonly #deal: (things: readonly T[]) => Promise<void>;
  readonly #wait: (() => Promise<void>) | undefined;
  readonly #turn = new Mutex();
  #next: { readonly things: T[]; readonly dealt: Promise<void> } | undefined;

  /**
   * @param deal is never called concurrently, and always with at least one item.
   * @param wait how long a batch stays open for more items after the first; by default, it is closed at once.
   */
  constructor(deal: (things: readonly T[]) => Promise<void>, wait?: () => Promise<void>) {
    this.#deal = deal;
    this.#wait = wait;
  }

  /** Resolves once these items were processed. They stay together, and in order. */
  add(things: readonly T[]): Promise<void> {
    if (things.length === 0) return Promise.resolve();
    this.#next ??= this.#gather();
    this.#next.things.push(...things);
    return this.#next.dealt;
  }

  #gather(): { readonly things: T[]; readonly dealt: Promise<void> } {
    const things: T[] = [];
    const dealt = this.#turn.run(async () => {
      await this.#wait?.();
      this.#next = undefined;
      await this.#deal(things);
    });
    return { things, dealt };
  }
}
