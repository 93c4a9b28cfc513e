import { describe, expect, it } from "vitest";
import { rolloutToUndo } from "../../src/ops/rollout/history.ts";
import type { RolloutStatus } from "../../src/ops/rollout/status.ts";
import { withRolloutKinds } from "../../src/state/journal/older-rollouts.ts";
import type { JournalRecord } from "../../src/state/journal/records.ts";
import { noRollouts } from "../../src/state/journal/rollout-value.ts";
import { JournalFold } from "../../src/state/journal/state.ts";
import { guardChange } from "../../src/util/read-only.ts";
import { anOutcome, belt, type ClusterChange, fakeCluster, libraryOf } from "./fakes.ts";

const at = "2026-12-17T06:30:00.000Z";
const rollout: RolloutStatus = {
  command: "belt upgrade engine",
  flags: ["--to", "29.1"],
  startedAt: "2026-12-17T06:00:00.000Z",
  user: "anna",
  host: "laptop",
  state: "paused",
  done: ["node1"],
  underWay: [],
  failed: [],
  left: ["node2", "mg0"],
  undo: undefined,
  pausing: undefined,
  stop: { kind: "paused", at, by: "ben on desk" },
  resumable: { change: { kind: "engine", to: "29.1" }, options: { holdMs: 300_000 }, targets: ["mg0", "node2"] },
  next: ["upgrade", "engine", "mg0,node2", "--to-version", "29.1", "--hold", "300s"],
};

const inCluster = (change: ClusterChange) => ({ library: libraryOf(fakeCluster(change)) });
const withRollout = (change: Partial<RolloutStatus>, machines: ClusterChange["machines"] = {}) =>
  inCluster({ machines, state: { rollout: async () => ({ ...rollout, ...change }) } });

describe("belt rollout status", () => {
  it("shows how far it is, why it stopped, and what goes on", async () => {
    const { stdout, code } = await belt(["rollout", "status"], withRollout({}));
    expect([code, stdout]).toEqual([
      0,
      [
        "`belt upgrade engine` run by anna on laptop, started at 2026-12-17T06:00:00.000Z: paused, as ben on desk asked",
        "       MACHINES",
        "done   node1",
        "begun  none",
        "left   mg0,node2",
        "Next: belt rollout resume, which runs belt upgrade engine mg0,node2 --to-version 29.1 --hold 300s",
        "",
      ].join("\n"),
    ]);
  });

  it("tells a failure in the words of the log of its run, else by its code", async () => {
    const failed = { at, machine: "node2", code: "timeout" };
    const undo = { command: "belt upgrade engine", startedAt: rollout.startedAt, machines: ["node1", "node2"] };
    const state = { state: "failed", failed: [failed], left: ["mg0"], stop: { kind: "failed", ...failed } } as const;
    const setting = withRollout({ ...state, undo });
    const line = (fields: object) => JSON.stringify({ level: 30, msg: "", ...fields });
    const lines = [
      line({ time: Date.parse(at) - 9000, command: "upgrade engine", version: "1" }),
      line({ time: Date.parse(at) - 8000, event: "phase-started", machine: "node2", phase: "engine" }),
      line({
        time: Date.parse(at) + 1,
        event: "phase-failed",
        machine: "node2",
        phase: "engine",
        code: "timeout",
        message: "node2 is back, but web runs 1 of 2 tasks",
      }),
    ];
    const host = {
      logsIn: async () => ["20261217T070000.000Z-up.log", "20261217T062951.000Z-upgrade-engine.log"],
      readText: async (file: string) => (file.endsWith("-upgrade-engine.log") ? lines.join("\n") : undefined),
    };
    const told = await belt(["rollout", "status"], { ...setting, host });
    expect(told.stdout).toContain(": failed, node2 is back, but web runs 1 of 2 tasks\n");
    expect(told.stdout).toMatch(/^done +node1\nbegun +none\nfailed +node2\nleft +mg0$/m);
    expect(told.stdout).toMatch(/Next: belt rollout resume, .*\nTo go back: belt rollout undo\n$/);
    const hosts = await belt(["rollout", "status"], withRollout({ ...state, command: "belt upgrade hosts" }));
    expect(hosts.stdout).not.toContain("undo");
    const { stdout } = await belt(["rollout", "status", "--json"], { ...setting, host });
    expect(JSON.parse(stdout).rollout).toMatchObject({
      failed: [{ machine: "node2", message: "node2 is back, but web runs 1 of 2 tasks" }],
      left: ["mg0"],
      undo,
    });
    expect((await belt(["rollout", "status"], setting)).stdout).toContain(": failed, node2 with timeout\n");
  });

  it("names the spare machine that failed, and the machine whose turn it was as begun", async () => {
    const failed = [{ at, machine: "node2", code: "timeout", spare: "workers-spare" }];
    const { stdout } = await belt(["rollout", "status"], withRollout({ state: "failed", failed, left: ["mg0"] }));
    expect(stdout).toContain("workers-spare with timeout\n");
    expect(stdout).toMatch(/^begun +node2\nfailed +workers-spare\nleft +mg0$/m);
  });

  it("keeps the way back in sight that an earlier rollout left open", async () => {
    const undo = { command: "belt up", startedAt: "2026-12-16T06:00:00.000Z", machines: ["mg0"] };
    const done = withRollout({ state: "done", left: [], stop: undefined, next: undefined, undo });
    expect((await belt(["rollout", "status"], done)).stdout).toMatch(
      /^To go back to before `belt up`, started at 2026-12-16T06:00:00.000Z and not finished: belt rollout undo$/m,
    );
  });

  it("says so if there was none, and knows little of one that was started elsewhere", async () => {
    expect((await belt(["rollout", "status"], inCluster({}))).stderr).toBe("Cluster shop has had no rollout yet.\n");
    const elsewhere = {
      state: "under way",
      done: undefined,
      left: undefined,
      stop: undefined,
      next: undefined,
    } as const;
    const { stdout } = await belt(["rollout", "status"], withRollout({ ...elsewhere, underWay: ["node2"] }));
    expect(stdout).toMatch(/done +unknown here; .*\nunder way +node2\nleft +unknown here/);
  });
});

