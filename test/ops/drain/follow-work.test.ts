import { expect, it } from "vitest";
import { followTasks } from "../../../src/ops/drain/follow-work.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { aNode, aService } from "../../support/world.ts";

const { signal } = new AbortController();

/** `web` runs on node1, which is being left, and `crowd` on node2. */
function scene(crowd: number, machines = 3, ignoresRoom = false) {
  const swarm = new SimulatedSwarm("s1");
  const manager = new SimulatedEngine("mg1");
  manager.enter(swarm, "manager");
  for (const name of ["node1", "node2"]) swarm.add(aNode(name));
  swarm.run("web", ["node1"]);
  swarm.run("crowd", Array(crowd).fill("node2"));
  const read = followTasks({ spec: { machines: Array(machines) } }, manager, {
    leaving: new Set(["n-node1"]),
    ignoresRoom,
  });
  const move = (index: number, nodeId: string): void =>
    swarm.change({ tasks: swarm.state.tasks.with(index, { ...swarm.state.tasks[index], nodeId }) });
  const look = async (ofWeb = {}) => {
    manager.calls.length = 0;
    const tasks = await read(Promise.resolve([{ ...aService("web"), id: "id-web", ...ofWeb }]), signal);
    const there = tasks.flatMap(({ nodeId, serviceId }) => (nodeId === "n-node1" ? serviceId : []));
    return { all: tasks.length, there, readsAll: manager.calls.includes("tasks.list") };
  };
  return { move, look };
}

it("reads all tasks of a large swarm once, and again only when another service comes to the nodes", async () => {
  const { move, look } = scene(2000);
  expect(await look()).toEqual({ all: 2001, there: ["id-web"], readsAll: true });
  move(0, "n-node2");
  expect(await look()).toEqual({ all: 2001, there: [], readsAll: false });
  move(1, "n-node1");
  expect(await look()).toEqual({ all: 2001, there: ["id-crowd"], readsAll: true });
});

it("reads all tasks of a small swarm each time", async () => {
  const { look } = scene(10);
  expect([(await look()).readsAll, (await look()).readsAll]).toEqual([true, true]);
});

it("reads only their own services for few of many machines, until another service comes to them", async () => {
  const { move, look } = scene(10, 20);
  expect(await look()).toEqual({ all: 1, there: ["id-web"], readsAll: false });
  move(1, "n-node1");
  expect(await look()).toEqual({ all: 11, there: ["id-web", "id-crowd"], readsAll: true });
});

it.each([{ hostPorts: ["80/tcp"] }, { reserves: { nanoCpus: 0, memoryBytes: 1 } }])(
  "reads the other tasks too for a service with %j, if room matters",
  async (needs) => {
    expect((await scene(10, 20).look(needs)).all).toBe(11);
    expect((await scene(10, 20, true).look(needs)).all).toBe(1);
  },
);
