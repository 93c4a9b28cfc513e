import { expect, it } from "vitest";
import { lastStepMs } from "../../../src/ops/rollout/history.ts";
import { type JournalEntry, type JournalRecord, toRecord } from "../../../src/state/journal/records.ts";

/** Records of one rollout whose turns take so many seconds each. */
function rollout(command: string, seconds: readonly number[], former?: Record<string, string>): JournalRecord[] {
  let nowMs = 0;
  const record = (entry: JournalEntry): JournalRecord => toRecord(entry, nowMs);
  const turns = seconds.flatMap((one, seq) => {
    const begun = record({ kind: "intent", seq, operation: "upgrade", on: `node${seq}` });
    nowMs += one * 1000;
    return [begun, record({ kind: "outcome", seq, ok: true, detail: "" })];
  });
  return [
    record({ kind: "command", command, user: "anna", host: "laptop", fence: 1 }),
    record({ kind: "rollout", machines: seconds.map((_, seq) => `node${seq}`), flags: [], ...(former && { former }) }),
    ...turns,
  ];
}

it("is the average of the last rollout of that kind whose machines had turns", () => {
  const records = [
    ...rollout("belt up", [60]),
    ...rollout("belt up", [10, 20]),
    ...rollout("belt upgrade engine", [40]),
    ...rollout("belt up", [90], { node1: "size 1gb" }),
    ...rollout("belt up", []),
  ];
  expect(lastStepMs(records, { command: "belt up", replaces: false })).toBe(15_000);
  expect(lastStepMs(records, { command: "belt up", replaces: true })).toBe(90_000);
  expect(lastStepMs(records, { command: "belt upgrade engine", replaces: false })).toBe(40_000);
  expect(lastStepMs(records, { command: "belt upgrade hosts", replaces: false })).toBeUndefined();
});

it("does not count machines that were found up to date", () => {
  const records = rollout("belt upgrade engine", [30, 0, 0, 50]);
  expect(lastStepMs(records, { command: "belt upgrade engine", replaces: false })).toBe(40_000);
});
