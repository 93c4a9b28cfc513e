import { expect, it } from "vitest";
import { TaskAges } from "../../src/swarm/tasks/ages.ts";

const task = { id: "a", updatedMs: 1_000_000 };

it("takes a task's age from the leader's clock, and keeps it while that is unknown", () => {
  const ages = new TaskAges();
  expect(ages.of(task, 1_020_000, 500)).toBe(20_000);
  expect(ages.of(task, undefined, 1500)).toBe(21_000);
});

it("counts from the first look without the leader's clock", () => {
  const ages = new TaskAges();
  expect([500, 3500].map((elapsedMs) => ages.of(task, undefined, elapsedMs))).toEqual([0, 3000]);
});
