/**
 * Runs `work` over `items`, at most `limit` at a time (at least one), and returns every outcome in the order of the items. It
 * never rejects: the caller decides what a failure means.
 */
export async function mapBounded<T, R>(
  items: readonly T[],
  limit: number,
  work: (item: T, index: number) => Promise<R>,
): Promise<PromiseSettledResult<R>[]> {
  const results: PromiseSettledResult<R>[] = new Array(items.length);
  const queue = items.entries();
  const worker = async (): Promise<void> => {
    for (const [index, item] of queue) {
      try {
        results[index] = { status: "fulfilled", value: await work(item, index) };
      } catch (reason) {
        results[index] = { status: "rejected", reason };
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(Math.max(1, limit), items.length) }, worker));
  return results;
}

/** A lock within one process: callers run one after another, in the order of asking. */
export class Mutex {
  #tail: Promise<unknown> = Promise.resolve();

  run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(work, work);
    this.#tail = result.catch(() => {});
    return result;
  }
}

/**
 * Batches items: those that arrive while a batch is being processed form the next one. Each caller waits for the batch with its
 * items, and fails if that fails.
 */
export class Gathering<T> {
  readonly #handle: (items: readonly T[]) => Promise<void>;
  readonly #wait: (() => Promise<void>) | undefined;
  readonly #mutex = new Mutex();
  #next: { readonly items: T[]; readonly processed: Promise<void> } | undefined;

  /**
   * @param handle is never called concurrently, and always with at least one item.
   * @param wait how long a batch stays open for more items after the first; by default, it is closed at once.
   */
  constructor(handle: (items: readonly T[]) => Promise<void>, wait?: () => Promise<void>) {
    this.#handle = handle;
    this.#wait = wait;
  }

  /** Resolves once these items were processed. They stay together, and in order. */
  add(items: readonly T[]): Promise<void> {
    if (items.length === 0) return Promise.resolve();
    this.#next ??= this.#gather();
    this.#next.items.push(...items);
    return this.#next.processed;
  }

  #gather(): { readonly items: T[]; readonly processed: Promise<void> } {
    const items: T[] = [];
    const processed = this.#mutex.run(async () => {
      await this.#wait?.();
      this.#next = undefined;
      await this.#handle(items);
    });
    return { items, processed };
  }
}

/** A value created at first use, and again if that failed. */
export function once<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => {
    made ??= make().catch((error: unknown) => {
      made = undefined;
      throw error;
    });
    return made;
  };
}
