import { describe, expect, it } from "vitest";
import { drainedByHand } from "../../../src/ops/drain/empty.ts";
import { changeEach, type Evacuation, evacuate } from "../../../src/ops/drain/move-tasks.ts";
import { openJournal } from "../../../src/state/journal/journal.ts";
import { excludingSpec, ownersSpec } from "../../../src/swarm/tasks/temporary-spec.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { memoryStore } from "../../support/memory-store.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { withSpec } from "../../support/swarm/orchestrator.ts";
import { hasEnded } from "../../support/swarm/state.ts";
import { aNode } from "../../support/world.ts";

const signal = new AbortController().signal;
const update = { Parallelism: 1, Order: "stop-first" };

/** Three workers; `one` runs on node1, `three` on all of them. */
async function scene(settings = {}) {
  const clock = new JumpingClock(0);
  const swarm = new SimulatedSwarm("s1", clock);
  const manager = new SimulatedEngine("mg1");
  manager.enter(swarm, "manager");
  swarm.touch("mg1-id", { availability: "drain" });
  const nodes = ["node1", "node2", "node3"].map((name) => aNode(name));
  for (const node of nodes) swarm.add(node);
  swarm.run("one", ["node1"], { UpdateConfig: { ...update, ...settings } });
  swarm.run("three", ["node1", "node2", "node3"]);
  const deps = testDependencies("/nowhere", { clock, random: () => 0.5 });
  const journal = await openJournal(memoryStore().journal("journal"), clock);
  const go = async (names: readonly string[], force = false, only?: Evacuation["only"]): Promise<void> => {
    const wanted = nodes.map(({ id }) => swarm.node(id) ?? aNode("gone")).filter((one) => names.includes(one.hostname));
    const drain = async (): Promise<void> => {
      if (!only) await changeEach({ deps, journal }, { manager, nodes: wanted }, drainedByHand, signal);
    };
    await evacuate(
      { deps, journal, spec: { machines: swarm.state.nodes } },
      { manager, nodes: wanted, force, drain, ...(only ? { only } : {}) },
      signal,
    );
  };
  const services = () => Object.values(swarm.state.services);
  const specs = (): readonly unknown[] => services().map(({ spec }) => spec);
  /** Writes the spec of `one`, as another client would. */
  const write = (change): void => {
    const { "id-one": one, ...others } = swarm.state.services;
    swarm.change({ services: { "id-one": withSpec(one, change(one.spec)), ...others } });
  };
  const now = () => {
    const live = swarm.state.tasks.filter((task) => !hasEnded(task) && !task.isLost);
    return {
      on: live.map(({ serviceId, nodeId, state }) => `${serviceId.slice(3)} ${nodeId} ${state}`).sort(),
      nodes: nodes.map(({ id }) => swarm.node(id)?.availability),
      fewest: Object.fromEntries([...fewest].map(([id, count]) => [id.slice(3), count])),
    };
  };
  const fewest = new Map<string, number>();
  swarm.onStep = ({ services = {}, tasks = [] }) => {
    for (const id of Object.keys(services)) {
      const { length } = tasks.filter(({ serviceId, state }) => serviceId === id && state === "running");
      fewest.set(id, Math.min(length, fewest.get(id) ?? length));
    }
  };
  return { swarm, manager, go, services, specs, write, now, before: specs(), clock, deps };
}

const whole = { one: 1, three: 3 };

