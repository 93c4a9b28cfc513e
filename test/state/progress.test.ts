import { expect, it } from "vitest";
import { Progress } from "../../src/state/progress.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

it("follows a real command", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  const progress = new Progress();
  for (const event of all.events) progress.apply(event);
  expect(progress.phases.get("create")).toEqual({ begun: 2, done: 2, failed: 0 });
  expect([progress.announced, progress.works.size, progress.comingTo("remove")]).toEqual([2, 0, 0]);
  expect(progress.verified).toMatchObject([{ name: "mg1" }, { name: "node1" }]);
  expect([...progress.machines.values()].map(({ name, state, atWork }) => [name, state, atWork])).toEqual([
    ["mg1", "ready", undefined],
    ["node1", "ready", undefined],
  ]);
});

it("counts machines, however often one goes through a phase", () => {
  const progress = new Progress();
  const after = (event) => {
    progress.apply({ event, at: 1, machine: "mg1", phase: "verify", effect: "unchanged" });
    return progress.phases.get("verify");
  };
  for (let round = 0; round < 2; round += 1) {
    expect(after("phase-started")).toEqual({ begun: 1, done: 0, failed: 0 });
    expect(after("phase-finished")).toEqual({ begun: 1, done: 1, failed: 0 });
  }
});
