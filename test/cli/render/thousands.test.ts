import { describe, expect, test } from "vitest";
import { entryOf, lineFormat } from "../../../src/cli/log/logged.ts";
import { notesTo } from "../../../src/cli/open-cluster.ts";
import { renderError } from "../../../src/cli/render/error.ts";
import { scaleLines } from "../../../src/cli/render/forecast.ts";
import { painter } from "../../../src/cli/render/paint.ts";
import { changesText, findingsText } from "../../../src/cli/render/plan.ts";
import { withHeartbeat } from "../../../src/cli/render/progress/heartbeat.ts";
import { plainLines } from "../../../src/cli/render/progress/plain-lines.ts";
import { Rows } from "../../../src/cli/render/progress/rows.ts";
import { noteLines } from "../../../src/cli/render/progress/texts.ts";
import { renderFailures } from "../../../src/cli/render/summary.ts";
import { spansOf } from "../../../src/cli/report/run.ts";
import { RunResults } from "../../../src/core/run/results.ts";
import { phases } from "../../../src/state/events.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { compressNames } from "../../../src/util/ranges/ranges.ts";
import { FakeClock } from "../../support/clock.ts";

const paint = painter(false);
const namesOf = (count) => Array.from({ length: count }, (_, index) => `node${index + 1}`);
const scattered = namesOf(4700).filter((_, index) => index % 2 === 0);
const addressOf = (index) => `10.64.${index >> 8}.${index & 255}`;

/** All machines are at work at once, and end in no order; one in a hundred fails, each with a message of its own. */
function eventsOf(count) {
  const machines = namesOf(count);
  const shuffled = machines.map((_, index) => machines[(index * 37) % count]);
  const at = 0;
  return [
    { event: "started", at, command: "up", cluster: "shop", provider: "local", source: "cluster.yml", machines },
    ...machines.map((machine) => ({ event: "phase-started", at, machine, phase: "reach" })),
    ...shuffled.flatMap((machine, index) => [
      { event: "waiting", at, machine, owes: "let root in", until: index },
      { event: "note", at, machine, message: `waiting for its private address ${addressOf(index)}` },
      { event: "note", at, machine, message: "the kernel has no ip_vs", about: "host" },
      { event: "work-started", at, work: `drain ${machine}` },
      { event: "work-finished", at, work: `drain ${machine}`, effect: "changed" },
      ...(index % 100 === 0
        ? [{ event: "phase-failed", at, machine, phase: "reach", code: "timeout", message: `no ${addressOf(index)}` }]
        : [
            { event: "phase-finished", at, machine, phase: "reach", effect: "changed" },
            { event: "machine-ready", at, machine },
          ]),
    ]),
  ];
}

/** Runs a command that never ends under the heartbeat, and gives the way to send it events. */
async function openHeartbeat(clock, write) {
  const stream = { write };
  const io = { clock, stdout: stream, stderr: stream, sleepInBackground: (ms, signal) => clock.sleep(ms, signal) };
  const library = { open: async (_name, emit) => emit };
  const opened = Promise.withResolvers();
  const run = async (context) => {
    opened.resolve(await context.library.open("shop", () => {}));
    return await new Promise(() => {});
  };
  void withHeartbeat({ io, library, globals: {} }, run);
  return await opened.promise;
}

function expectScreenful(text, rows = 24) {
  const lines = text.trimEnd().split("\n");
  expect(lines.length, text).toBeLessThanOrEqual(rows);
  expect(Math.max(...lines.map(({ length }) => length)), text).toBeLessThan(200);
}