describe("evacuating nodes", () => {
  it("starts tasks elsewhere before they stop, drains the nodes, and restores the specs exactly", async () => {
    const { go, specs, now, before, services } = await scene();
    await go(["node1", "node2"]);
    const on = ["one n-node3 running", "three n-node3 running", "three n-node3 running", "three n-node3 running"];
    expect(now()).toEqual({ on, nodes: ["drain", "drain", "active"], fewest: whole });
    expect(specs()).toEqual(before);
    expect(services().map(({ previous }) => previous)).toEqual(before);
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
      expect(deps.events).toMatchObject([
        { event: "note", message: expect.stringContaining("the swarm's new leader") },
      ]);
    },
  );

  it("goes on if a node dies on which a new task was to start: the engine's update waits for that one for ever", async () => {
    const { go, specs, now, before, swarm, manager, clock } = await scene();
    let dead = "";
    const kill = (): void => {
      const task = swarm.state.tasks.find(({ serviceId, state }) => serviceId === "id-three" && state === "starting");
      if (dead || !task) return;
      dead = swarm.node(task.nodeId).hostname;
      swarm.power(dead, "stopped");
    };
    manager.next.set("tasks.list", Array(20).fill(kill));
    await go(["node1"]);
    expect(dead).not.toBe("");
    expect(now()).toMatchObject({ nodes: ["drain", "active", "active"], fewest: whole });
    expect(now().on.filter((task) => task.includes("n-node1"))).toEqual([]);
    expect(specs()).toEqual(before);
    expect(clock.elapsed()).toBeLessThan(60_000);
  });

  it("stops no task while new ones fail again and again", async () => {
    const { go, now, before, specs, swarm } = await scene({ FailureAction: "continue" });
    swarm.behave({ serviceId: "id-one", error: "task: non-zero exit (1)" });
    await expect(go(["node1"])).rejects.toMatchObject({ code: "timeout" });
    expect(now()).toMatchObject({ nodes: ["active", "active", "active"], fewest: whole });
    expect(specs()).toEqual(before);
  });

  it("leaves everything as it was if new tasks fail, and says why", async () => {
    const { go, specs, now, before, swarm } = await scene();
    swarm.behave({ serviceId: "id-one", error: "No such image: web:2" });
    await expect(go(["node1"])).rejects.toMatchObject({
      code: "timeout",
      message: "new tasks fail to start on other nodes: one (No such image: web:2)",
      hint: "Some tasks have already moved; no service is missing replicas. To stop the old tasks anyway: belt evacuate node1 --force",
    });
    expect(now()).toMatchObject({ nodes: ["active", "active", "active"], fewest: whole });
    expect(now().on).toContain("one n-node1 running");
    expect(specs()).toEqual(before);
  });

  it("advises no force where tasks are only to be spread", async () => {
    const { go, swarm } = await scene();
    swarm.behave({ serviceId: "id-one", error: "No such image: web:2" });
    await expect(go(["node1"], false, { id: "id-one", tasks: 1 })).rejects.toMatchObject({
      hint: "No task was stopped. Repair the service, or rebalance only other services: belt rebalance SERVICE",
    });
  });

  it("drains all the same with force", async () => {
    const { go, specs, now, before, swarm, deps } = await scene();
    swarm.behave({ serviceId: "id-one", error: "No such image: web:2" });
    await go(["node1"], true);
    expect(now().nodes).toEqual(["drain", "active", "active"]);
    expect(specs()).toEqual(before);
    expect(deps.events).toMatchObject([{ event: "note", message: expect.stringContaining("continuing anyway") }]);
  });

  it.each(["node1", "node2"])(
    "continues with %s after a kill in the middle, whatever was to be evacuated",
    async (name) => {
      const { go, specs, now, before, write } = await scene();
      write((spec) => excludingSpec(spec, { nodeIds: ["n-node1"], tasks: 0 }));
      await go([name]);
      expect(now()).toMatchObject({ fewest: whole });
      expect(specs()).toEqual(before);
    },
  );

  it("does not restore a spec between two batches of an interrupted move: the next one begins at once", async () => {
    const { go, now, swarm, clock } = await scene();
    swarm.run("many", ["node1", "node1", "node1"], { UpdateConfig: update });
    const { "id-many": many, ...others } = swarm.state.services;
    const away = withSpec(many, excludingSpec(many.spec, { nodeIds: ["n-node1"], tasks: 0 }));
    swarm.change({ services: { ...others, "id-many": away } });
    await clock.sleep(1000, signal);
    await go(["node1"]);
    expect(now().fewest).toEqual({ ...whole, many: 3 });
  });

  it("keeps a change that someone else makes at any time", async () => {
    const { go, now, manager, specs, write, before } = await scene();
    manager.next.set("services.replaceSpec", [() => write((spec) => ({ ...spec, Labels: { theirs: "1" } }))]);
    await go(["node1"]);
    expect(ownersSpec(specs()[0])).toEqual({ ...before[0], Labels: { theirs: "1" } });
    expect(now()).toMatchObject({ nodes: ["drain", "active", "active"], fewest: whole });
  });

  it("moves only some tasks of one service where that is wanted", async () => {
    const { go, specs, now, swarm } = await scene();
    swarm.run("many", ["node1", "node1", "node1", "node1"]);
    swarm.run("other", ["node1"]);
    const all = specs();
    await go(["node1"], false, { id: "id-many", tasks: 2 });
    expect(now().on.filter((task) => task === "many n-node1 running")).toHaveLength(2);
    expect(now().on).toContain("other n-node1 running");
    expect(now().fewest).toMatchObject({ ...whole, many: 4, other: 1 });
    expect(specs()).toEqual(all);
  });
});
