import { describe, expect, it } from "vitest";
import type { Outcome } from "../../src/state/result.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { soldOut, tooSmall } from "../support/world/provider.ts";

const signal = new AbortController().signal;

/** `belt resize` of these machines. */
function resize(all: InWorld, size: string, ...names: readonly string[]): Promise<Outcome> {
  return all.with(async (cluster) => {
    const file = await cluster.file.edit({ kind: "size", names, size });
    return await cluster.machines.resize(names, { ...accepting, size, file }, signal);
  });
}

const notes = (all: InWorld) => all.events.flatMap((event) => (event.event === "note" ? [event.message] : []));

const availability = (all: InWorld, name: string) =>
  Object.values(all.world().swarms)[0]?.nodes.find(({ on }) => on === name);

describe("resizing where machines go on running", () => {
  it("asks neither guard: nobody is stopped, and nothing moves", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"), { resizeRestarts: false });
    await all.up();
    all.change(() => ({ tasks: [{ on: "mg1", service: "db", volumes: ["pgdata"] }] }));
    all.news();
    expect(
      await all.with((cluster) => cluster.nodes.judge(["mg1"], { kind: "resize", size: "2gb" }, signal)),
    ).toMatchObject({ reasons: [] });
    expect(await resize(all, "2gb", "mg1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["resize mg1"]);
    expect(await resize(all, "2gb", "mg1")).toMatchObject({ kind: "unchanged" });
  });

  it("refuses a size that the provider has not before the file says it", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"), { resizeRestarts: false });
    await all.up();
    const before = await all.file();
    all.news();
    await expect(resize(all, "banana", "node1")).rejects.toMatchObject({
      code: "provider.requirements",
      message: '"banana" is no size',
      hint: "Write 1gb.",
    });
    expect([await all.file(), all.news()]).toEqual([before, []]);
  });

  it("refuses a size that one machine cannot have now before any is changed, and the file", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), { resizeRestarts: false });
    await all.up();
    const before = await all.file();
    all.news();
    await expect(resize(all, tooSmall, "node1", "node2")).rejects.toMatchObject({
      code: "provider.refused",
      message: "node1 needs more than 0gb; node2 needs more than 0gb; no size was changed",
    });
    expect([await all.file(), all.news()]).toEqual([before, []]);
  });

  it("leaves the file as it was if no machine got the new size", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), { resizeRestarts: false });
    await all.up();
    const before = await all.file();
    expect(await resize(all, soldOut, "node1", "node2")).toMatchObject({ kind: "failed" });
    expect(await all.file()).toBe(before);
    expect(notes(all)).toContain("nothing was changed, so cluster.yml is as it was before");
    expect(await all.with((cluster) => cluster.plan({}, signal))).toMatchObject({ changes: [] });
  });

  it("says what the file has if only some machines got the new size, and how they keep the old one", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:3]"), { resizeRestarts: false, full: ["node2"] });
    await all.up();
    expect(await resize(all, "2gb", "node1", "node2", "node3")).toMatchObject({ kind: "partial" });
    expect(notes(all)).toContain(
      "cluster.yml says 2gb for node2, but the size is still 1gb. To keep 1gb: belt resize node2 1gb",
    );
    expect(await resize(all, "1gb", "node2")).toMatchObject({ kind: "done" });
    expect(await all.with((cluster) => cluster.plan({}, signal))).toMatchObject({ changes: [] });
  });

  it("is refused by a provider that cannot, before anything is done", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"));
    await all.up();
    const before = await all.file();
    await expect(resize(all, "2gb", "node1")).rejects.toMatchObject({ code: "usage.invalid" });
    expect(await all.file()).toBe(before);
  });
});

