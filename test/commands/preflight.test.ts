import { describe, expect, it } from "vitest";
import { agreementTo } from "../../src/api/approvals.ts";
import { planText } from "../../src/cli/render/plan.ts";
import { parseRange } from "../../src/util/ranges/ranges.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg1", "node[1:2]");

const withData = (all: InWorld) => all.change(() => ({ tasks: [{ on: "node2", service: "db", volumes: ["pgdata"] }] }));

describe("what up refuses before it acts", () => {
  it.for<[string, readonly string[], (all: InWorld) => Promise<void> | void]>([
    ["a removal", ["guard.removal"], (all) => all.describe(groupsOf("mg1", "node1"))],
    [
      "a removal with data",
      ["guard.removal", "guard.data"],
      (all) => {
        withData(all);
        return all.describe(groupsOf("mg1", "node1"));
      },
    ],
    [
      "a drain away from data",
      ["guard.data"],
      (all) => {
        withData(all);
        return all.describe(groups.replace("role: worker", "role: worker, availability: drain"));
      },
    ],
    [
      "too many machines at once",
      ["guard.removal", "guard.limit"],
      (all) => all.describe(`${groupsOf("mg1", "node[3:4]")}limits: { maxMachines: 3 }\n`),
    ],
    [
      "a size that the provider lacks",
      ["provider.requirements"],
      (all) => all.describe(`${groups}  odd: { role: worker, machines: odd1, size: banana }\n`),
    ],
    ["another overlay port", ["spec.invalid"], (all) => all.describe(`${groups}swarm: { dataPathPort: 5000 }\n`)],
    ["machines that all seem gone", ["guard.unseen"], (all) => all.change(() => ({ machines: {} }))],
  ])("is in the plan, in the same words: %s", async ([, codes, change]) => {
    await using all = await openInWorld(groups);
    await all.up();
    await change(all);
    all.news();
    const plan = await all.with((cluster) => cluster.plan({}, signal));
    expect(plan.blockers?.map(({ code }) => code)).toEqual(codes);
    for (const { message } of plan.blockers ?? []) expect(planText(plan)).toContain(message.split(";")[0]);
    const alone = all.with(async (cluster) => cluster.blockers(await cluster.observe({ swarm: true }, signal), signal));
    expect(await alone).toEqual(plan.blockers);
    await expect(all.up()).rejects.toMatchObject(plan.blockers?.[0] ?? {});
    expect(all.news()).toEqual([]);
  });

  it.for<[string, string, readonly string[] | undefined]>([
    ["stays off", "mg[1:2]", ["guard.quorum"]],
    ["is started first", "mg[1:3]", undefined],
  ])("has the restarts that the quorum cannot bear, while a third manager %s", async ([, managers, codes]) => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node1"), { hasPower: true });
    await all.up();
    await all.with((cluster) => cluster.machines.power(["mg3"], { ...accepting, action: "stop" }, signal));
    await all.describe(groupsOf("mg[1:3]", "node1"), ", daemon: { debug: true }");
    const only = parseRange(managers).map((machine) => ({ machine }));
    const { blockers } = await all.with((cluster) => cluster.plan({ only }, signal));
    expect(blockers?.map(({ code }) => code)).toEqual(codes);
  });

  it("is no blocker once its guard is lifted", async () => {
    await using all = await openInWorld(groups);
    await all.up();
    withData(all);
    await all.describe(groupsOf("mg1", "node1"));
    const overrides = { allowRemove: true, allowDataLoss: true };
    expect((await all.with((cluster) => cluster.plan({ overrides }, signal))).blockers).toBeUndefined();
    expect(await all.with((cluster) => cluster.up(overrides, signal))).toMatchObject({ kind: "done" });
  });

  it("is refused by scale too", async () => {
    await using all = await openInWorld(groups);
    await all.up();
    await all.describe(groups, ', version: "28.2.2"');
    const before = await all.file();
    all.news();
    const scaling = all.with(async (cluster) =>
      cluster.scale(await cluster.planScale([{ group: "workers", to: { count: 3 } }], signal), accepting, signal),
    );
    await expect(scaling).rejects.toMatchObject({ code: "guard.bad-engine" });
    expect([all.news(), await all.file()]).toEqual([[], before]);
  });
});

describe("what a plan read from the hosts", () => {
  const inspections = (all: InWorld): number => all.world().looks["inspect the host"] ?? 0;
  const dropLabels = (all: InWorld) =>
    all.change(({ swarms }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => {
          const nodes = swarm.nodes.map(({ labels: { tier: _, ...labels }, ...node }) => ({ ...node, labels }));
          return [id, { ...swarm, nodes }];
        }),
      ),
    }));

  it.for<[string, number, string, (all: InWorld) => Promise<void> | void]>([
    ["is not read again by an up without changes", 0, "unchanged", () => {}],
    ["outlasts the list of machines", 0, "unchanged", (all) => all.wait(5001)],
    ["is read again once it is old", 3, "unchanged", (all) => all.wait(30_001)],
    ["is read again if there is a change by then", 3, "done", dropLabels],
  ])("%s", async ([, expected, kind, meanwhile]) => {
    await using all = await openInWorld(groups.replace("role: worker", "role: worker, labels: { tier: a }"));
    await all.up();
    await all.with(async (cluster) => {
      const agreed = agreementTo(await cluster.plan({ inspect: true }, signal));
      await meanwhile(all);
      const before = inspections(all);
      expect(await cluster.up({ agreed, followsPlan: true }, signal)).toMatchObject({ kind });
      expect(inspections(all) - before).toBe(expected);
    });
  });
});
