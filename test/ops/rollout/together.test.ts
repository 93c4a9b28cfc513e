import { expect, it } from "vitest";
import { safeTogether } from "../../../src/ops/rollout/order.ts";
import type { SwarmService, SwarmTask } from "../../../src/swarm/engine.ts";
import { aNode, aService, aTask } from "../../support/world.ts";

const nodes = ["node1", "node2", "node3", "node4", "node5"].map((name) => aNode(name));
const pinned = { constraints: ["node.hostname!=node4", "node.hostname!=node5"] };
const everywhere = { isReplicated: false, isGlobal: true };
const kept = { localVolumes: ["data"] };

it.each<[string, number, Partial<SwarmService>, readonly string[], Partial<SwarmTask>?]>([
  ["all, if its tasks fit together elsewhere", 3, {}, ["node1", "node2", "node3"]],
  ["as many as the other nodes have room for", 2, { maxPerNode: 1 }, ["node1", "node2", "node3"]],
  ["one, if only one other node is free", 1, { maxPerNode: 1, ...pinned }, ["node1", "node2"]],
  ["one, if the only free node is among them", 1, { maxPerNode: 1, ...pinned }, ["node1", "node3"]],
  ["all, if its tasks stop anyway, and others go on", 3, { maxPerNode: 1 }, nodes.map(({ hostname }) => hostname)],
  ["all, if its only task stops anyway", 3, {}, ["node1"], kept],
  ["not those that have all of its tasks that cannot move", 1, {}, ["node1", "node2"], kept],
  ["not all that a global service runs on", 2, { ...everywhere, ...pinned }, ["node1", "node2", "node3"]],
])("of three machines, a service spares %s", (_, spared, service, on, task = {}) => {
  const tasks = on.map((name) => aTask("web", { nodeId: `n-${name}`, ...task }));
  const next = nodes.slice(0, 3).map((node) => ({ node }));
  const work = { services: [aService("web", service)], tasks, nodes };
  expect(safeTogether(next, work, "evacuate")).toEqual(next.slice(0, spared));
});

it("leaves tasks somewhere that stop before others start, because nodes are drained at once", () => {
  const tasks = ["node1", "node2"].map((name) => aTask("web", { nodeId: `n-${name}` }));
  const next = nodes.slice(0, 3).map((node) => ({ node }));
  expect(safeTogether(next, { services: [aService("web")], tasks, nodes }, "at-once")).toEqual(next.slice(0, 1));
});
