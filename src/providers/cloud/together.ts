import type { Clock } from "../../util/async/clock.ts";
import { Gathering } from "../../util/async/concurrency.ts";

/** How long a call waits for others to join it. */
const openMs = 50;

interface Asked<Q, A> {
  readonly question: Q;
  readonly signal: AbortSignal;
  answer?: A | undefined;
}

/**
 * Waits for the next time to look at something that changes slowly: the same time for all who look so often, so that one call can
 * answer them, whenever each of them began.
 */
export async function untilNextLook(clock: Clock, everyMs: number, signal: AbortSignal): Promise<void> {
  await clock.sleep(everyMs - (clock.elapsed() % everyMs), signal);
}

/** Combines questions about single things that come at the same time, so that one call can answer them all. */
export class Together<Q, A> {
  readonly #asked: Gathering<Asked<Q, A>>;

  /** @param answer resolves with the answers in the order of the questions. */
  constructor(
    clock: Clock,
    answer: (questions: readonly Q[], signal: AbortSignal) => Promise<readonly (A | undefined)[]>,
  ) {
    this.#asked = new Gathering(
      async (all) => {
        const [{ signal } = { signal: AbortSignal.abort() }] = all;
        const answers = await answer(
          all.map(({ question }) => question),
          signal,
        );
        for (const [index, asked] of all.entries()) asked.answer = answers[index];
      },
      () => clock.sleep(openMs, new AbortController().signal),
    );
  }

  async ask(question: Q, signal: AbortSignal): Promise<A | undefined> {
    const asked: Asked<Q, A> = { question, signal };
    await this.#asked.add([asked]);
    return asked.answer;
  }
}
