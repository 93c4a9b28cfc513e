import { seeded } from "./seeded.ts";

/** Whether sweeps try every point that they have, as `npm run test:long -- --whole` does. */
export const isWhole = process.env["BELT_TEST_WHOLE"] !== undefined;

/** Long tests that only run with `--whole`, or if they are named: each takes as long as many others together. */
export const wholeFiles = ["test/long/rolls.test.ts"];

/** What a sweep picks its points by. `BELT_TEST_SEED` repeats a run. */
export const seed = Number(process.env["BELT_TEST_SEED"] ?? Math.floor(Math.random() * 1e9));

const { BELT_TEST_UNTIL: until } = process.env;

/** When the last long file may begin, in milliseconds since the epoch. `BELT_TEST_UNTIL` has it in seconds. */
export const lastStartMs = until ? Number(until) * 1000 : undefined;

/** All of them if sweeps are whole; otherwise about `few`, evenly spread, beginning where the seed says. */
export function sampled<T>(all: readonly T[], few: number): readonly T[] {
  const step = isWhole ? 1 : Math.max(1, Math.round(all.length / few));
  const first = Math.floor(seeded(seed)() * step);
  return all.filter((_, index) => index % step === first);
}

/** What a sweep prints about its choice. */
export const choice = isWhole ? "every point" : `points picked by seed ${seed}`;
