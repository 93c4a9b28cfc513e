import { expect, it } from "vitest";
import { withRolloutKinds } from "../../../src/state/journal/older-rollouts.ts";
import { type JournalEntry, type JournalRecord, toRecord } from "../../../src/state/journal/records.ts";
import { lastStepMs } from "../../../src/state/journal/rollouts.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";

let fence = 0;
const stepMs = (records, kind, replaces) =>
  lastStepMs(new JournalFold(withRolloutKinds(records)).state.rollouts, { kind, replaces });

/** Records of one rollout whose turns take so many seconds each. */
function rollout(command: string, seconds: readonly number[], former?: Record<string, string>): JournalRecord[] {
  fence += 1;
  let nowMs = 0;
  const record = (entry: JournalEntry): JournalRecord => toRecord(entry, nowMs);
  const turns = seconds.flatMap((one, seq) => {
    const begun = record({ kind: "intent", seq, operation: "upgrade", on: `node${seq}` });
    nowMs += one * 1000;
    return [begun, record({ kind: "outcome", seq, ok: true, detail: "" })];
  });
  return [
    record({ kind: "command", command, user: "anna", host: "laptop", fence }),
    record({ kind: "rollout", machines: seconds.map((_, seq) => `node${seq}`), flags: [], ...(former && { former }) }),
    ...turns,
  ];
}

it("is the average of the last rollout of that kind whose machines had turns", () => {
  const records = [
    ...rollout("belt up", [60]),
    ...rollout("belt up", [10, 20]),
    ...rollout("belt upgrade engine", [40]),
    ...rollout("belt up", [90], { node0: "size 1gb" }),
    ...rollout("belt up", []),
  ];
  expect(stepMs(records, "apply", false)).toBe(15_000);
  expect(stepMs(records, "apply", true)).toBe(90_000);
  expect(stepMs(records, "engine", false)).toBe(40_000);
  expect(stepMs(records, "hosts", false)).toBeUndefined();
});

it("does not count machines that were found up to date", () => {
  const records = rollout("belt upgrade engine", [30, 0, 0, 50]);
  expect(stepMs(records, "engine", false)).toBe(40_000);
});
