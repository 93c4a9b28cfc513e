import type { Clock } from "../../../util/async/clock.ts";
import { Gathering } from "../../../util/async/concurrency.ts";

/** How long a call waits for others to join it. */
const openMs = 50;

interface Pending<Q, A> {
  readonly query: Q;
  readonly signal: AbortSignal;
  answer?: A | undefined;
}

/** Combines queries about single things that come at the same time, so that one call can answer them all. */
export class Batcher<Q, A> {
  readonly #pending: Gathering<Pending<Q, A>>;

  /** @param answer resolves with the answers in the order of the queries. */
  constructor(
    clock: Clock,
    answer: (queries: readonly Q[], signal: AbortSignal) => Promise<readonly (A | undefined)[]>,
  ) {
    this.#pending = new Gathering(
      async (all) => {
        const [{ signal } = { signal: AbortSignal.abort() }] = all;
        const answers = await answer(
          all.map(({ query }) => query),
          signal,
        );
        for (const [index, pending] of all.entries()) pending.answer = answers[index];
      },
      () => clock.sleep(openMs, new AbortController().signal),
    );
  }

  async query(query: Q, signal: AbortSignal): Promise<A | undefined> {
    const pending: Pending<Q, A> = { query, signal };
    await this.#pending.add([pending]);
    return pending.answer;
  }
}
