import { describe, expect, it } from "vitest";
import { withRolloutKinds } from "../../../src/state/journal/older-rollouts.ts";
import type { JournalRecord } from "../../../src/state/journal/records.ts";
import * as rollouts from "../../../src/state/journal/rollouts.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";

const { rolloutState } = rollouts;
const lastRollout = (records) => rollouts.lastRollout(new JournalFold(withRolloutKinds(records)).state.rollouts);

const at = "2026-01-01T00:00:00.000Z";
const later = "2026-01-02T00:00:00.000Z";
const by = (user: string, fence: number, command = "belt upgrade engine"): JournalRecord => ({
  kind: "command",
  at,
  command,
  user,
  host: "laptop",
  fence,
});
const over = (...machines: string[]): JournalRecord => ({ kind: "rollout", at, machines, flags: ["--hold", "2s"] });
const begins = (seq: number, on: string): JournalRecord => ({ kind: "intent", at, seq, operation: "upgrade", on });
const ends = (seq: number, detail = ""): JournalRecord => ({ kind: "outcome", at, seq, ok: detail === "", detail });
const paused: JournalRecord = { kind: "paused", at: later, by: "bob on desk" };
const begun = [by("ann", 3), over("node1", "node2", "mg1"), begins(1, "node1"), ends(1), begins(2, "node2")];

const alive = { number: 3, owner: "alive" } as const;

describe("a rollout in the journal", () => {
  it.each([
    ["is under way while its command holds the lock", begun, alive, "under way", ["node1"], ["node2"], ["mg1"]],
    [
      "is interrupted once its command is gone",
      begun,
      { ...alive, owner: "gone" },
      "interrupted",
      ["node1"],
      ["node2"],
      ["mg1"],
    ],
    [
      "is interrupted if another command works by now",
      begun,
      { ...alive, number: 4 },
      "interrupted",
      ["node1"],
      ["node2"],
      ["mg1"],
    ],
    [
      "is interrupted by Ctrl-C",
      [...begun, ends(2, "interrupted")],
      undefined,
      "interrupted",
      ["node1"],
      ["node2"],
      ["mg1"],
    ],
    ["has failed with a machine", [...begun, ends(2, "timeout")], undefined, "failed", ["node1"], [], ["mg1"]],
    [
      "is paused between two machines",
      [...begun, ends(2), paused],
      undefined,
      "paused",
      ["node1", "node2"],
      [],
      ["mg1"],
    ],
    ["is done", [...begun, ends(2), begins(3, "mg1"), ends(3)], undefined, "done", ["node1", "node2", "mg1"], [], []],
  ] as const)("%s", (_, records, lock, state, done, underWay, left) => {
    const rollout = lastRollout(records);
    expect(rollout).toMatchObject({ command: "belt upgrade engine", flags: ["--hold", "2s"], user: "ann" });
    expect(rollout).toMatchObject({ done, underWay, left });
    expect(rollout && rolloutState(rollout, lock)).toBe(state);
  });

  it("is the same one when its command goes on, whoever types it, and another one from the beginning", () => {
    const resumed = [...begun, by("bob", 4), over("node2", "mg1"), begins(3, "node2"), ends(3)];
    expect(lastRollout(resumed)).toMatchObject({ user: "ann", fence: 4, done: ["node1", "node2"], left: ["mg1"] });
    const some = [...begun, by("bob", 4), over("node2"), begins(3, "node2"), ends(3)];
    expect(lastRollout(some)).toMatchObject({ done: ["node1", "node2"], left: ["mg1"] });
    const again = [...resumed, by("bob", 5), over("node1", "node2", "mg1")];
    expect(lastRollout(again)).toMatchObject({ user: "bob", done: [], left: ["node1", "node2", "mg1"] });
    const other = [...resumed, by("bob", 5, "belt upgrade hosts"), over("mg1")];
    expect(lastRollout(other)).toMatchObject({ user: "bob", done: [], left: ["mg1"] });
  });

  it("names the failures of its last run, or of the one before until a turn begins", () => {
    const both = [by("ann", 3), over("node1", "node2", "mg1"), begins(1, "node1"), begins(2, "node2")];
    const failed = [...both, ends(1, "timeout"), ends(2, "timeout")];
    const again = [...failed, by("ann", 4), over("node1", "node2", "mg1")];
    expect(lastRollout(again)?.failed.map(({ machine }) => machine)).toEqual(["node1", "node2"]);
    const elsewhere = [...again, begins(3, "node2"), ends(3, "engine.install")];
    expect(lastRollout(elsewhere)).toMatchObject({
      failed: [{ machine: "node2", code: "engine.install" }],
      left: ["node1", "mg1"],
      stop: { machine: "node2", code: "engine.install" },
    });
    const more = [...elsewhere, over("mg1"), begins(4, "mg1"), ends(4, "timeout")];
    expect(lastRollout(more)?.failed.map(({ machine }) => machine)).toEqual(["node2", "mg1"]);
    const others = [5, 6].flatMap((fence) => [by("ann", fence), over("node3"), begins(fence, "node3"), ends(fence)]);
    expect(lastRollout([...more, ...others])).toMatchObject({ failed: [], left: ["node1", "node2", "mg1"] });
  });

  it("knows a machine as done if the same command found others to change meanwhile", () => {
    const more = [by("ann", 3, "belt up"), over("node1"), begins(1, "node1"), over("mg1"), ends(1)];
    expect(lastRollout(more)).toMatchObject({ done: ["node1"], underWay: [], left: ["mg1"] });
  });

  it("knows a machine as done that was replaced by another one of its name", () => {
    const removes = { ...begins(2, "node1"), operation: "remove" } as const;
    const replaced = [by("ann", 3, "belt up"), over("node1", "mg1"), begins(1, "node1"), removes, ends(2)];
    expect(lastRollout(replaced)).toMatchObject({ done: [], underWay: ["node1"], left: ["mg1"] });
    expect(lastRollout([...replaced, ends(1)])).toMatchObject({ done: ["node1"], underWay: [], left: ["mg1"] });
  });

  it("has no more to do on a machine that was removed", () => {
    const removed = [{ ...begins(9, "mg1"), operation: "remove" } as JournalRecord, ends(9)];
    expect(lastRollout([...begun, ends(2), ...removed])).toMatchObject({ done: ["node1", "node2"], left: [] });
  });

  it("is nothing in a journal without one", () => {
    expect(lastRollout([by("ann", 3), begins(1, "node1")])).toBeUndefined();
  });
});
