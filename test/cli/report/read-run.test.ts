import { describe, expect, test } from "vitest";
import { readRun } from "../../../src/cli/report/read-run.ts";
import { slowestPath } from "../../../src/cli/report/run.ts";
import { traceText } from "../../../src/cli/report/trace.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { logOf, phaseOf, sampleEvents, start } from "./sample-log.ts";

const events = sampleEvents();
const run = readRun("up.log", logOf(events));
const stepsOf = (path: ReturnType<typeof slowestPath>) => path.map(({ thread, name }) => `${thread} ${name}`);

describe("a run", () => {
  test("is read from its log: what was done, how long it took, and how it ended", () => {
    expect(run).toMatchObject({ command: "up", cluster: "shop", provider: "local", from: start, to: start + 12_500 });
    expect(run.end).toEqual({ exitCode: 3, error: undefined });
    expect(run.spans).toHaveLength(6);
    expect(run.notes).toEqual([{ at: start + 5000, machine: "node1", text: "swap is on" }]);
  });

  test("is the same from its trace, which does not tell the end", () => {
    const traced = readRun("trace.json", traceText(events, start + 12_500));
    expect(traced).toMatchObject({
      command: "up",
      cluster: "shop",
      from: start + 500,
      to: start + 12_000,
      end: undefined,
    });
    const key = ({ thread, name }: { thread: string; name: string }) => `${thread} ${name}`;
    const sorted = (spans: typeof run.spans) => spans.toSorted((a, b) => (key(a) < key(b) ? -1 : 1));
    expect(sorted(traced.spans)).toEqual(sorted(run.spans));
    expect(traced.notes).toEqual(run.notes);
  });

  test("has the error that ended it", () => {
    const error = new BeltError("guard.lock", "somebody else is at work", { hint: "Wait." });
    expect(readRun("up.log", logOf([], error)).end?.error).toEqual({
      code: "guard.lock",
      message: "somebody else is at work",
      hint: "Wait.",
    });
  });

  test("that was killed ends where its log does, in the middle of a line", () => {
    const text = logOf(events);
    const killed = readRun("up.log", text.slice(0, text.indexOf('"phase-finished"') + 20));
    expect(killed.end).toBeUndefined();
    expect(killed.spans.some(({ args }) => args.unfinished)).toBe(true);
  });

  test.each([[""], ["version: 1\nname: shop\n"], ['{"traceEvents":[]}'], ["null\n1\n[]\n"]])("is not in %j", (text) => {
    expect(() => readRun("a.txt", text)).toThrow("a.txt is neither a log nor a trace of belt");
  });
});

describe("the slowest path", () => {
  test("goes from the last step back to what it waited for, on whichever machine", () => {
    expect(stepsOf(slowestPath(run.spans))).toEqual(["cluster bake the image", "mg1 create", "mg1 join", "node1 join"]);
  });

  test("stays on a machine whose own phases follow each other, though others end at the same moment", () => {
    const both = [
      ...phaseOf("a", "create", 0, 5),
      ...phaseOf("b", "create", 0, 5.01),
      ...phaseOf("a", "reach", 5.02, 9),
      ...phaseOf("b", "reach", 5.02, 8),
    ];
    expect(stepsOf(slowestPath(readRun("up.log", logOf(both)).spans))).toEqual(["a create", "a reach"]);
  });

  test("finds what a step waited for, though its end is told a moment after the step began", () => {
    const waits = [
      ...phaseOf("mg1", "join", 4, 9.01),
      ...phaseOf("node1", "configure", 0, 7),
      ...phaseOf("node1", "join", 9, 10),
    ];
    expect(stepsOf(slowestPath(readRun("up.log", logOf(waits)).spans))).toEqual(["mg1 join", "node1 join"]);
  });

  test("of nothing is empty", () => {
    expect(slowestPath([])).toEqual([]);
  });
});
