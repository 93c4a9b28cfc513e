import { expect, it } from "vitest";
import { createInterrupts } from "../../src/cli/host/interrupts.ts";
import type { Recovery } from "../../src/ops/recovery/plan.ts";
import type { RecoverOptions } from "../../src/ops/recovery/recover.ts";
import type { Outcome } from "../../src/state/result.ts";
import { belt, fakeCluster, libraryOf, type Run } from "./fakes.ts";

const rebuild: Recovery = {
  situation: "rebuild",
  lost: ["mg2 no longer exists"],
  steps: [
    { action: "fence", name: "mg2", how: "cannot act" },
    { action: "fence", name: "mg3", how: "cannot act" },
    { action: "lead", name: "mg1", how: "becomes the only manager" },
  ],
  unsaved: ["the last moments"],
  others: [],
  seconds: 75,
};
const healthy: Recovery = { situation: "healthy", lost: [], steps: [], unsaved: [], others: [], seconds: 10 };
const done: Outcome = { kind: "done", failures: [], next: undefined, durationMs: 1000, phasesMs: {}, machines: [] };

/** Runs `belt recover` on a cluster in this state, and tells what the library was asked to do. */
async function recovering(
  recovery: Recovery,
  words: readonly string[],
  answers?: readonly string[],
): Promise<{ readonly run: Run; readonly asked: readonly RecoverOptions[]; readonly givenUp: readonly string[] }> {
  const asked: RecoverOptions[] = [];
  let givenUp: readonly string[] = [];
  const cluster = fakeCluster({
    planRecovery: async (names) => {
      givenUp = names;
      return recovery;
    },
    recover: async (options) => {
      asked.push(options);
      return done;
    },
  });
  const setting = { library: libraryOf(cluster), ...(answers ? { answers } : {}) };
  return { run: await belt(["recover", "shop", ...words], setting), asked, givenUp };
}

it("shows what was lost and the steps, and does only what was agreed to", async () => {
  const { run, asked } = await recovering(rebuild, [], ["y"]);
  expect(run.stderr).toContain("The swarm of shop has lost the majority of its managers:\n  mg2 no longer exists\n");
  expect(run.stderr).toMatch(/fence +mg\[2:3\] +cannot act\nlead +mg1 +becomes the only manager/);
  expect(run.stderr).toContain(
    "It takes about 80 seconds; then belt watches whether all nodes stay ready.\n\nCannot be saved: the last moments.",
  );
  const watching = { verifyMs: 120_000, steadyMs: 60_000, onComplete: expect.any(Function) };
  const actions = rebuild.steps.map(({ action, name }) => ({ action, name, id: name }));
  expect(asked).toEqual([{ givenUp: [], actions, allowBadEngine: false, ...watching }]);
  expect(run).toMatchObject({ code: 0, stdout: expect.stringContaining("The swarm of shop was rebuilt and works") });
});

it("does nothing without an answer, and needs --yes without a terminal", async () => {
  expect(await recovering(rebuild, [], ["n"])).toMatchObject({ asked: [] });
  const { run, asked } = await recovering(rebuild, []);
  expect([run.code, asked]).toEqual([2, []]);
  expect(run.stderr).toContain("--yes");
});

it("asks nothing if there is nothing to do", async () => {
  expect((await recovering(healthy, [])).run.code).toBe(0);
});

it("takes ranges of lost managers, and a time to verify", async () => {
  const { asked, givenUp } = await recovering(rebuild, [
    "--lost",
    "mg[2:3]",
    "--verify",
    "5m",
    "--steady",
    "0",
    "--yes",
  ]);
  expect(givenUp).toEqual(["mg2", "mg3"]);
  expect(asked).toMatchObject([{ givenUp: ["mg2", "mg3"], verifyMs: 300_000, steadyMs: 0 }]);
});

it("lets Ctrl-C end only the watching at the end", async () => {
  const interrupts = createInterrupts({ say: () => {}, exit: () => {} });
  let hasEnded = false;
  const cluster = fakeCluster({
    planRecovery: async () => rebuild,
    recover: async ({ onComplete }) => {
      using watching = onComplete?.();
      interrupts.receive("SIGINT");
      hasEnded = watching?.signal.aborted === true;
      return done;
    },
  });
  const run = await belt(["recover", "shop", "--yes"], { library: libraryOf(cluster), interrupts });
  expect([run.code, hasEnded, interrupts.signal.aborted]).toEqual([0, true, false]);
  expect(run.stderr).toContain("Ctrl-C ends only that");
});

it("takes the addresses of managers that belt did not create", async () => {
  const { givenUp } = await recovering(rebuild, ["--lost", "172.16.1.2,mg[2:3]", "--lost", "fd00::5", "--yes"]);
  expect(givenUp).toEqual(["172.16.1.2", "fd00::5", "mg2", "mg3"]);
});

it("prints the recovery as a document, and does nothing, with --dry-run", async () => {
  const { run, asked } = await recovering(rebuild, ["--dry-run", "--json"]);
  expect(JSON.parse(run.stdout)).toEqual({ version: 1, cluster: "shop", ...rebuild });
  expect(asked).toEqual([]);
});

it.each([
  { words: ["--yes"], next: "belt rebalance", moved: 0 },
  { words: ["--yes", "--rebalance"], next: "belt status", moved: 1 },
])("offers to spread tasks that came together, or does it: $words", async ({ words, next, moved }) => {
  let rebalanced = 0;
  const nodes = {
    shifts: async () => [{ id: "w1", service: "web", from: "node1", fromId: "n1", to: "node2" }],
    rebalance: async () => {
      rebalanced += 1;
      return done;
    },
  };
  const cluster = fakeCluster({ planRecovery: async () => rebuild, recover: async () => done, nodes });
  const run = await belt(["recover", "shop", ...words], { library: libraryOf(cluster) });
  expect([run.code, rebalanced]).toEqual([0, moved]);
  expect(run.stdout).toContain(`The swarm of shop was rebuilt and works`);
  expect(run.stdout).toContain(`Next: ${next}`);
});

it("was a success also if nobody can tell how the tasks are spread", async () => {
  const nodes = { shifts: () => Promise.reject(new Error("no leader")) };
  const cluster = fakeCluster({ planRecovery: async () => rebuild, recover: async () => done, nodes });
  const run = await belt(["recover", "shop", "--yes"], { library: libraryOf(cluster) });
  expect([run.code, run.stdout]).toEqual([0, expect.stringContaining("Next: belt status")]);
  expect((await belt(["recover", "shop", "--yes", "--rebalance"], { library: libraryOf(cluster) })).code).not.toBe(0);
});
