import { expect, it } from "vitest";
import { readRecords } from "../../../src/state/journal/read-records.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";

it("converts the empty stop of 0.3.0", () => {
  const lines = [
    '{"kind":"intent","at":"","seq":1,"operation":"power","on":"node1"}',
    '{"kind":"outcome","at":"","seq":1,"ok":true,"detail":"no data on i-7 up to task 1700, marked 2026-01-01 a"}',
  ];
  const { emptyStops } = new JournalFold(readRecords("journal", lines).records).state;
  expect(emptyStops.get("node1")).toEqual({ machineId: "i-7", lastTaskMs: 1700, mark: "2026-01-01 a" });
});
