import { it } from "vitest";
import { seed } from "../support/seeded.ts";
import { simulateWatching } from "../support/watch-simulation.ts";

it.for([
  [1, /bad file/, /rolls it back/],
  [2, /leaves the swarm/, /database loses/],
])(
  "the invariants of watching hold beside drawn faults: %s, %s, %s",
  { timeout: 300_000 },
  async ([offset, ...first]) => {
    await simulateWatching(seed + offset, 1, { first });
  },
);
