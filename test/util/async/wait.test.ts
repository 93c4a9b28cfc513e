import { describe, expect, test } from "vitest";
import { poll, waitFor } from "../../../src/util/async/wait.ts";
import { FakeClock } from "../../support/clock.ts";

const wait = { ms: 30_000, what: "node1 did not join" };
const signal = new AbortController().signal;

function setUp() {
  const clock = new FakeClock(0);
  const notes = [];
  return { clock, notes, waiter: { clock, emit: (note) => notes.push(note) } };
}

describe.each([waitFor, poll])("$name", (run) => {
  test("gives what the check finds, even 0, and leaves no timer", async () => {
    const { clock, notes, waiter } = setUp();
    const answers = [undefined, false, 0];
    expect(await clock.runUntil(run(waiter, wait, signal, async () => answers.shift()))).toBe(0);
    expect([clock.elapsed(), clock.waiting, notes]).toEqual([30, 0, []]);
  });

  test("retries only the errors that it is told to", async () => {
    const { clock, waiter } = setUp();
    const errors = [new Error("election"), new Error("denied")];
    const retryIf = (error) => error.message === "election";
    const waited = run(waiter, { ...wait, retryIf }, signal, () => Promise.reject(errors.shift()));
    await expect(clock.runUntil(waited)).rejects.toThrow("denied");
  });

  test("ends with the reason of its signal", async () => {
    const { clock, waiter } = setUp();
    const stop = new AbortController();
    const waited = run(waiter, wait, stop.signal, async () => stop.abort(new Error("interrupted")));
    await expect(waited).rejects.toThrow("interrupted");
    expect(clock.waiting).toBe(0);
  });
});

test("waitFor reports progress while a check hangs, then says what it waited for", async () => {
  const { clock, notes, waiter } = setUp();
  const waited = waitFor(waiter, wait, signal, () => new Promise(() => {}));
  await expect(clock.runUntil(waited)).rejects.toMatchObject({
    code: "timeout",
    message: "node1 did not join within 30 s",
  });
  expect(notes.map(({ at }) => at)).toEqual([8000, 16_000, 24_000]);
  expect(notes[1].message).toBe("still waiting (16 s of at most 30 s): node1 did not join yet");
});

test("poll checks a last time at the deadline, then gives undefined", async () => {
  const { clock, waiter } = setUp();
  const times = [];
  const polled = poll(waiter, { ...wait, everyMs: 20_000 }, signal, async () => void times.push(clock.elapsed()));
  expect(await clock.runUntil(polled)).toBeUndefined();
  expect(times).toEqual([0, 20_000, 30_000]);
});

test.each([
  ["the error that it retries", {}, () => Promise.reject(new Error("no leader")), ": no leader"],
  ["the reason that it looks up", { why: async () => "no reply" }, async () => false, ": no reply"],
  ["no reason if the look hangs", { why: () => new Promise(() => {}) }, async () => false, ""],
])("the note of a wait has %s", async (_, more, check, reason) => {
  const clock = new FakeClock();
  const said = [];
  const waiter = { clock, emit: ({ message }) => said.push(message) };
  await clock.runUntil(poll(waiter, { ...wait, ...more, retryIf: () => true }, new AbortController().signal, check));
  expect(said[0]).toBe(`still waiting (8 s of at most 30 s): node1 did not join yet${reason}`);
});