describe("belt rollout resume", () => {
  it("shows what is left of the stored change, and lets the library resume it", async () => {
    const [planned, resumed]: unknown[][] = [[], []];
    const { code, stderr } = await belt(
      ["rollout", "resume", "--yes"],
      inCluster({
        state: { rollout: async () => rollout },
        machines: {
          planUpgrade: async (names, target) => {
            planned.push(names, target);
            const change = { from: "28.5.2", to: "29.7.2" };
            const upgrades = names.map((name) => ({ name, role: "worker", change, moves: [] }));
            return { upgrades, current: {}, guard: { verdict: "allowed", reasons: [], offer: undefined } };
          },
        },
        resumeRollout: async (options) => {
          resumed.push(options);
          return anOutcome();
        },
      }),
    );
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/^belt upgrade engine mg0,node2 --to-version 29.1 --hold 300s\n/),
    ]);
    expect(planned).toMatchObject([["mg0", "node2"], { what: "engine", to: "29.1" }]);
    expect(resumed).toMatchObject([{ outsideWindow: false }]);
  });

  it("refuses one that is under way or done", async () => {
    const { code, stderr } = await belt(
      ["rollout", "resume"],
      withRollout({ state: "done", next: undefined, resumable: undefined }),
    );
    expect([code, stderr]).toEqual([2, expect.stringContaining("the last rollout of shop has nothing left to do")]);
  });
});

it.each([
  ["undo", /can be undone\nnext: .*undo it there\. .*cluster file, then run: belt up\n/],
  ["resume", /no rollout of shop\nnext: To start one, run belt upgrade engine/],
])("belt rollout %s says what to do instead if there never was one", async (word, told) => {
  const run = await belt(["rollout", word], inCluster({ state: { undoable: async () => rolloutToUndo(noRollouts) } }));
  expect(run).toMatchObject({ code: 2, stderr: expect.stringMatching(told) });
  expect(run.stderr).not.toContain("belt rollout status");
});

it("belt rollout pause says whose command stops", async () => {
  const pauseRollout = async () => rollout;
  const { code, stderr } = await belt(["rollout", "pause"], inCluster({ state: { pauseRollout } }));
  expect([code, stderr]).toEqual([
    0,
    "`belt upgrade engine` run by anna on laptop pauses after its current machine.\n",
  ]);
});

it("belt rollout undo names the machines that were changed and still exist, without those that were replaced, and asks before it restores them", async () => {
  const records: readonly JournalRecord[] = [
    { kind: "command", at, command: "belt up", user: "anna", host: "laptop", fence: 1 },
    { kind: "rollout", at, machines: ["node1", "node2", "node9"], flags: [], former: { node2: "image debian-12" } },
    ...["node1", "node9", "node2"].map((on, seq) => ({ kind: "intent", at, seq, operation: "upgrade", on }) as const),
    { kind: "intent", at, seq: 3, operation: "remove", on: "node2" },
    { kind: "outcome", at, seq: 3, ok: true, detail: "" },
  ];
  const asked: unknown[] = [];
  const undo = (...flags: readonly string[]) =>
    belt(
      ["rollout", "undo", ...flags],
      inCluster({
        state: { undoable: async () => rolloutToUndo(new JournalFold(withRolloutKinds(records)).state.rollouts) },
        machines: {
          planUpgrade: async (names) => ({
            upgrades: names.map((name) => ({ name, role: "worker", change: { former: "28.5.2" }, moves: [] })),
            current: {},
            guard: { verdict: "allowed", reasons: [], offer: undefined },
          }),
          upgrade: async (names, { what }) => {
            guardChange("upgrade");
            asked.push([what, names]);
            return anOutcome();
          },
        },
      }),
    );
  const shown = await undo("--dry-run");
  expect(shown.stderr).toMatch(
    /before `belt up` run by anna on laptop, started at .*\.\n.*cluster file(.*\n)+ +node1 +worker +back to 28\.5\.2\n/,
  );
  expect(shown.stderr).toContain(
    "Not undone: node2 was replaced by a new machine. To recreate the machine as it was, put this",
  );
  expect(asked).toEqual([]);
  expect((await undo("--yes")).stdout).toContain("Restored 1 engine");
  expect(asked).toEqual([["undo", ["node1"]]]);
});
