import { expect, it } from "vitest";
import { type BeltEvent, phases } from "../../src/state/events.ts";
import { nothingYet, type Progress, progressAfter } from "../../src/state/progress.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

const fold = (events: readonly BeltEvent[], from = nothingYet): Progress => events.reduce(progressAfter, from);

it("tells a viewer who comes late, by JSON, the same as one who saw all events of a real command", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  const whole = fold(all.events);
  expect(whole).toMatchObject({
    started: { command: "up", machines: ["mg1", "node1"] },
    phases: { create: { begun: 2, done: 2, failed: 0 } },
    works: [],
    verified: [{ name: "mg1" }, { name: "node1" }],
    finished: { outcome: "done" },
  });
  expect(whole.machines.map(({ name, state, atWork }) => [name, state, atWork])).toEqual([
    ["mg1", "ready", undefined],
    ["node1", "ready", undefined],
  ]);
  for (let seen = 0; seen <= all.events.length; seen += 5) {
    const sent: Progress = JSON.parse(JSON.stringify(fold(all.events.slice(0, seen))));
    expect(fold(all.events.slice(seen), sent)).toEqual(whole);
  }
});

it("never changes an earlier state", () => {
  const at = { at: 1, machine: "node1", phase: phases[0] } as const;
  const before = fold([
    { event: "phase-started", ...at },
    { event: "note", at: 1, machine: "node1", message: "slow" },
  ]);
  const copy = structuredClone(before);
  fold(
    [
      { event: "phase-failed", ...at, code: "timeout", message: "gave up" },
      { event: "note", at: 2, machine: "node2", message: "slow" },
    ],
    before,
  );
  expect(before).toEqual(copy);
});

it("counts machines, however often one goes through a phase", () => {
  const phase = (machine: string, event: "phase-started" | "phase-finished"): BeltEvent =>
    event === "phase-started"
      ? { event, at: 1, machine, phase: "verify" }
      : { event, at: 1, machine, phase: "verify", effect: "unchanged" };
  const once = fold([phase("mg1", "phase-started"), phase("mg1", "phase-finished")]);
  expect(once.phases.verify).toEqual({ begun: 1, done: 1, failed: 0 });
  const again = fold([phase("mg1", "phase-started")], once);
  expect(again.phases.verify).toEqual({ begun: 1, done: 0, failed: 0 });
  expect(fold([phase("mg1", "phase-finished")], again).phases.verify).toEqual({ begun: 1, done: 1, failed: 0 });
});
