/** What tests draw their inputs from, so that a commit always runs the same ones. `BELT_TEST_SEED` tries others. */
export const seed = Number(process.env["BELT_TEST_SEED"] ?? 4700);

/** Numbers in [0, 1) that follow from a seed. Source: Marsaglia, "Xorshift RNGs". */
export function seeded(seed: number): () => number {
  let state = seed | 0 || 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
}

/** One of several, by such a number. */
export function oneOf<T>(random: () => number, all: readonly [T, ...T[]]): T {
  return all[Math.floor(random() * all.length)] ?? all[0];
}
