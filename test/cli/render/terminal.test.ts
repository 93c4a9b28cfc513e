import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { screenOf } from "../../../release/docs/terminal.ts";
import { painter } from "../../../src/cli/render/paint.ts";
import { terminalRows } from "../../../src/cli/render/progress/progress.ts";
import { FakeClock } from "../../support/clock.ts";
import { anOutcome, belt, fakeCluster, libraryOf } from "../fakes.ts";

/** A stream that says that it is a terminal of 80 columns and keeps what is drawn on it. */
function screen(): { readonly stream: NodeJS.WriteStream; readonly text: () => string } {
  let text = "";
  const stream = new PassThrough();
  stream.on("data", (chunk: Buffer) => {
    text += chunk.toString();
  });
  const shape = { isTTY: true, columns: 80, rows: 24, getColorDepth: () => 1, hasColors: () => false };
  return { stream: Object.setPrototypeOf(Object.assign(stream, shape), PassThrough.prototype), text: () => text };
}

/** What stays on the screen. */
function lastFrame(text: string): readonly string[] {
  return screenOf(text.replaceAll("\n", "\r\n"), 80).map((spans) =>
    spans
      .map((span) => span.text)
      .join("")
      .trimEnd(),
  );
}

test("the last frame stays with one row for each phase begun, and notes come after it", async () => {
  const drawn = screen();
  const other = screen();
  const renderer = terminalRows({
    drawn: drawn.stream,
    other: other.stream,
    paint: painter(false),
    clock: new FakeClock(0),
  });
  renderer.emit({
    event: "started",
    at: 0,
    command: "up",
    cluster: "shop",
    provider: "local",
    machines: ["mg0", "node1"],
    source: "cluster.yml",
  });
  expect(drawn.text()).toBe("");
  renderer.emit({ event: "phase-started", at: 0, machine: "mg0", phase: "create" });
  renderer.emit({ event: "phase-finished", at: 0, machine: "mg0", phase: "create", effect: "changed" });
  renderer.emit({ event: "note", at: 0, machine: "mg0", message: "the kernel has no ip_vs" });
  renderer.emit({ event: "machine-ready", at: 0, machine: "mg0" });
  await renderer.close({ kind: "ended", outcome: anOutcome() });
  const frame = lastFrame(drawn.text());
  expect(frame.filter((line) => line.includes("create"))).not.toEqual([]);
  expect(frame.filter((line) => line.includes("join"))).toEqual([]);
  expect(frame.at(-1)).toBe("note: mg0: the kernel has no ip_vs");
  expect(frame.some((line) => line.includes("1 of 2 machines ready"))).toBe(true);
});

test("an interrupted phase gets no tick", async () => {
  const drawn = screen();
  const streams = { drawn: drawn.stream, other: screen().stream };
  const renderer = terminalRows({ ...streams, paint: painter(false), clock: new FakeClock(0) });
  renderer.emit({ event: "phase-started", at: 0, machine: "mg0", phase: "create" });
  renderer.emit({ event: "phase-finished", at: 0, machine: "mg0", phase: "create", effect: "changed" });
  renderer.emit({ event: "phase-started", at: 0, machine: "mg0", phase: "reach" });
  await renderer.close({ kind: "threw", error: new Error("interrupted") });
  const frame = lastFrame(drawn.text()).filter((line) => /^\S (create|reach)/.test(line));
  expect(frame).toEqual(["✔ create        1/1", "■ reach         0/1, 1 stopped"]);
});

test("the cluster gets no tick if a machine has failed", async () => {
  const drawn = screen();
  const streams = { drawn: drawn.stream, other: screen().stream };
  const renderer = terminalRows({ ...streams, paint: painter(false), clock: new FakeClock(0) });
  const create = { at: 0, machine: "mg0", phase: "create" } as const;
  renderer.emit({ event: "phase-started", ...create });
  renderer.emit({ event: "phase-failed", ...create, code: "provider.refused", message: "no room" });
  await renderer.close({ kind: "ended", outcome: anOutcome() });
  expect(lastFrame(drawn.text()).findLast((line) => line.includes("machine"))).toMatch(/^✖/);
});

test.each([
  ["true", false],
  ["false", true],
])("with CI=%s, rows are drawn on a terminal: %s", async (CI, isDrawn) => {
  const drawn = screen();
  const library = libraryOf(fakeCluster({ up: async () => anOutcome() }), (emit) =>
    emit({ event: "phase-started", at: 0, machine: "mg0", phase: "create" }),
  );
  const { code } = await belt(["up", "--yes"], {
    library,
    env: { CI },
    screen: { drawn: drawn.stream, other: screen().stream },
  });
  expect([code, drawn.text().includes("create")]).toEqual([0, isDrawn]);
});

test("nothing is drawn for a command that ends before any work", async () => {
  const drawn = screen();
  const renderer = terminalRows({
    drawn: drawn.stream,
    other: screen().stream,
    paint: painter(false),
    clock: new FakeClock(0),
  });
  await renderer.close({ kind: "stopped", outcome: "unchanged" });
  expect(drawn.text()).toBe("");
});
