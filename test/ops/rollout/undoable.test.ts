import { describe, expect, it } from "vitest";
import { findUndoable } from "../../../src/ops/rollout/history.ts";
import { withRolloutKinds } from "../../../src/state/journal/older-rollouts.ts";
import type { JournalRecord } from "../../../src/state/journal/records.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";

let seq = 0;
let hour = 0;

/** A run of a command for these machines, and how the turns went that it began: `undefined` for one that was killed. */
function run(
  command: string,
  machines: readonly string[],
  turns: Readonly<Record<string, "" | "interrupted" | "timeout" | undefined>>,
): readonly JournalRecord[] {
  hour += 1;
  const at = `2026-01-01T${String(hour).padStart(2, "0")}:00:00.000Z`;
  return [
    { kind: "command", at, command, user: "ann", host: "laptop", fence: hour },
    { kind: "rollout", at, machines: [...machines], flags: [] },
    ...Object.entries(turns).flatMap(([on, detail]): readonly JournalRecord[] => {
      seq += 1;
      const begun = { kind: "intent", at, seq, operation: "upgrade", on } as const;
      return detail === undefined ? [begun] : [begun, { kind: "outcome", at, seq, ok: detail === "", detail }];
    }),
  ];
}

const all = ["node1", "node2", "mg1"];
const [up, upgrade, undo] = ["belt up", "belt upgrade engine", "belt rollout undo"];
const whole = { node1: "", node2: "", mg1: "" } as const;

describe("what can be undone", () => {
  it.each<readonly [string, readonly (readonly JournalRecord[])[], number, readonly string[], readonly string[]]>([
    [
      "the last rollout after one that was finished",
      [run(up, all, whole), run(upgrade, all, { node1: "" })],
      1,
      ["node1"],
      ["node2", "mg1"],
    ],
    [
      "both after one that was killed",
      [run(up, all, { ...whole, mg1: undefined }), run(upgrade, ["node1"], { node1: "" })],
      0,
      all,
      ["mg1"],
    ],
    [
      "both after one that has failed",
      [run(up, all, { node2: "timeout" }), run(upgrade, ["node1"], { node1: "" })],
      0,
      ["node2", "node1"],
      all.toSpliced(0, 1),
    ],
    [
      "the last rollout after one that another one has finished since",
      [run(up, all, { node1: "timeout" }), run(upgrade, all, whole), run(up, all, { node2: "" })],
      2,
      ["node2"],
      ["node1", "mg1"],
    ],
    [
      "the last rollout after one that was undone",
      [run(up, all, { node1: "timeout" }), run(undo, ["node1"], { node1: "" }), run(up, all, { node2: "" })],
      2,
      ["node2"],
      ["node1", "mg1"],
    ],
    [
      "both after one that was undone in part",
      [run(up, all, { node1: "", node2: "" }), run(undo, ["node1", "node2"], { node1: "" }), run(up, all, { mg1: "" })],
      0,
      all,
      ["node1", "node2"],
    ],
    ["a rollout that was finished, if the next one was refused", [run(up, all, whole), run(up, all, {})], 0, all, []],
    [
      "an unfinished rollout, also after one of the hosts' packages",
      [run(up, all, { node1: "timeout" }), run("belt upgrade hosts", all, whole)],
      0,
      ["node1"],
      all,
    ],
  ])("is %s", (_, runs, first, machines, unfinished) => {
    const found = findUndoable(new JournalFold(withRolloutKinds(runs.flat())).state.rollouts);
    expect(found).toMatchObject({ startedAt: runs[first]?.[0]?.at, machines });
    expect([...(found?.unfinished.keys() ?? [])]).toEqual(unfinished);
  });
});
