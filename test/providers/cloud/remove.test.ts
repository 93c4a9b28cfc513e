import { expect, test } from "vitest";
import { removeWith } from "../../../src/providers/cloud/remove.ts";
import { cloudContext } from "../../../src/providers/cloud/waits.ts";
import { FakeClock } from "../../support/clock.ts";

test("a removal names the machines that the cloud still lists, and fails those that stay", async () => {
  const clock = new FakeClock();
  const notes = [];
  const machines = ["node1", "node2", "node3"].map((name) => ({ id: name, name, clusterId: "c" }));
  const inventory = { drop: () => {}, list: async () => machines.slice(clock.elapsed() < 10_000 ? 1 : 2) };
  const remove = removeWith(
    { ...cloudContext({ clock, note: (message) => notes.push(message) }), inventory },
    { stillThere: (name) => `${name} stays`, timeoutMs: 20_000, everyMs: 3000, request: async () => new Map() },
  );
  const outcomes = await clock.runUntil(remove(machines, new AbortController().signal));
  expect(notes).toEqual([
    "still waiting (8 s of at most 20 s): the cloud still lists node[2:3]",
    "still waiting (16 s of at most 20 s): the cloud still lists node3",
  ]);
  expect(outcomes.map(({ kind, error }) => error?.message ?? kind)).toEqual(["removed", "removed", "node3 stays"]);
});