describe("4,700 machines", () => {
  test("are a few plain lines every few seconds, failures first", async () => {
    const clock = new FakeClock();
    let text = "";
    const write = (part) => {
      text += part;
    };
    const renderer = plainLines(write, { paint, clock });
    for (const [index, event] of eventsOf(4700).entries()) {
      renderer.emit(event);
      if (index % 10_000 === 9999) await clock.advance(8000);
    }
    expect(text).toMatch(/^node\S+: failed at reach: no 10\.64\.\S+ \(on node\d+; the others alike\)$/m);
    expect(text).toMatch(/^node\S+ and \d+ more: ready$/m);
    await renderer.close({ kind: "stopped", outcome: "unchanged" });
    expectScreenful(text, 100);
    expect(text).toMatch(/\n4700 of 4700 machines have finished\nnode\[1:4700\]: the kernel has no ip_vs\n$/);
  });

  test("fit on one screen as live rows, and so do their notes", () => {
    const rows = new Rows();
    for (const event of eventsOf(4700)) rows.apply(event);
    expect(rows.phaseTitle("reach")).toBe("reach         4653/4700, 47 failed");
    const titles = phases.flatMap((phase) => rows.phaseTitle(phase) ?? []);
    expectScreenful([...titles, rows.clusterTitle(0), ...rows.machineLines(0, 6)].join("\n"));
    expectScreenful(noteLines(rows.progress).join("\n"), 2);
  });

  test("are counted by the heartbeat", async () => {
    const [clock, lines] = [new FakeClock(), []];
    const emit = await openHeartbeat(clock, (line) => lines.push(line));
    for (const machine of scattered) emit({ event: "phase-started", at: 0, machine, phase: "join" });
    await clock.advance(9000);
    expect(lines).toEqual(["still waiting (9.0 s): for node[1,3,5,7,9] and 2345 more at join\n"]);
  });

  test("that are slow are counted after the first hundred, in a command without progress", () => {
    const lines = [];
    const emit = notesTo({ globals: {}, io: { stderr: { write: (line) => lines.push(line) } } });
    for (const machine of namesOf(4700)) emit({ event: "waiting", at: 0, machine, owes: "answer", until: 0 });
    expect([lines.length, lines.at(-1)]).toEqual([123, "4600 machines have been slow so far\n"]);
  });

  test("are a row for each kind of change, finding, removal and failure", () => {
    const change = { action: "replace", group: "nodes", risk: "data-loss" };
    const changes = scattered.map((machine, index) => ({ ...change, machine, reason: `was ${addressOf(index)}` }));
    expectScreenful(changesText(changes), 3);
    const findings = scattered.map((name) => ({ kind: "unnamed", name, what: "unknown", fix: `belt rm ${name}` }));
    expect(findingsText(findings).split("\n").slice(1)).toEqual([
      "UNNAMED  node[1,3,5,7,9] and 2345 more  node1, for one: unknown  belt rm node1",
      "",
    ]);
    const going = namesOf(4700).map((name) => ({ name, why: "highest number" }));
    const none = { coming: [], unfinished: [], replaced: [], shortages: [], guard: { reasons: [] } };
    expect(scaleLines({ ...none, going })).toEqual(["Remove: node[1:4700] (highest number)"]);
    const failures = scattered.map((machine, index) => ({
      machine,
      error: new BeltError(index === 7 ? "host.unfit" : "timeout", `${machine}: no ${addressOf(index)}`),
    }));
    expect(renderFailures({ machines: [], failures }, { paint })).toBe(
      "belt: node[1,3,5,7,9] and 2344 more: no 10.64.0.0 (on node1; the others alike)\nbelt: node15: no 10.64.0.7\n",
    );
  });

  test("are counted in an error's message, and all named in the command to type", () => {
    const list = compressNames(scattered);
    const error = new BeltError("machine.failed", `not removed yet: ${list}`, { hint: `belt rm '${list}'` });
    expect(renderError(error, { paint })).toBe(
      `belt: not removed yet: node[1,3,5,7,9] and 2345 more\nnext: belt rm '${list}'\n`,
    );
  });
});

/** How many elements the arrays, maps and sets have that `work` walks through or copies. */
function elementsWalked(work) {
  const ofArrays = "concat every filter find findIndex findLast flatMap forEach includes indexOf map reduce slice some";
  const ofAll = ["entries", "keys", "values", Symbol.iterator];
  const methods = [
    ...[...ofArrays.split(" "), "sort", "toSorted", "with", ...ofAll].map((key) => [Array.prototype, key]),
    ...[Map, Set].flatMap(({ prototype }) => ["forEach", ...ofAll].map((key) => [prototype, key])),
  ].map(([owner, key]) => ({ owner, key, real: owner[key] }));
  let count = 0;
  for (const { owner, key, real } of methods)
    owner[key] = function (...args) {
      count += this.length ?? this.size;
      return Reflect.apply(real, this, args);
    };
  try {
    count = 0;
    work();
    return count;
  } finally {
    for (const { owner, key, real } of methods) owner[key] = real;
  }
}

const each = (emit) => (events) => {
  for (const event of events) emit(event);
};

test.each([
  ["plain lines", () => each(plainLines(() => {}, { paint, clock: new FakeClock() }).emit)],
  ["live rows", (rows = new Rows()) => each((event) => rows.apply(event))],
  ["the heartbeat", async () => each(await openHeartbeat(new FakeClock(), () => {}))],
  ["the log", (format = lineFormat({ env: {}, host: {} })) => each((event) => format(entryOf(event)))],
  ["the trace", () => (events) => spansOf(events, 0)],
])("an event costs %s the same with ten times the machines", async (_, open) => {
  const perEvent = async (count) => {
    const [hear, events] = [await open(), eventsOf(count)];
    return elementsWalked(() => hear(events)) / events.length;
  };
  expect(await perEvent(2000)).toBeLessThanOrEqual(1.1 * (await perEvent(200)));
});

test("asking whether a machine has failed costs the same however many have", async () => {
  const context = { deps: { clock: new FakeClock(), emit: () => {} }, journal: { record: async () => {} } };
  const results = new RunResults(context);
  for (const name of namesOf(200)) await results.fail(name, "join", new Error("no"));
  expect(elementsWalked(() => results.failed.has("node7"))).toBe(0);
  expect(results.failed.size).toBe(200);
});
