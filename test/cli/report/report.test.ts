import { describe, expect, test } from "vitest";
import { reportPage } from "../../../src/cli/report/page.ts";
import { readRun } from "../../../src/cli/report/read-run.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { belt } from "../fakes.ts";
import { logOf, phaseOf, sampleEvents, start } from "./sample-log.ts";

/** A host with these files; what is written goes there too. */
function hostWith(files: Record<string, string>) {
  const folder = "/home/me/.belt/shop/log";
  const logs = Object.keys(files).filter((file) => file.startsWith(folder));
  const names = logs.map((file) => file.slice(folder.length + 1)).toSorted();
  return {
    readText: async (file: string) => files[file],
    logsIn: async (where: string) => (where === folder ? names.toReversed() : []),
    writeFile: async (file: string, text: string, mode?: number) => {
      files[file] = text;
      expect(mode).toBe(0o600);
    },
  };
}

const log = logOf(sampleEvents());

describe("belt report", () => {
  test("writes a page about the newest run of the cluster, and prints its name", async () => {
    const files: Record<string, string> = {
      "/home/me/.belt/shop/log/20261222T030000.000Z-up.log": logOf([]),
      "/home/me/.belt/shop/log/20261223T030000.000Z-up.log": log,
    };
    const run = await belt(["report"], { host: hostWith(files) });
    expect(run).toEqual({ code: 0, stdout: "shop-20261223T030000.000Z-up.html\n", stderr: "" });
    const page = files["/home/me/shop-20261223T030000.000Z-up.html"];
    expect(page).toContain("node2: no room");
    expect(page).toContain("Partly done (exit code 3)");
  });

  test("passes over runs after it that changed nothing", async () => {
    const files: Record<string, string> = {
      "/home/me/.belt/shop/log/20261222T030000.000Z-up.log": log,
      "/home/me/.belt/shop/log/20261223T030000.000Z-refresh.log": logOf([]),
      "/home/me/.belt/shop/log/20261223T040000.000Z-scale.log": logOf(
        [],
        new BeltError("usage.invalid", "no such group"),
      ),
    };
    const run = await belt(["report"], { host: hostWith(files) });
    expect(run).toMatchObject({ code: 0, stdout: "shop-20261222T030000.000Z-up.html\n" });
    expect(run.stderr).toContain("20261222T030000.000Z-up.log; later commands changed nothing");
    const only = Object.fromEntries(Object.entries(files).filter(([file]) => file.endsWith("refresh.log")));
    expect((await belt(["report"], { host: hostWith(only) })).stdout).toBe("shop-20261223T030000.000Z-refresh.html\n");
  });

  test("takes another log, and another name for the page", async () => {
    const files: Record<string, string> = { "/home/me/old.log": log };
    const run = await belt(["report", "old.log", "--out", "/srv/up.html", "--json"], { host: hostWith(files) });
    expect(JSON.parse(run.stdout)).toMatchObject({
      page: "/srv/up.html",
      command: "up",
      cluster: "shop",
      exitCode: 3,
      durationMs: 12_500,
      failures: [{ machine: "node2", phase: "create", code: "provider.capacity" }],
    });
    expect(files["/srv/up.html"]).toMatch(/^<!doctype html>/);
  });

  test("tells scripts the error that ended the command", async () => {
    const host = hostWith({ "/home/me/up.log": logOf([], new Error("no such group")) });
    const { stdout } = await belt(["report", "up.log", "--json"], { host });
    expect(JSON.parse(stdout)).toMatchObject({ endedBy: { message: "no such group" }, failures: [] });
  });

  test("replaces an earlier page, but no other file", async () => {
    const files = { "/home/me/up.log": log };
    const host = hostWith(files);
    const codeOf = async (out: string) => (await belt(["report", "up.log", "--out", out], { host })).code;
    expect([await codeOf("up.html"), await codeOf("up.html"), await codeOf("up.log")]).toEqual([0, 0, 2]);
    expect(files["/home/me/up.log"]).toBe(log);
  });

  test("prints a trace for OpenTelemetry, the same each time", async () => {
    const host = hostWith({ "/home/me/up.log": log });
    const { stdout } = await belt(["report", "up.log", "--otlp"], { host });
    const { resource, scopeSpans } = JSON.parse(stdout).resourceSpans[0];
    expect(resource.attributes).toEqual([{ key: "service.name", value: { stringValue: "beltkit" } }]);
    const [whole, ...spans] = scopeSpans[0].spans;
    expect(whole).toMatchObject({
      name: "belt up",
      startTimeUnixNano: `${start}000000`,
      endTimeUnixNano: `${start + 12_500}000000`,
      traceId: expect.stringMatching(/^[0-9a-f]{32}$/),
      spanId: expect.stringMatching(/^[0-9a-f]{16}$/),
      status: { code: 2 },
    });
    expect(new Set(spans.map((span: { spanId: string }) => span.spanId)).size).toBe(6);
    expect(spans.at(-2)).toMatchObject({
      traceId: whole.traceId,
      parentSpanId: whole.spanId,
      name: "join",
      attributes: expect.arrayContaining([{ key: "host.name", value: { stringValue: "mg1" } }]),
    });
    expect(spans.filter(({ status }: { status: { code?: number } }) => status.code === 2)).toMatchObject([
      { name: "create", status: { message: "node2: no room" } },
    ]);
    expect((await belt(["report", "up.log", "--otlp"], { host })).stdout).toBe(stdout);
  });

  test.each([
    [["report"], "there is no log of shop yet"],
    [["report", "none.log"], "cannot read none.log"],
  ])("%j says what is missing", async (words, says) => {
    const run = await belt(words, { host: hostWith({}) });
    expect([run.code, run.stderr]).toEqual([2, expect.stringContaining(says)]);
  });
});

describe("the page", () => {
  test("lists failures in the order in which they happened", () => {
    const step = { machine: "mg0", phase: "host" } as const;
    const events = [
      { ...step, event: "phase-started", at: start },
      ...sampleEvents(),
      { ...step, event: "phase-failed", at: start + 12_100, code: "engine.unreachable", message: "mg0: skipped" },
    ] as const;
    expect(reportPage(readRun("up.log", logOf(events)))).toMatch(/<h3>node2 failed.*<h3>mg0 failed/s);
  });

  test("of a killed run says how to resume", () => {
    const cut = log.split("\n").slice(0, 5).join("\n");
    expect(reportPage(readRun("up.log", cut))).toContain("belt status says how to resume");
  });

  test("takes no text of a log for a tag, an attribute or a direction", () => {
    const hostile = `"'><script>alert(1)</script><img src=x onerror=alert(2)>&amp;\u202e`;
    const page = reportPage(readRun("up.log", logOf(sampleEvents(hostile), new Error(hostile))));
    const tags = new Set(page.match(/<\/?[a-z]+/g));
    expect([...tags].filter((tag) => /script|img/.test(tag))).toEqual([]);
    expect(page).toContain("&#60;script&#62;alert(1)");
    expect(page).not.toContain("\u202e");
    expect(page).not.toMatch(/\son\w+=(?!alert)|https?:|url\(|@import/);
  });

  test("of thousands of machines stays small, and has those that matter", () => {
    const many = Array.from({ length: 3000 }, (_, index) => phaseOf(`m${index}`, "create", 1, 2)).flat();
    const page = reportPage(readRun("up.log", logOf([...sampleEvents(), ...many])));
    expect(page.length).toBeLessThan(100_000);
    for (const name of ["mg1", "node1", "node2"]) expect(page).toContain(`<div class="name" title="${name}">`);
    expect(page).toContain("more machines not shown");
  });
});
