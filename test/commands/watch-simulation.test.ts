import { it } from "vitest";
import { seed } from "../support/seeded.ts";
import { simulateWatching } from "../support/watch-simulation.ts";

// A sample: test/long/watch-month.test.ts draws many more.
it("the invariants of watching hold beside drawn faults", { timeout: 300_000 }, async () => {
  await simulateWatching(seed + 2, 1, { first: [/leaves the swarm/, /database loses/] });
});
