import { setImmediate as turn } from "node:timers/promises";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { justAfter, LogParser } from "../../../src/ops/tasks/log-lines.ts";
import { Merge } from "../../../src/ops/tasks/merge.ts";
import { StreamPool } from "../../../src/ops/tasks/stream-pool.ts";
import { IdleDeadline } from "../../../src/util/async/idle-deadline.ts";
import { FakeClock } from "../../support/clock.ts";

const signal = new AbortController().signal;

describe("a merge", () => {
  const at = (number) => ({ time: String(number).padStart(4, "0") });

  it("gives all items in order, however the sources cut and delay them", async () => {
    const source = fc.record({ numbers: fc.array(fc.nat(99)), size: fc.integer({ min: 1, max: 4 }), turns: fc.nat(2) });
    const property = fc.property(fc.array(source, { maxLength: 5 }), async (sources) => {
      const merge = new Merge();
      const feeding = sources.map(async ({ numbers, size, turns }) => {
        const input = merge.add(true);
        const items = numbers.toSorted((a, b) => a - b).map(at);
        while (items.length > 0) {
          for (let left = turns; left > 0; left -= 1) await turn();
          await input.push(items.splice(0, size));
        }
        input.end();
      });
      const [merged] = await Promise.all([Array.fromAsync(merge.read(signal)), ...feeding]);
      const all = sources.flatMap(({ numbers }) => numbers);
      expect(merged.flat()).toEqual(all.sort((a, b) => a - b).map(at));
    });
    await fc.assert(property);
  });

  it("waits for a silent source until it is released, and holds the others back meanwhile", async () => {
    const merge = new Merge();
    const [silent, busy] = [merge.add(true), merge.add(true)];
    const seen = [];
    busy.push([at(1)]).then(() => seen.push("taken"));
    const first = merge.read(signal).next();
    await turn();
    expect(seen).toEqual([]);
    silent.release();
    expect((await first).value).toEqual([at(1)]);
    expect(seen).toEqual(["taken"]);
  });
});

describe("a log", () => {
  const time = "2026-12-17T06:00:00.000000001Z";
  const frame = (stream, text) => {
    const header = Buffer.alloc(8, 0);
    header[0] = stream;
    header.writeUInt32BE(Buffer.byteLength(text), 4);
    return Buffer.concat([header, Buffer.from(text)]);
  };

  it.each([1, 7, 100_000])("is read from chunks of %i bytes, with cut lines joined and times in UTC", (size) => {
    const long = "x".repeat(16_384);
    const bytes = Buffer.concat([
      frame(1, `${time} ${long}`),
      frame(2, "2026-12-17T08:00:00.000000002+02:00 größer\n"),
      frame(1, `${time} end\n`),
      frame(1, `${time} last`),
    ]);
    const parser = new LogParser({ id: "t", name: "web.1", nodeName: "node1", hasTerminal: false });
    const lines = [];
    for (let from = 0; from < bytes.length; from += size) lines.push(...parser.push(bytes.subarray(from, from + size)));
    expect([...lines, ...parser.flush()].map((line) => [line.time, line.stream, line.text])).toEqual([
      ["2026-12-17T06:00:00.000000002Z", "stderr", "größer"],
      [time, "stdout", `${long}end`],
      [time, "stdout", "last"],
    ]);
  });

  it("resumes one nanosecond after its last line", () => {
    expect(justAfter("1970-01-01T00:01:40.000000007Z")).toBe("100.000000008");
    expect(justAfter("2026-12-17T06:00:00.999999999Z")).toBe(`${Date.UTC(2026, 11, 17, 6, 0, 1) / 1000}.000000000`);
  });
});

it("a user who is not root gets further connections for many streams, which are closed at the end", async () => {
  const open = new Set();
  const fresh = async () => {
    const connection = { [Symbol.asyncDispose]: async () => open.delete(connection) };
    open.add(connection);
    return connection;
  };
  const sessions = { fresh, patienceMs: () => 0, open: async () => ({ connection: {}, calls: "shared" }) };
  const pool = new StreamPool({ sessions, deps: { clock: new FakeClock() } }, signal);
  const take = (user, count) => Promise.all(Array.from({ length: count }, () => pool.take({ id: user, user })));
  await take("root", 20);
  expect(open.size).toBe(0);
  const [first] = await take("ubuntu", 9);
  expect(open.size).toBe(2);
  first[Symbol.dispose]();
  expect((await take("ubuntu", 1))[0].calls).toBe("shared");
  await pool[Symbol.asyncDispose]();
  expect(open.size).toBe(0);
});

it("an idle deadline counts from the last restart, and not while it is paused", async () => {
  const clock = new FakeClock();
  using idle = new IdleDeadline({ ms: 1000, what: "node1 sent nothing" }, clock, signal);
  idle.pause();
  await clock.advance(5500);
  idle.restart();
  await clock.advance(999);
  expect(idle.signal.aborted).toBe(false);
  await clock.advance(1);
  expect(idle.signal.reason.message).toBe("node1 sent nothing for 1 s");
});