describe("resizing where machines are off for a moment", () => {
  const steps = (name: string) => [`drain ${name}`, `resize ${name}`, `activate ${name}`];
  const managerSteps = (name: string) =>
    ["drain", "demote", "resize", "promote", "activate"].map((step) => `${step} ${name}`);

  it("drains each, gives it its size, and puts it back; workers before managers, which are no managers then", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node1"), { resizeRestarts: true });
    await all.up();
    all.news();
    expect(await resize(all, "2gb", "mg1", "mg2", "mg3", "node1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual([...steps("node1"), ...["mg2", "mg3", "mg1"].flatMap(managerSteps)]);
    expect(availability(all, "node1")).toMatchObject({ availability: "active" });
    expect(availability(all, "node1")?.labels).not.toHaveProperty("belt.aside");
  });

  it("makes a manager again of one whose machine could not be resized, and touches no other", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node1"), { resizeRestarts: true });
    await all.up();
    all.news();
    expect(await resize(all, soldOut, "mg2", "mg3")).toMatchObject({ kind: "failed", failures: [{ machine: "mg2" }] });
    expect(all.news()).toEqual(managerSteps("mg2").filter((step) => step !== "resize mg2"));
  });

  it("leaves a node drained that somebody drained by hand", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"), { resizeRestarts: true });
    await all.up();
    await all.with((cluster) => cluster.nodes.change(["node1"], { ...accepting, change: { kind: "drain" } }, signal));
    all.news();
    expect(await resize(all, "2gb", "node1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["resize node1"]);
    expect(availability(all, "node1")).toMatchObject({ availability: "drain" });
  });

  it("makes a manager again of one that was drained by hand, and leaves it drained", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node1"), { resizeRestarts: true });
    await all.up();
    await all.with((cluster) => cluster.nodes.change(["mg2"], { ...accepting, change: { kind: "drain" } }, signal));
    expect(await resize(all, "2gb", "mg2")).toMatchObject({ kind: "done" });
    expect(availability(all, "mg2")).toMatchObject({ availability: "drain", role: "manager" });
    expect(availability(all, "mg2")?.labels).not.toHaveProperty("belt.aside");
  });

  it("does not take what somebody activated by hand since for put aside", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"), { resizeRestarts: true });
    await all.up();
    setLabels(all, "node1", { "belt.aside": "active" });
    all.news();
    expect(await resize(all, "2gb", "node1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["drain node1", "resize node1", "activate node1"]);
  });

  it("puts back what a command before it left aside with its new size", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"), { resizeRestarts: true });
    await all.up();
    await resize(all, "2gb", "node1");
    await all.with((cluster) => cluster.nodes.change(["node1"], { ...accepting, change: { kind: "drain" } }, signal));
    setLabels(all, "node1", { "belt.aside": "active" });
    all.news();
    expect(await resize(all, "2gb", "node1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["activate node1"]);
  });

  it.for([
    ["mg1", ["mg1"]],
    ["mg[1:2]", ["mg1", "mg2", "node1"]],
  ] as const)(
    "resizes the managers %s too where the whole cluster is named, one after the other",
    async ([managers, names]) => {
      const workers = names.length === 1 ? "" : '  workers: { role: worker, machines: "node1" }\n';
      const groups = `groups:\n  managers: { role: manager, machines: "${managers}" }\n${workers}`;
      await using all = await openInWorld(groups, { resizeRestarts: true });
      await all.up();
      all.news();
      expect(await resize(all, "2gb", ...names)).toMatchObject({ kind: "done" });
      const news = all.news();
      expect(news.filter((entry) => entry.startsWith("resize")).sort()).toEqual(names.map((name) => `resize ${name}`));
      expect(news).toEqual(
        names.length === 1 ? steps("mg1") : [...steps("node1"), ...managerSteps("mg2"), ...managerSteps("mg1")],
      );
    },
  );

  it("refuses what the majority cannot bear, and to move tasks from their data; the file stays as it is", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"), { resizeRestarts: true });
    await all.up();
    const before = await all.file();
    all.change(() => ({ tasks: [{ on: "node1", service: "db", volumes: ["pgdata"] }] }));
    all.news();
    await expect(resize(all, "2gb", "mg1")).rejects.toMatchObject({ code: "guard.quorum" });
    await expect(resize(all, "2gb", "node1")).rejects.toMatchObject({ code: "guard.data" });
    expect([await all.file(), all.news()]).toEqual([before, []]);
  });
});

function setLabels(all: InWorld, name: string, labels: Readonly<Record<string, string>>): void {
  all.change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map((node) =>
          node.on === name ? { ...node, labels: { ...node.labels, ...labels } } : node,
        );
        return [id, { ...swarm, nodes }];
      }),
    ),
  }));
}

describe("resizing the only machine that takes tasks", () => {
  const alone = 'groups:\n  managers: { role: manager, machines: "mg1" }\n';
  const judged = (all: InWorld) =>
    all.with((cluster) => cluster.nodes.judge(["mg1"], { kind: "resize", size: "2gb" }, signal));

  it("stops all services, so the user decides; the file stays as it is until then", async () => {
    await using all = await openInWorld(alone, { resizeRestarts: true });
    await all.up();
    const before = await all.file();
    all.news();
    expect(await judged(all)).toMatchObject({
      verdict: "ask",
      reasons: ["only mg1 can run tasks: every service stops until that machine is back"],
      isOutage: true,
    });
    const unasked = all.with(async (cluster) => {
      const file = await cluster.file.edit({ kind: "size", names: ["mg1"], size: "2gb" });
      const options = { ...accepting, acceptNoSpare: false, size: "2gb", file };
      return await cluster.machines.resize(["mg1"], options, signal);
    });
    await expect(unasked).rejects.toMatchObject({ code: "guard.no-spare" });
    expect([await all.file(), all.news()]).toEqual([before, []]);
  });

  it("stops nothing if it has that size already, so nobody is asked", async () => {
    await using all = await openInWorld(alone, { resizeRestarts: true });
    await all.up();
    expect(await resize(all, "2gb", "mg1")).toMatchObject({ kind: "done" });
    expect(await judged(all)).toMatchObject({ verdict: "allowed", reasons: [] });
  });

  it("asks nothing where it goes on running", async () => {
    await using all = await openInWorld(alone, { resizeRestarts: false });
    await all.up();
    expect(await judged(all)).toMatchObject({ verdict: "allowed", reasons: [] });
  });
});
