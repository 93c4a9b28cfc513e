import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { planRebalance } from "../../../src/ops/drain/rebalance-plan.ts";
import type { SwarmNode, SwarmService, SwarmTask } from "../../../src/swarm/engine.ts";
import { roomOn, type SwarmWork } from "../../../src/swarm/tasks/moving.ts";
import { fits } from "../../../src/swarm/tasks/placement.ts";
import { aNode, aService, aTask } from "../../support/world.ts";

const named = (count: number, zones: readonly string[] = []): readonly SwarmNode[] =>
  Array.from({ length: count }, (_, index) =>
    aNode(`node${index + 1}`, { labels: { zone: zones[index] ?? "" }, resources: { nanoCpus: 4, memoryBytes: 8 } }),
  );

/** The work of services, each with how many of its tasks are on each node. */
function workOf(
  nodes: readonly SwarmNode[],
  ...placed: readonly (readonly [SwarmService, readonly number[]])[]
): SwarmWork {
  const tasks = placed.flatMap(([{ id }, counts]) =>
    counts.flatMap((count, index) =>
      Array.from({ length: count }, (_, nth) => aTask(id, { nodeId: nodes[index]?.id ?? "", slot: index * 100 + nth })),
    ),
  );
  return { nodes, services: placed.map(([service]) => service), tasks };
}

/** The work once the planned tasks have moved. */
function rebalanced(work: SwarmWork): SwarmWork {
  let tasks: readonly SwarmTask[] = work.tasks;
  for (const { id, fromId, to } of planRebalance(work)) {
    const moved = tasks.find(({ serviceId, nodeId }) => serviceId === id && nodeId === fromId);
    const nodeId = work.nodes.find(({ hostname }) => hostname === to)?.id ?? "";
    tasks = tasks.map((task) => (task === moved ? { ...task, nodeId } : task));
  }
  return { ...work, tasks };
}

const countsOf = ({ nodes, tasks }: SwarmWork, service?: string): readonly number[] =>
  nodes.map(
    ({ id }) => tasks.filter((one) => one.nodeId === id && [undefined, one.serviceId].includes(service)).length,
  );

describe("a plan to rebalance", () => {
  it.each<[string, Partial<SwarmService>, readonly number[], readonly number[]]>([
    ["two new nodes", {}, [4, 4, 0, 0], [2, 2, 2, 2]],
    ["what is even enough", {}, [2, 3, 2, 3], [2, 3, 2, 3]],
    ["a node that may not run it", { constraints: ["node.hostname!=node4"] }, [5, 1, 0, 0], [2, 2, 2, 0]],
    ["a maximum per node", { maxPerNode: 2 }, [4, 2, 0, 0], [2, 2, 1, 1]],
    ["reservations", { reserves: { nanoCpus: 4, memoryBytes: 0 } }, [3, 0, 1, 0], [1, 1, 1, 1]],
    ["its zones before its nodes", { spreadOver: ["zone"] }, [2, 2, 2, 0], [1, 1, 1, 3]],
    ["a paused update", { update: "paused" }, [4, 0, 0, 0], [4, 0, 0, 0]],
    ["a global service", { isReplicated: false, isGlobal: true }, [2, 0, 0, 0], [2, 0, 0, 0]],
  ])("minds %s", (_, service, before, expected) => {
    const nodes = named(4, ["a", "a", "a", "b"]);
    expect(countsOf(rebalanced(workOf(nodes, [aService("web", service), before])))).toEqual(expected);
  });

  it("spreads services of one task each, too", () => {
    const placed = ["a", "b", "c", "d"].map((id) => [aService(id), [1, 0]] as const);
    expect(countsOf(rebalanced(workOf(named(2), ...placed)))).toEqual([2, 2]);
  });

  it("leaves a single replica alone if spreading another service evens out the nodes", () => {
    const work = workOf(named(2), [aService("one"), [1, 0]], [aService("four"), [4, 0]]);
    expect(planRebalance(work).map(({ service }) => service)).toEqual(["four", "four"]);
  });

  it("moves only what was named, and nothing with a local volume", () => {
    const work = workOf(named(2), [aService("web"), [2, 0]], [aService("db"), [2, 0]]);
    expect(planRebalance(work, new Set(["db"]))).toMatchObject([{ service: "db", from: "node1", to: "node2" }]);
    const tasks = work.tasks.map((task) => ({ ...task, localVolumes: ["data"] }));
    expect(planRebalance({ ...work, tasks })).toEqual([]);
  });

  it("makes any cluster more even in a bounded number of moves, breaks no rule, and leaves nothing to do", async () => {
    const count = fc.integer({ min: 0, max: 4 });
    const service = fc.record({
      counts: fc.array(count, { minLength: 5, maxLength: 5 }),
      maxPerNode: fc.constantFrom(0, 0, 5),
      spreadOver: fc.constantFrom([], [], ["zone"]),
      constraints: fc.constantFrom([], [], ["node.hostname!=node1"], ["node.labels.zone==a"]),
      reserves: fc.constantFrom({ nanoCpus: 0, memoryBytes: 0 }, { nanoCpus: 0, memoryBytes: 1 }),
    });
    await fc.assert(
      fc.property(fc.array(service, { minLength: 1, maxLength: 4 }), (services) => {
        const nodes = named(5, ["a", "a", "b", "b", "b"]);
        const placed = services.map(({ counts, ...rest }, index) => [aService(`s${index}`, rest), counts] as const);
        const before = workOf(nodes, ...placed);
        const shifts = planRebalance(before);
        const now = rebalanced(before);
        expect(shifts.length).toBeLessThanOrEqual(before.tasks.length);
        for (const { id } of before.services)
          expect(shifts.filter((one) => one.id === id).length).toBeLessThanOrEqual(
            countsOf(before, id).reduce((a, b) => a + b),
          );
        expect(planRebalance(now)).toEqual([]);
        for (const { id, constraints, spreadOver } of now.services) {
          const [old, even] = [countsOf(before, id), countsOf(now, id)];
          const squares = (counts: readonly number[]): number => counts.reduce((sum, one) => sum + one * one, 0);
          if (spreadOver.length === 0) expect(squares(even)).toBeLessThanOrEqual(squares(old));
          for (const [index, node] of nodes.entries())
            if (!constraints.every((one) => fits(one, node))) expect(even[index]).toBeLessThanOrEqual(old[index] ?? 0);
        }
        for (const { to, id } of shifts.slice(0, 1)) {
          const [target, moved] = [
            nodes.find(({ hostname }) => hostname === to),
            before.services.find((one) => one.id === id),
          ];
          if (target && moved) expect(roomOn(target, moved, before)).toBeGreaterThan(0);
        }
      }),
      { numRuns: 200 },
    );
  });
});
