/** What is merged: its times compare as text. */
interface Timed {
  readonly time: string;
}

/** One input of a {@link Merge}. */
export interface MergeSource<T> {
  /** Adds a batch, and resolves once the reader has taken all of it. */
  push(items: readonly T[]): Promise<void>;
  /** From now on, the other sources do not wait for this one. */
  release(): void;
  end(): void;
}

interface Input<T> {
  items: readonly T[];
  holds: boolean;
  taken: () => void;
}

/**
 * Merges sources that are each in the order of time. It keeps one batch of each, so a slow reader slows all of them down. Nothing passes
 * until every source that holds has a batch, because its next item could be the earliest.
 */
export class Merge<T extends Timed> {
  readonly #inputs = new Set<Input<T>>();
  #wake: () => void = () => {};

  /** A new source. Reading ends when all sources have ended. */
  add(holds: boolean): MergeSource<T> {
    const input: Input<T> = { items: [], holds, taken: () => {} };
    this.#inputs.add(input);
    return {
      push: (items) =>
        new Promise((taken) => {
          if (items.length === 0) return taken();
          Object.assign(input, { items, taken });
          this.#wake();
        }),
      release: () => {
        input.holds = false;
        this.#wake();
      },
      end: () => {
        this.#inputs.delete(input);
        this.#wake();
      },
    };
  }

  /** The merged items, in batches. Rejects with the signal's reason. */
  async *read(signal: AbortSignal): AsyncGenerator<readonly T[]> {
    const wake = (): void => this.#wake();
    signal.addEventListener("abort", wake);
    try {
      while (this.#inputs.size > 0 && !signal.aborted) {
        const batch = this.#take();
        if (batch.length > 0) yield batch;
        else
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
      }
      signal.throwIfAborted();
    } finally {
      signal.removeEventListener("abort", wake);
      for (const { taken } of this.#inputs) taken();
    }
  }

  /** Everything up to the earliest end of a batch that holds. */
  #take(): readonly T[] {
    const inputs = [...this.#inputs];
    const holding = inputs.filter(({ holds }) => holds);
    if (holding.some(({ items }) => items.length === 0)) return [];
    const [horizon] = holding.map(({ items }) => items.at(-1)?.time ?? "").sort();
    const due = inputs.flatMap((input) => {
      const { items } = input;
      const count = horizon === undefined ? items.length : items.findLastIndex(({ time }) => time <= horizon) + 1;
      input.items = items.slice(count);
      if (input.items.length === 0) input.taken();
      return items.slice(0, count);
    });
    return due.sort((a, b) => (a.time < b.time ? -1 : Number(a.time > b.time)));
  }
}
