import { setTimeout as delay } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { seed } from "../support/seeded.ts";
import { simulateWatching } from "../support/watch-simulation.ts";

const days = Number(process.env["BELT_TEST_DAYS"] ?? 30);
const seeds = Array.from({ length: Number(process.env["BELT_TEST_SEEDS"] ?? 50) }, (_, index) => seed + 1 + index);

it.for(seeds)("the invariants hold through days of faults: seed %i", async (one) => {
  await simulateWatching(one, Math.ceil(4 * Math.min(days, 2)));
});

it("the invariants hold after a bad file and a rollback", async () => {
  await simulateWatching(seed + 1, 1, { first: [/bad file/, /rolls it back/] });
});

it("two watchers and an operator keep a cluster whole through a month of faults", {
  timeout: 3 * 3_600_000,
}, async () => {
  const heaps: number[] = [];
  const done = await simulateWatching(seed, 4 * days, {
    afterPeriod: async (period) => {
      if (period % 4 !== 0) return;
      heaps.push(await heapBytes());
      console.log(`day ${period / 4}: ${(heaps.at(-1) / 2 ** 20).toFixed(1)} MiB of heap`);
    },
  });
  expect([...done]).toEqual(expect.arrayContaining(["create mg", "create node", "remove node", "restart node"]));
  // The simulated world is in the same heap, which varies by a third from day to day.
  const third = Math.ceil(days / 3);
  expect(Math.min(...heaps.slice(-third))).toBeLessThan(1.2 * Math.min(...heaps.slice(0, third)));
});

/** Node.js lets go of dependent abort signals in finalizers, which run only after a collection. */
async function heapBytes() {
  setFlagsFromString("--expose-gc");
  for (let times = 0; times < 5; times += 1) {
    runInNewContext("gc")();
    await delay(20);
  }
  return process.memoryUsage().heapUsed;
}
