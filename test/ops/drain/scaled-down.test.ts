import { expect, it } from "vitest";
import { confirmScaledDown } from "../../../src/ops/drain/scaled-down.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";

const spec = { Name: "db", Labels: {}, Mode: { Replicated: { Replicas: 0 } } };

/** Confirms 0 replicas in a swarm that misses so many writes, and gives the specs that were written again. */
async function rewrites(missed: number, emit = (_) => {}) {
  const written = [];
  const now = () => ({ id: "s", name: "db", version: written.length, spec });
  const manager = {
    services: {
      list: async () => [
        { ...now(), isReplicated: true, isOwnersUpdate: written.length === 0, desired: 0, goal: { replicas: 1 } },
      ],
      specs: async () => now(),
      replaceSpec: async (_, next) => written.push(next),
    },
    tasks: {
      historyOf: async () => [{ serviceId: "s", slot: 1, state: "failed", isEnding: written.length >= missed }],
    },
  };
  const context = { deps: { clock: new JumpingClock(0), emit }, journal: { around: (_, __, work) => work() } };
  await confirmScaledDown(context, { manager, names: ["db"] }, new AbortController().signal);
  return written;
}

it.each([0, 1, 2])("writes the same spec again for each of %i writes that the swarm misses", async (missed) => {
  expect(await rewrites(missed)).toMatchObject(Array(missed).fill({ Mode: spec.Mode }));
});

it("says once that Docker's own rollback no longer undoes the update", async () => {
  const events = [];
  await rewrites(2, (event) => events.push(event));
  expect(events).toMatchObject([{ message: expect.stringContaining("use belt rollback db") }]);
});

it("fails if the swarm keeps the replica", async () => {
  await expect(rewrites(Number.POSITIVE_INFINITY)).rejects.toThrow("the swarm did not scale down db");
});
