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

/** A limited number of slots: callers wait for a free one, in the order of asking, and may give up. */
export class Semaphore {
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(slots: number) {
    this.#free = slots;
  }

  /** Whether a caller waits for a slot. */
  get isContended(): boolean {
    return this.#waiting.length > 0;
  }

  /** Runs `work` in a slot. Rejects with the signal's reason if it aborts before a slot is free. */
  async run<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const leave = await this.acquire(signal);
    try {
      return await work();
    } finally {
      leave();
    }
  }

  /** Takes a slot and resolves with the function that releases it; further calls of that do nothing. Rejects like `run`. */
  async acquire(signal: AbortSignal): Promise<() => void> {
    await this.#enter(signal);
    let inside = true;
    return () => {
      if (inside) this.#leave();
      inside = false;
    };
  }

  #enter(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#free > 0) {
      this.#free -= 1;
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(enter), 1);
        reject(signal.reason);
      };
      const enter = (): void => {
        signal.removeEventListener("abort", onAbort);
        resolve();
      };
      this.#waiting.push(enter);
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }

  #leave(): void {
    const next = this.#waiting.shift();
    if (next) next();
    else this.#free += 1;
  }
}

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

/** Works on a few items at a time. All have ended when the first error is thrown. */
export async function forAll<T, R>(
  items: readonly T[],
  work: (item: T) => Promise<R>,
  atOnce = 8,
): Promise<readonly R[]> {
  return (await mapBounded(items, atOnce, work)).map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}
