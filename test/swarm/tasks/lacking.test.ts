import { expect, it } from "vitest";
import { lackingSince, lackText } from "../../../src/swarm/tasks/missing-tasks.ts";

const web = { id: "1", name: "web", isReplicated: true, isGlobal: false, running: 3, desired: 3 };
const logs = { id: "2", name: "logs", isReplicated: false, isGlobal: true, running: 5, desired: 5 };
const job = { id: "3", name: "job", isReplicated: false, isGlobal: false, running: 1, desired: 1 };

it("names services that run fewer tasks than before, unless their owner wants fewer", () => {
  const before = [web, logs, job];
  expect(lackingSince(before, before)).toEqual([]);
  const lacks = lackingSince(before, [
    { ...web, running: 2 },
    { ...logs, running: 4, desired: 4 },
  ]);
  expect(lackText(lacks)).toBe("web runs 2 of 3 tasks, logs runs 4 of 5 tasks");
  expect(
    lackingSince(before, [
      { ...web, running: 1, desired: 1 },
      { ...job, running: 0 },
    ]),
  ).toEqual([]);
  expect(lackingSince([{ ...web, running: 1 }], [{ ...web, running: 1 }])).toEqual([]);
});
