import { setImmediate as tick } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sharedRead } from "../../../src/util/async/concurrency.ts";

const never = new AbortController().signal;

test.each(["fulfilled", "rejected"])("a hundred callers share four reads that are %s", async (status) => {
  let reads = 0;
  const read = sharedRead(async () => {
    reads += 1;
    await tick();
    if (status === "rejected") throw new Error("no leader");
  });
  const first = [read(never), read(never)];
  await Promise.resolve();
  const results = await Promise.allSettled([...first, ...Array.from({ length: 98 }, () => read(never))]);
  expect(new Set(results.map((result) => result.status))).toEqual(new Set([status]));
  expect(reads).toBeLessThanOrEqual(4);
});

test("whoever changes something and then reads sees the change, in any order of answers", async () => {
  await fc.assert(
    fc.property(fc.scheduler(), async (order) => {
      let version = 0;
      const read = sharedRead(() => order.schedule(Promise.resolve(version)));
      const changeAndRead = async (): Promise<void> => {
        await order.schedule(Promise.resolve());
        version += 1;
        const own = version;
        expect(await read(never)).toBeGreaterThanOrEqual(own);
      };
      await order.waitFor(Promise.all(Array.from({ length: 12 }, changeAndRead)));
    }),
  );
});

test("callers that give up do not fail those who waited with them", async () => {
  const impatient = new AbortController();
  const read = sharedRead(async (signal) => {
    await tick();
    impatient.abort(new Error("given up"));
    signal.throwIfAborted();
    return "list";
  });
  const results = await Promise.allSettled([read(impatient.signal), read(impatient.signal), read(never)]);
  expect(results.map(({ status }) => status)).toEqual(["rejected", "rejected", "fulfilled"]);
});

test("a read that hangs does not hold up the next", async () => {
  const answers = [new Promise<string>(() => {}), Promise.resolve("list")];
  const read = sharedRead(async () => await answers.shift());
  void read(never);
  expect(await read(never)).toBe("list");
});
