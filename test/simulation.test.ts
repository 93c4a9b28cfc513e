import { expect, it } from "vitest";
import { advance } from "./support/swarm/advance.ts";
import { SimulatedSwarm } from "./support/swarm/direct.ts";
import { withSpec } from "./support/swarm/orchestrator.ts";
import { hasEnded } from "./support/swarm/state.ts";
import { aManagerNode, aNode } from "./support/world.ts";

/** A drained manager and workers with two processors each, and the service `web` if it has a spec. */
function scene(workers: number, spec?) {
  let nowMs = 0;
  const swarm = new SimulatedSwarm("s1");
  swarm.add(aManagerNode("mg1", { availability: "drain" }));
  const resources = { nanoCpus: 2e9, memoryBytes: 2 ** 30 };
  for (let number = 1; number <= workers; number++) swarm.add(aNode(`node${number}`, { resources }));
  if (spec) swarm.change({ services: { "id-web": { version: 1, spec } } });
  swarm.clock = { now: () => nowMs };
  /** Lets time pass, and gives the tasks that have not ended. */
  const after = (ms: number) => {
    nowMs += ms;
    const live = swarm.state.tasks.filter((task) => !hasEnded(task));
    return live.map(({ nodeId, state, error }) => `${nodeId} ${state} ${error}`.trim()).sort();
  };
  return { swarm, after };
}

it("keeps a task pending whose reservation fits nowhere, until a node joins", () => {
  const TaskTemplate = { Resources: { Reservations: { NanoCPUs: 2e9 } } };
  const { swarm, after } = scene(2, { Mode: { Replicated: { Replicas: 3 } }, TaskTemplate });
  expect(after(5000)).toEqual([
    "n-node1 running",
    "n-node2 running",
    "pending no suitable node (insufficient resources on 2 nodes; 1 node not available for new tasks)",
  ]);
  swarm.add(aNode("node3"));
  expect(after(5000)).toEqual(["n-node1 running", "n-node2 running", "n-node3 running"]);
});

it("runs a global service on each active node, and does not move its tasks", () => {
  const { swarm, after } = scene(2, { Mode: { Global: {} } });
  expect(after(5000)).toEqual(["n-node1 running", "n-node2 running"]);
  swarm.touch("n-node1", { availability: "drain" });
  expect(after(30_000)).toEqual(["n-node2 running"]);
});

it("runs a job to its end, also on a drained node", () => {
  const { swarm, after } = scene(2, { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } } });
  expect(after(5000)).toEqual(["n-node1 running"]);
  swarm.touch("n-node1", { availability: "drain" });
  expect(after(30_000)).toEqual(["n-node1 running"]);
  expect(after(60_000)).toEqual(["n-node2 running"]);
  expect(after(600_000)).toEqual([]);
  expect(swarm.state.tasks.map(({ state }) => state)).toEqual(["complete", "complete"]);
});

it.for([
  ["stop-first", [2, 4]],
  ["start-first", [4, 6]],
])("updates two tasks at a time, %s", ([Order, range]) => {
  const spec = { Mode: { Replicated: { Replicas: 4 } }, UpdateConfig: { Parallelism: 2, Order } };
  const { swarm, after } = scene(2, spec);
  after(5000);
  const counts = new Set<number>();
  swarm.onStep = ({ tasks }) => counts.add(tasks.filter(({ state }) => state === "running").length);
  const TaskTemplate = { ContainerSpec: { Image: "web:2" } };
  swarm.change({ services: { "id-web": withSpec(swarm.state.services["id-web"], { ...spec, TaskTemplate }) } });
  expect(after(60_000)).toHaveLength(4);
  expect([Math.min(...counts), Math.max(...counts)]).toEqual(range);
  expect(swarm.state.services["id-web"].status).toBe("completed");
  expect(swarm.state.tasks.filter((task) => !hasEnded(task))).toMatchObject(Array(4).fill({ template: TaskTemplate }));
});

it("ends the same after one jump as after many short ones, each through JSON", () => {
  const { swarm, after } = scene(3, { Mode: { Replicated: { Replicas: 6 } } });
  for (const name of ["mg2", "mg3"]) swarm.add(aManagerNode(name));
  after(5000);
  for (const name of ["mg1", "node1"]) swarm.power(name, "stopped");
  const stored = (state) => JSON.parse(JSON.stringify(state));
  let stepped = swarm.simulation;
  for (let nowMs = 5000; nowMs <= 145_000; nowMs += 700) stepped = stored(advance(stepped, nowMs));
  expect(stepped).toEqual(stored(advance(swarm.simulation, 145_000)));
  expect(after(140_000).filter((task) => !task.includes("node1"))).toHaveLength(6);
});

it("takes no step while nothing is due, even if the lock is renewed", () => {
  const { swarm, after } = scene(200, { Mode: { Replicated: { Replicas: 400 } } });
  expect(after(5000)).toHaveLength(400);
  let steps = 0;
  swarm.onStep = () => steps++;
  for (let day = 0; day < 30; day++) {
    swarm.change({ labels: { day: String(day) } });
    after(86_400_000);
  }
  expect(steps).toBe(0);
});
