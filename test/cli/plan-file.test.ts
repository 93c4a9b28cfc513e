import { describe, expect, test } from "vitest";
import type { UpOptions } from "../../src/api/approvals.ts";
import { readPlan } from "../../src/api/plan-document.ts";
import type { Cluster } from "../../src/api/types.ts";
import type { Change, Plan } from "../../src/core/plan/planned.ts";
import { anOutcome, belt, fakeCluster, libraryOf, type Setting } from "./fakes.ts";

const removal: Change = {
  action: "destroy",
  machine: "node2",
  group: "workers",
  role: "worker",
  reason: "not in the cluster file",
  risk: "none",
};
const aPlan = (changes: readonly Change[]): Plan => ({
  changes,
  findings: [],
  prices: [],
  swarmError: undefined,
  swarm: { kind: "none" },
  disturbs: {
    actions: changes.map(({ action, machine }) => ({ action, name: machine, id: `id of ${machine}` })),
    guard: { verdict: "allowed", reasons: [], offer: undefined },
  },
});

/** A cluster with this plan, and files that outlive a run. */
function setting(files: Map<string, string>, changes: readonly Change[] = [removal], id = "c1") {
  const ups: Partial<UpOptions>[] = [];
  const cluster = fakeCluster({
    id,
    state: { journal: () => [{ kind: "cluster", at: "", version: 6, id, name: "shop" }] },
    plan: async () => aPlan(changes),
    up: async (options) => {
      ups.push(options);
      return anOutcome({});
    },
  });
  const made: Setting & { ups: typeof ups; cluster: Cluster } = {
    ups,
    cluster,
    host: {
      writeFile: async (path: string, text: string) => void files.set(path, text),
      readText: async (path: string) => files.get(path),
    },
    library: libraryOf(cluster),
  };
  return made;
}

describe("a plan in a file", () => {
  const [oneId, otherId] = ["a".repeat(32), "b".repeat(32)];
  const history = (to: string) => ({ reason: "in any words", values: ["taskHistory", "5", to] });
  const group = (id: string, place: string) => ({ reason: `create the resource group belt-shop-${id} in ${place}` });

  test.each([
    [{ reason: "5 ended tasks are kept for each slot, should be 9" }, history("9"), 0],
    [history("9"), history("8"), 4],
    [group(oneId, "centralus"), group(otherId, "centralus"), 0],
    [group(oneId, "centralus"), group(otherId, "westus"), 4],
    [{ reason: `a plug-in's pool-${oneId}` }, { reason: `a plug-in's pool-${otherId}` }, 0],
    [{ reason: `a plug-in's pool-${oneId}` }, { reason: `a plug-in's pool-${"c".repeat(32)}` }, 4],
  ])("with %j, for a new cluster that needs %j, exits with %i", async (saved, needed, code) => {
    const files = new Map<string, string>();
    const [first, later] = [
      setting(files, [{ ...removal, ...saved }], oneId),
      setting(files, [{ ...removal, ...needed }], otherId),
    ];
    for (const { cluster } of [first, later]) cluster.state.journal = () => [];
    await belt(["plan", "--out", "plan.json"], first);
    expect((await belt(["up", "--plan", "plan.json"], later)).code).toBe(code);
  });

  test("is carried out by up, with nothing asked, as exactly what was written", async () => {
    const files = new Map<string, string>();
    expect((await belt(["plan", "--out", "plan.json"], setting(files))).code).toBe(0);
    const later = setting(files);
    const run = await belt(["up", "--plan", "plan.json"], later);
    expect([run.code, run.stderr]).toEqual([0, expect.not.stringContaining("?")]);
    expect(later.ups).toMatchObject([
      { agreed: { actions: [{ action: "destroy", name: "node2", id: "id of node2" }], noSpare: false } },
    ]);
  });

  test.each<[string, (files: Map<string, string>) => ReturnType<typeof setting>, number, string]>([
    [
      "that was edited",
      (files) => {
        for (const [file, text] of files) files.set(file, text.replaceAll("node2", "node1"));
        return setting(files);
      },
      2,
      "plan.json was not written by belt plan --out, or has been edited",
    ],
    [
      "of another cluster",
      (files) => setting(files, [removal], "c2"),
      2,
      "plan.json is a plan for another cluster: shop (c1); this is shop (c2)",
    ],
    [
      "in which something is missing by now",
      (files) => setting(files, [removal, { ...removal, machine: "node3" }]),
      4,
      "changed since plan.json was written: destroy node3 (not in the cluster file); nothing was done",
    ],
    [
      "that is not there",
      (files) => {
        files.clear();
        return setting(files);
      },
      2,
      "there is no file plan.json",
    ],
    [
      "that is none",
      (files) => {
        for (const file of files.keys()) files.set(file, "{}");
        return setting(files);
      },
      2,
      "plan.json was not written by belt plan --out, or has been edited",
    ],
  ])("%s is refused, by the library too, and up does nothing", async (_, change, code, says) => {
    const files = new Map<string, string>();
    await belt(["plan", "--out", "plan.json"], setting(files));
    const later = change(files);
    const run = await belt(["up", "--plan", "plan.json", "--yes"], later);
    expect([run.code, run.stderr]).toEqual([code, expect.stringContaining(says)]);
    expect(later.ups).toEqual([]);
    const text = files.get([...files.keys()][0] ?? "");
    if (text === undefined) return;
    const now = await later.cluster.plan({}, AbortSignal.timeout(60_000));
    expect(() => readPlan({ file: "plan.json", text }, later.cluster, now)).toThrow(says);
  });
});
