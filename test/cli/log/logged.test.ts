import { describe, expect, test } from "vitest";
import type { BeltEvent } from "../../../src/state/events.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { anOutcome, belt, type ClusterChange, fakeCluster, libraryOf, type Setting } from "../fakes.ts";

const started: BeltEvent = {
  event: "started",
  at: 1,
  command: "up",
  cluster: "shop",
  provider: "local",
  machines: ["mg0"],
  source: "cluster.yml",
};
const failure: BeltEvent = {
  event: "phase-failed",
  at: 3,
  machine: "mg0",
  phase: "reach",
  code: "ssh.closed",
  message: "mg0 hung up",
};

/** The logs that were written, by their paths, and the setting that writes them. */
function logging(events: readonly BeltEvent[], change: ClusterChange = {}, openLog?: Setting["host"]) {
  const logs = new Map<string, string>();
  let emit: (event: BeltEvent) => void = () => {};
  const up = async () => {
    for (const event of events) emit(event);
    return anOutcome();
  };
  const setting: Setting = {
    library: libraryOf(fakeCluster({ up, ...change }), (given) => {
      emit = given;
    }),
    host: {
      openLog: async (folder, name) => {
        const file = `${folder}/${name}`;
        return {
          append: async (text) => void logs.set(file, `${logs.get(file) ?? ""}${text}`),
          close: async () => {},
        };
      },
      ...openLog,
    },
  };
  return { logs, setting };
}

const linesOf = (text: string | undefined) =>
  (text ?? "")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));

describe("the log of a run", () => {
  test("has its date and command in its name, and a line in pino's format for each event", async () => {
    const { logs, setting } = logging([started, failure]);
    expect((await belt(["up", "--yes"], setting)).code).toBe(0);
    const [[file = "", text] = []] = [...logs];
    expect(file).toMatch(/^\/home\/me\/\.belt\/shop\/log\/\d{8}T\d{6}\.\d{3}Z-up\.log$/);
    const own = { pid: 4711, hostname: "laptop" };
    expect(linesOf(text)).toEqual([
      { level: 30, time: expect.any(Number), ...own, command: "up", version: "1.2.3", msg: "belt up" },
      expect.objectContaining({ level: 30, time: 1, ...own, event: "started", cluster: "shop" }),
      {
        level: 50,
        time: 3,
        ...own,
        event: "phase-failed",
        machine: "mg0",
        phase: "reach",
        code: "ssh.closed",
        message: "mg0 hung up",
        msg: "mg0: failed at reach: mg0 hung up",
      },
      expect.objectContaining({ level: 30, exitCode: 0, durationMs: 4200 }),
    ]);
  });

  test("is also there if the command fails before it takes the lock, with the error and where it comes from", async () => {
    const plan = async (): Promise<never> => {
      throw new BeltError("provider.unavailable", "the API does not answer", { hint: "Try again." });
    };
    const { logs, setting } = logging([], { plan });
    expect((await belt(["up", "--yes"], setting)).code).toBe(5);
    expect(linesOf([...logs.values()][0]).at(-1)).toMatchObject({
      level: 50,
      exitCode: 5,
      msg: expect.stringContaining("the API does not answer"),
      err: { code: "provider.unavailable", hint: "Try again.", stack: expect.stringContaining("logged.test.ts") },
    });
  });

  test("is not there if the user says no, or if nothing is changed", async () => {
    const { logs, setting } = logging([]);
    expect((await belt(["up", "--dry-run"], setting)).code).toBe(0);
    expect((await belt(["rm", "node2"], { ...setting, answers: ["n"] })).code).toBe(1);
    expect((await belt(["ls"], setting)).code).toBe(0);
    expect([...logs.keys()]).toEqual([]);
  });

  test("is there for what changes something without the lock", async () => {
    const { logs, setting } = logging([], { keys: { decrypt: async () => {} } });
    expect((await belt(["keys", "decrypt"], setting)).code).toBe(0);
    expect([...logs.keys()]).toEqual([expect.stringMatching(/-keys-decrypt\.log$/)]);
  });

  test("stays bounded: warnings and the end are written when there is no room for the rest", async () => {
    const note = { event: "note", at: 2, message: "some words ".repeat(100_000) } as const;
    const { logs, setting } = logging([started, ...Array<BeltEvent>(8).fill(note), failure]);
    await belt(["up", "--yes"], setting);
    const [text = ""] = logs.values();
    expect(text.length).toBeLessThan(16 * 1024 * 1024);
    expect(linesOf(text).at(-1)).toMatchObject({ exitCode: 0 });
  });

  test.each([
    ["cannot be opened", { openLog: async () => Promise.reject(new BeltError("disk.full", "no space left")) }],
    [
      "cannot be written",
      {
        openLog: async () => ({
          append: async () => Promise.reject(new BeltError("disk.full", "no space left")),
          close: async () => {},
        }),
      },
    ],
  ])("that %s is reported, and the command succeeds", async (_what, host) => {
    const { setting } = logging([started, failure], {}, host);
    const run = await belt(["up", "--yes"], setting);
    expect(run.code).toBe(0);
    expect(run.stderr.match(/The log of this command is incomplete: no space left/g)).toHaveLength(1);
  });
});

describe("--log-format and --log-level", () => {
  test("print the lines on stderr, and nothing else", async () => {
    const { setting } = logging([started, failure]);
    const run = await belt(["up", "--yes", "--log-format", "json"], setting);
    expect(run.code).toBe(0);
    expect(run.stdout).toContain("is up");
    const lines = linesOf(run.stderr);
    expect(lines.map(({ level }) => level)).not.toContain(20);
    expect(lines).toContainEqual(expect.objectContaining({ event: "phase-failed" }));
  });

  test("from a level up", async () => {
    const begun = { event: "phase-started", at: 2, machine: "mg0", phase: "reach" } as const;
    const { setting } = logging([started, begun, failure]);
    const linesAt = async (level: string) =>
      linesOf((await belt(["--log-level", level, "up", "--yes"], setting)).stderr);
    expect((await linesAt("error")).map(({ event }) => event)).toEqual(["phase-failed"]);
    expect((await linesAt("debug")).map(({ event }) => event)).toContain("phase-started");
  });

  test("have the error too, once", async () => {
    const up = async () => Promise.reject(new BeltError("guard.lock", "somebody else is at work"));
    const run = await belt(["up", "--yes", "--log-level", "error"], logging([], { up }).setting);
    expect(run.code).toBe(4);
    expect(linesOf(run.stderr)).toEqual([
      expect.objectContaining({ err: expect.objectContaining({ code: "guard.lock" }) }),
    ]);
  });

  test.each([
    ["ls", "writes no log"],
    ["up --log-level loud", "loud"],
  ])("belt %s is refused", async (line, says) => {
    const run = await belt([...line.split(" "), "--log-format", "json"]);
    expect([run.code, run.stderr]).toEqual([2, expect.stringContaining(says)]);
  });
});
