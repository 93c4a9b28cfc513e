import { expect, test } from "vitest";
import { kept, LogBuffer } from "../../../page/log-buffer.ts";

const line = (time, task, text = "") => ({ time: `2026-01-01T00:00:0${time}Z`, task, node: "node1", text });

test("the oldest lines go, by their number and by their length", () => {
  const buffer = new LogBuffer();
  buffer.add(Array.from({ length: kept.lines + 5 }, (_, index) => line(1, "web.1", String(index))));
  expect([buffer.lines.length, buffer.lines[0].text]).toEqual([kept.lines, "5"]);
  buffer.add(Array.from({ length: 5000 }, () => line(2, "web.1", "x".repeat(4000))));
  expect(buffer.lines).toHaveLength(kept.characters / 4000);
});

test("a stream that is opened again repeats no line and no notice, and loses none with the same time", () => {
  const buffer = new LogBuffer();
  buffer.add([line(1, "web.1", "a"), line(1, "web.1", "b"), line(2, "web.2", "c")]);
  for (const notice of ["no leader", "no leader"]) buffer.note(notice);
  expect(buffer.resume()).toBe("2026-01-01T00:00:02Z");
  buffer.add([line(2, "web.2", "c"), line(2, "web.1", "d")]);
  expect(buffer.lines.map(({ text }) => text)).toEqual(["a", "b", "c", "no leader", "d"]);
});
