import { expect, it } from "vitest";
import { explainTask } from "../../../src/ops/tasks/explain.ts";
import { aNode, aService } from "../../support/world.ts";

const service = aService("web", { hostPorts: ["80/tcp"], reserves: { nanoCpus: 2e9, memoryBytes: 0 } });
const nodes = [aNode("node1"), aNode("node2", { id: "n2", status: "down" })];
const sick = { isUnhealthy: true, healthOutput: "no\ndatabase\n" };

it.each([
  [{ state: "running" }, {}, ""],
  [{ state: "running", nodeId: "n2" }, {}, "its node is down"],
  [{ state: "complete" }, { healthOutput: "ok" }, ""],
  [{ state: "complete" }, sick, "its health check fails: no\\u000adatabase"],
  [{ error: "task: non-zero exit (143): dockerexec: unhealthy container" }, {}, "its health check fails"],
  [{ error: "task: non-zero exit (137)" }, { isOutOfMemory: true }, "it ran out of memory, and was killed"],
  [{ error: "No such image: app:1@sha256:1" }, {}, "no such image: app:1 is not on its node, and could not be pulled"],
  [
    { error: "no suitable node (insufficient resources on 1 node; host-mode port already in use on 1 node)" },
    {},
    "no node fits: no room for its reservation of 2 CPUs on 1 node; port 80/tcp is already in use on 1 node",
  ],
])("a task with %j and %j: %s", (task, container, wanted) => {
  expect(explainTask({ error: "", image: "app:1@sha256:1", ...task }, { service, nodes, container })).toBe(wanted);
});
