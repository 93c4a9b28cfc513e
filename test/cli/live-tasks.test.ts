import { EventEmitter } from "node:events";
import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import { BeltError } from "../../src/util/errors.ts";
import { belt, fakeCluster, libraryOf } from "./fakes.ts";

const run = (line, tasks = {}, setting = {}) =>
  belt(line.split(" "), { library: libraryOf(fakeCluster({ tasks })), ...setting });
const terminal = { answers: [], env: { NO_COLOR: "" } };
const jsonLines = (text) =>
  text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));

describe("belt logs", () => {
  /** In these texts, `^` stands for the escape character. */
  async function printed(line, texts, setting = {}) {
    async function* logs() {
      yield texts.map((text) => ({ task: "web.a", node: "a", text: text.replaceAll("^", "\u001b") }));
    }
    return (await run(line, { logs }, setting)).stdout.replaceAll("\u001b", "^");
  }

  it.each([
    ["^[1;31mred^[22m thin^[m plain", "^[1;31mred^[0m^[31m thin^[0m plain"],
    ["^[38;5;8;48;2;1;8;3mx", "^[38;5;8;48;2;1;8;3mx^[0m"],
    ["^[38:2::1:2:3mx", "^[38;2;1;2;3mx^[0m"],
    ["^[01;31m^[Kx^(B^[m^[Ky", "^[1;31mx^[0my"],
    ["^[8mseen^[08;32;5;11m too", "seen^[32m too^[0m"],
    ["^[31;48;5;1mseen", "^[31mseen^[0m"],
    ["^[38;5;999m^[38;2;8mx", "x"],
    ["^[32m^[2J^]0;title\u0007\rx\r", "^[32m\\u001b[2J\\u001b]0;title\\u0007\\u000dx^[0m"],
    ["^^[m[2J^[>4;2m\u009b8m", "\\u001b[2J\\u001b[>4;2m\\u009b8m"],
  ])("shows %j as %j on a terminal, and the next line without a color", async (text, shown) => {
    expect(await printed("logs web", [text, "next"], terminal)).toBe(`web.a: ${shown}\nweb.a: next\n`);
  });

  it.each([
    ["logs web", { env: { NO_COLOR: "" } }],
    ["logs web", { answers: [] }],
    ["logs web", { answers: [], env: { NO_COLOR: "", TERM: "dumb" } }],
    ["logs web --no-color", terminal],
  ])("%s removes colors with %j", async (line, setting) => {
    expect(await printed(line, ["^[31ma^[0m^[2J"], setting)).toBe("web.a: a\\u001b[2J\n");
  });

  it("--raw prints lines that are still JSON", async () => {
    const texts = ['^[32m{"a":"\u009b\u2028"}^[0m\r', '{"a":2}'];
    expect(jsonLines(await printed("logs web --raw", texts))).toEqual([{ a: "\u009b\u2028" }, { a: 2 }]);
  });

  it("--grep sees neither colors nor the prefix, and JSON keeps the text as it is", async () => {
    const texts = ["^[31mERROR^[0m: full\r", "fine", "ERROR: full again"];
    expect(await printed("logs web --grep ^ERROR:.full$", texts)).toBe("web.a: ERROR: full\n");
    expect(await printed("logs web --grep 31m|web", texts)).toBe("");
    expect(jsonLines(await printed("logs web --grep R:.full$ --json", texts))).toMatchObject([
      { text: "\u001b[31mERROR\u001b[0m: full\r" },
    ]);
  });

  it.each([
    ["--grep a(", '"a(" is not a regular expression: unterminated group'],
    ["--raw --json", "--raw and --json exclude each other"],
    ["--raw -t", "--raw and --timestamps exclude each other"],
  ])("refuses %s", async (words, message) => {
    expect(await run(`logs web ${words}`)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
  });
});

describe("belt run", () => {
  it.each([
    ["run web", { ...terminal, isTyped: true }, [true, true], false],
    ["run web", terminal, [false, false], false],
    ["run web -- cat", terminal, [false, false], false],
    ["run web -- sh -c cat", terminal, [false, false], false],
    ["run web -- /bin/bash -l", terminal, [true, true], false],
    ["run web --entrypoint sh", terminal, [true, true], false],
    ["run web -i -- cat", terminal, [true, true], false],
    ["run web sh", {}, [false, false], false],
    ["run web -T sh", terminal, [false, false], false],
    ["run web -t", {}, [true, true], false],
    ["run web -i", { stdin: "x" }, [true, false], false],
    ["run web", { stdin: "x" }, [false, false], true],
    ["run web", {}, [false, false], false],
  ])("%s with %j has input and a terminal: %j", async (line, setting, wanted, isNoted) => {
    const given = [];
    const start = async (_, options) => given.push(Boolean(options.stdin), Boolean(options.terminal));
    const { stderr } = await run(line, { run: start }, setting);
    expect([given, stderr.includes("Add -i")]).toEqual([wanted, isNoted]);
  });

  it.each([
    ["run web python3", 7, "runs without a terminal"],
    ["run web -t", 1, "no shell"],
    ["run web -i", 1, "no shell"],
  ])("%s at a terminal exits with %i if the image has no shell", async (line, code, message) => {
    const start = async (_, { stdin }) => (stdin ? Promise.reject(new BeltError("task.no-shell", "no shell")) : 7);
    expect(await run(line, { run: start }, terminal)).toMatchObject({ code, stderr: expect.stringContaining(message) });
  });
});

describe("belt ps", () => {
  const readAt = "2026-01-01T00:00:00.000Z";
  const task = (slot, change = {}) => ({
    id: `id${slot}`,
    name: `web.${slot}`,
    node: "node1",
    state: "running",
    desiredState: "running",
    reason: null,
    image: "app:1",
    updatedAt: readAt,
    ports: [],
    ...change,
  });
  const listing = (tasks, staleReason = null) => ({ tasks, readAt, staleReason });
  const failed = task(2, { state: "failed", reason: "it\u001b broke" });
  async function* watch() {
    yield listing([task(1), task(2)]);
    yield listing([task(1, { updatedAt: "2026-01-01T00:00:01.000Z" }), task(2)]);
    yield listing([task(1), task(2)], "mg1 did not answer");
    yield listing([task(1), task(2)], "mg1 did not answer");
    yield listing([failed]);
  }

  it("has a column of ports only if a task has some, and joins ranges", async () => {
    const port = (mode, published, target, protocol = "tcp") => ({ mode, published, target, protocol });
    const ports = [
      port("ingress", 80, 90),
      port("ingress", 81, 91),
      port("ingress", 82, 92, "udp"),
      port("host", 82, 92),
    ];
    expect((await run("ps", { list: async () => [task(1)] })).stdout).not.toContain("PORTS");
    expect((await run("ps", { list: async () => [task(1, { ports }), failed] })).stdout).toMatch(
      /IMAGE +WHY +PORTS\n.* app:1 +\*:80-81->90-91\/tcp, \*:82->92\/udp, node1:82->92\/tcp\n/,
    );
  });

  it("--watch prints only changes into a pipe, and says once that they are stale", async () => {
    const { stdout, stderr } = await run("ps --watch", { watch });
    expect(stdout.split("\n").slice(2)).toEqual([
      "web.2  id2  node1  running  0s   app:1",
      "2026-01-01T00:00:00Z  web.1  id1  node1  gone",
      "2026-01-01T00:00:00Z  web.2  id2  node1  failed  app:1  it\\u001b broke",
      "",
    ]);
    expect(stderr).toBe(
      "belt: the list is stale since 00:00:00 UTC, and belt keeps trying: mg1 did not answer\nThe list is current again.\n",
    );
  });

  it("--watch --json prints lines, also for an error", async () => {
    const events = jsonLines((await run("ps --watch --json", { watch })).stdout);
    expect(events.map(({ event }) => event).join(" ")).toBe("task task current stale task-gone task current");
    expect(events[5]).toEqual({ version: 1, event: "task", time: readAt, task: failed });
    expect(jsonLines((await run("ps --watch --json")).stdout)).toMatchObject([{ event: "finished", error: {} }]);
  });

  it("--watch fits the terminal, also after a resize, and keeps the tasks in trouble", async () => {
    const screen = Object.assign(new EventEmitter(), { columns: 70, rows: 10 });
    const tasks = [...Array.from({ length: 30 }, (_, slot) => task(slot + 3)), failed];
    async function* resized() {
      yield listing(tasks);
      Object.assign(screen, { columns: 30, rows: 4 }).emit("resize");
      Object.assign(screen, { columns: 70, rows: 10 });
      yield listing(tasks, "mg1 did not answer");
    }
    const { stdout } = await run(
      "ps --watch",
      { watch: resized },
      { ...terminal, screen: { drawn: screen, other: screen } },
    );
    const [drawn, left] = stdout.split("\u001b[?1049l");
    const [, first, small, stale] = drawn.split("\u001b[H").map((one) => stripVTControlCharacters(one).split("\n"));
    expect([first.length, stale.length]).toEqual([10, 10]);
    expect(first.slice(-3)).toEqual([expect.stringMatching(/^web\.2 .* broke$/), "and 25 more; belt ps lists all", ""]);
    expect(small.length).toBeLessThanOrEqual(4);
    expect(small.filter(({ length }) => length > 30)).toEqual([]);
    expect(stale[0]).toContain("stale since 00:00:00 UTC");
    expect([left.includes("web.2"), screen.listenerCount("resize")]).toEqual([true, 0]);
  });
});
