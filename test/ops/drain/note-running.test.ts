import { expect, it } from "vitest";
import { noteRunning } from "../../../src/ops/drain/bring-back.ts";
import { notedEndings } from "../../../src/swarm/tasks/endings.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { aNode } from "../../support/world.ts";

const { signal } = new AbortController();

it.each([
  ["any", []],
  ["on-failure", ["interrupted"]],
])("before one of many machines stops, a task that restarts on %s is noted as %j", async (Condition, noted) => {
  const swarm = new SimulatedSwarm("s1");
  const manager = new SimulatedEngine("mg1");
  manager.enter(swarm, "manager");
  swarm.add(aNode("node1"));
  swarm.run("web", ["node1"]);
  const [task] = swarm.state.tasks;
  swarm.change({ tasks: [{ ...task, template: { ...task.template, RestartPolicy: { Condition } } }] });
  await noteRunning({ spec: { machines: Array(20) } }, { manager, nodes: [aNode("node1")] }, signal);
  expect([...notedEndings(swarm.state.nodes).values()]).toEqual(noted);
  expect(manager.calls.includes("tasks.history")).toBe(noted.length > 0);
});
