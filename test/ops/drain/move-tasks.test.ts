import { describe, expect, it } from "vitest";
import { drainedByHand } from "../../../src/ops/drain/empty.ts";
import { changeEach, type Evacuation, evacuate } from "../../../src/ops/drain/move-tasks.ts";
import { openJournal } from "../../../src/state/journal/journal.ts";
import type { ServiceSpecs } from "../../../src/swarm/engine.ts";
import { awaySpec } from "../../../src/swarm/tasks/temporary-spec.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { FakeEngine, FakeSwarm } from "../../support/fake-swarm.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { memoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/world.ts";

const signal = new AbortController().signal;
const update = { Parallelism: 1, Order: "stop-first" };

/** Three workers; `one` runs on node1, `three` on all of them. */
async function scene() {
  const swarm = new FakeSwarm("s1");
  const manager = new FakeEngine("mg1");
  manager.enter(swarm, "manager");
  swarm.touch("mg1-id", { availability: "drain" });
  const nodes = ["node1", "node2", "node3"].map((name) => aNode(name));
  for (const node of nodes) swarm.nodes.set(node.id, node);
  const { orchestrator } = swarm;
  orchestrator.run("one", ["n-node1"], { UpdateConfig: update });
  orchestrator.run("three", ["n-node1", "n-node2", "n-node3"]);
  const clock = new JumpingClock(0);
  const deps = testDependencies("/nowhere", { clock, random: () => 0.5 });
  const journal = await openJournal(memoryStore().journal("journal"), clock);
  const go = async (names: readonly string[], force = false, only?: Evacuation["only"]): Promise<void> => {
    const wanted = nodes
      .map(({ id }) => swarm.nodes.get(id) ?? aNode("gone"))
      .filter((one) => names.includes(one.hostname));
    const drain = () => changeEach({ deps, journal }, { manager, nodes: wanted }, drainedByHand, signal);
    await evacuate({ deps, journal }, { manager, nodes: wanted, force, drain, ...(only ? { only } : {}) }, signal);
  };
  const specs = (): readonly unknown[] => [...orchestrator.services.values()].map(({ spec }) => spec);
  const now = () => ({
    on: orchestrator.tasks.map(({ serviceId, nodeId, state }) => `${serviceId} ${nodeId} ${state}`).sort(),
    nodes: nodes.map(({ id }) => swarm.nodes.get(id)?.availability),
    fewest: Object.fromEntries(orchestrator.fewest),
  });
  return { swarm, manager, orchestrator, go, specs, now, before: specs(), clock, deps };
}

const whole = { one: 1, three: 3 };

describe("evacuating nodes", () => {
  it("starts tasks elsewhere before they stop, drains the nodes, and restores the specs exactly", async () => {
    const { go, specs, now, before, orchestrator } = await scene();
    await go(["node1", "node2"]);
    const on = ["one n-node3 running", "three n-node3 running", "three n-node3 running", "three n-node3 running"];
    expect(now()).toEqual({ on, nodes: ["drain", "drain", "active"], fewest: whole });
    expect(specs()).toEqual(before);
    expect([...orchestrator.services.values()].map(({ previous }) => previous)).toEqual(before);
  });

  it.each([["n-node1"], ["n-node2", "n-node3"]])(
    "stops nothing early while a new leader does not know the state of %s",
    async (...unknown) => {
      const { go, now, swarm, manager, deps } = await scene();
      for (const id of unknown) swarm.touch(id, { status: "unknown" });
      const known = (): void => {
        for (const id of unknown) swarm.touch(id, { status: "ready" });
      };
      manager.next.set("nodes.list", [() => {}, known]);
      await go(["node1"]);
      expect(now()).toMatchObject({ nodes: ["drain", "active", "active"], fewest: whole });
      expect(now().on.filter((task) => task.includes("n-node1"))).toEqual([]);
      expect(deps.events).toMatchObject([{ event: "note", message: expect.stringContaining("a new leader") }]);
    },
  );

  it("goes on if a node dies on which a new task was to start: the engine's update waits for that one for ever", async () => {
    const { go, specs, now, before, orchestrator, clock } = await scene();
    orchestrator.losing.add("three");
    await go(["node1"]);
    expect(now()).toMatchObject({ nodes: ["drain", "active", "active"], fewest: whole });
    expect(now().on.filter((task) => task.includes("n-node1"))).toEqual([]);
    expect(specs()).toEqual(before);
    expect(clock.elapsed()).toBeLessThan(60_000);
  });

  it("stops no task while new ones fail again and again", async () => {
    const { go, now, before, specs, orchestrator } = await scene();
    orchestrator.retrying.add("one");
    await expect(go(["node1"])).rejects.toMatchObject({ code: "timeout" });
    expect(now()).toMatchObject({ nodes: ["active", "active", "active"], fewest: whole });
    expect(specs()).toEqual(before);
  });

  it("leaves everything as it was if new tasks fail, and says why", async () => {
    const { go, specs, now, before, orchestrator } = await scene();
    orchestrator.broken.set("one", "No such image: web:2");
    await expect(go(["node1"])).rejects.toMatchObject({
      code: "timeout",
      message: "new tasks do not start elsewhere: one (No such image: web:2)",
      hint: "Some tasks have left; no service lacks any. To stop the old ones anyway: belt evacuate node1 --force",
    });
    expect(now()).toMatchObject({ nodes: ["active", "active", "active"], fewest: whole });
    expect(now().on).toContain("one n-node1 running");
    expect(specs()).toEqual(before);
  });

  it("advises no force where tasks are only to be spread", async () => {
    const { go, orchestrator } = await scene();
    orchestrator.broken.set("one", "No such image: web:2");
    await expect(go(["node1"], false, { id: "one", tasks: 1 })).rejects.toMatchObject({
      hint: "No task was stopped. Repair the service, or rebalance others: belt rebalance SERVICE",
    });
  });

  it("drains all the same with force", async () => {
    const { go, specs, now, before, orchestrator, deps } = await scene();
    orchestrator.broken.set("one", "No such image: web:2");
    await go(["node1"], true);
    expect(now().nodes).toEqual(["drain", "active", "active"]);
    expect(specs()).toEqual(before);
    expect(deps.events).toMatchObject([{ event: "note", message: expect.stringContaining("continuing anyway") }]);
  });

  it.each(["node1", "node2"])(
    "continues with %s after a kill in the middle, whatever was to be evacuated",
    async (name) => {
      const { go, specs, now, before, orchestrator } = await scene();
      const one = orchestrator.services.get("one");
      if (one) orchestrator.replace(one, awaySpec(one.spec, { nodeIds: ["n-node1"], tasks: 0 }));
      await go([name]);
      expect(now()).toMatchObject({ fewest: whole });
      expect(specs()).toEqual(before);
    },
  );

  it("does not restore a spec between two batches of an interrupted move: the next one begins at once", async () => {
    const { go, now, orchestrator, manager } = await scene();
    const one = orchestrator.services.get("one");
    const away = awaySpec(one.spec, { nodeIds: ["n-node1"], tasks: 0 });
    orchestrator.services.set("one", { ...one, spec: away, previous: one.spec });
    const begin = () => {
      const [old] = orchestrator.tasks;
      orchestrator.tasks = [...orchestrator.tasks, { ...old, nodeId: "n-node2", state: "starting" }];
    };
    manager.next.set("services.specs", [
      () => orchestrator.tasks[0].serviceId === "one" && orchestrator.tasks[0].nodeId === "n-node1" && begin(),
    ]);
    manager.next.set("tasks.list", [() => {}, () => orchestrator.tasks.length === 4 && begin()]);
    await go(["node1"]);
    expect(now().fewest).toEqual(whole);
  });

  it("keeps a change that someone else makes at any time", async () => {
    const { go, now, manager, orchestrator } = await scene();
    const change = (): void => {
      const one = orchestrator.services.get("one") as ServiceSpecs;
      orchestrator.services.set("one", { ...one, version: one.version + 1, spec: { ...one.spec, Mode: "theirs" } });
    };
    manager.next.set("services.replaceSpec", [change]);
    await go(["node1"]);
    expect(orchestrator.services.get("one")?.spec).toEqual({
      Name: "one",
      Labels: {},
      TaskTemplate: {},
      UpdateConfig: update,
      Mode: "theirs",
    });
    expect(now()).toMatchObject({ nodes: ["drain", "active", "active"], fewest: whole });
  });

  it("moves only some tasks of one service where that is wanted", async () => {
    const { go, specs, now, orchestrator } = await scene();
    orchestrator.run("many", ["n-node1", "n-node1", "n-node1", "n-node1"]);
    orchestrator.run("other", ["n-node1"]);
    const all = specs();
    await go(["node1"], false, { id: "many", tasks: 2 });
    expect(now().on.filter((task) => task === "many n-node1 running")).toHaveLength(2);
    expect(now().on).toContain("other n-node1 running");
    expect(now().fewest).toMatchObject({ ...whole, many: 4, other: 1 });
    expect(specs()).toEqual(all);
  });
});
