import { expect, it } from "vitest";
import { isWeeklyWindow, opensAt, withZone } from "../../../src/util/text/weekly-window.ts";

const opens = (window: string, at: string): string => new Date(opensAt(window, Date.parse(at))).toISOString();

it.each([
  ["Sun 02:00-05:00", "2026-12-27T02:00:00.000Z", "2026-12-27T02:00:00.000Z"], // a Sunday
  ["Sun 02:00-05:00", "2026-12-27T04:59:59.999Z", "2026-12-27T04:59:59.999Z"],
  ["Sun 02:00-05:00", "2026-12-27T05:00:00.000Z", "2027-01-03T02:00:00.000Z"],
  ["Sun 02:00-05:00 Europe/Berlin", "2026-12-27T00:30:00.000Z", "2026-12-27T01:00:00.000Z"],
  ["Sat,Sun 22:00-04:00", "2026-12-28T03:00:00.000Z", "2026-12-28T03:00:00.000Z"], // since Sunday
  ["Sat,Sun 22:00-04:00", "2026-12-26T03:00:00.000Z", "2026-12-26T22:00:00.000Z"],
  ["Fri-Mon 01:00-02:00", "2026-12-28T02:00:00.000Z", "2027-01-01T01:00:00.000Z"],
  ["23:00-01:00", "2026-12-23T12:00:30.000Z", "2026-12-23T23:00:00.000Z"],
  ["Sun 02:00-03:00 Europe/Berlin", "2026-03-28T12:00:00.000Z", "2026-04-05T00:00:00.000Z"], // this hour is skipped on 29 March
])("%s is open after %s from %s", (window, at, next) => {
  expect(opens(window, at)).toBe(next);
});

it("says the zone in which it counts, and refuses what is none", () => {
  expect([withZone("Sun 02:00-05:00"), withZone("02:00-05:00 Asia/Tokyo")]).toEqual([
    "Sun 02:00-05:00 UTC",
    "02:00-05:00 Asia/Tokyo",
  ]);
  const wrong = ["Sun", "sunday 02:00-05:00", "Sun 2:00-5:00", "Sun 02:00-25:00", "Sun 02:00-05:00 Mars/Olympus"];
  expect(wrong.filter(isWeeklyWindow)).toEqual([]);
});
