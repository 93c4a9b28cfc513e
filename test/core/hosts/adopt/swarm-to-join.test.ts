import { expect, it } from "vitest";
import { joinObstacles, type SwarmToJoin } from "../../../../src/core/hosts/adopt/swarm-to-join.ts";
import type { LocalSwarm } from "../../../../src/swarm/engine.ts";
import { bareHost, machine } from "../../../support/step-context.ts";
import { aManagerNode, aNode } from "../../../support/world.ts";

const out: LocalSwarm = {
  state: "inactive",
  nodeId: "",
  nodeAddress: "",
  isManager: false,
  error: "",
  swarmId: undefined,
  managers: [],
};
const worker: LocalSwarm = { ...out, state: "active", nodeId: "n-box", managers: ["10.9.9.9:2377"] };
const manager: LocalSwarm = { ...worker, isManager: true, swarmId: "s-other" };

const fresh: SwarmToJoin = {
  addresses: { advertise: "private" },
  swarmId: undefined,
  node: undefined,
  nodes: async () => expect.fail("there is no swarm to ask"),
};
const ours: SwarmToJoin = { ...fresh, swarmId: "s-1", nodes: async () => [aManagerNode("mg1"), aNode("box")] };
const silent: SwarmToJoin = { ...ours, nodes: async () => undefined };

const told = async (local: LocalSwarm | undefined, swarm: SwarmToJoin, change = {}): Promise<string> => {
  const host = { machine, facts: { ...bareHost, ...change }, local };
  const found = await joinObstacles(host, swarm, AbortSignal.timeout(60_000));
  return found.map(({ message }) => message).join("; ");
};

it.each<[string, LocalSwarm | undefined, SwarmToJoin]>([
  ["is in no swarm", out, fresh],
  ["has no engine", undefined, fresh],
  ["was joined to the cluster's swarm by hand", worker, ours],
  ["is a manager of the cluster's swarm, none of which answers", { ...manager, swarmId: "s-1" }, silent],
  ["is a worker, and no manager answers who could tell", worker, silent],
  ["was dropped by the cluster's own managers", { ...worker, nodeId: "n-old", managers: ["192.0.2.1:2377"] }, ours],
  ["is the node that the file says it is", manager, { ...fresh, node: "n-box" }],
  ["follows a manager that the file names", { ...worker, managerIds: ["n-mg1"] }, { ...fresh, named: ["n-mg1"] }],
])("a host may join that %s", async (_, local, swarm) => {
  expect(await told(local, swarm)).toBe("");
});

it.each<[string, LocalSwarm, SwarmToJoin, string]>([
  ["manages another swarm", manager, fresh, "node1 is in another swarm: it is a manager of the swarm s-other"],
  ["works in another one", worker, fresh, "whose managers are at 10.9.9.9:2377"],
  ["works in another one than the cluster's", { ...worker, nodeId: "n-x" }, ours, "node1 is in another swarm: "],
  ["follows other managers", { ...worker, managerIds: ["n-x"] }, { ...fresh, named: ["n-mg1"] }, "in another swarm"],
  ["waits for its unlock key", { ...out, state: "locked" }, fresh, "its swarm state is locked"],
  ["looks for its managers", { ...worker, state: "pending" }, fresh, "still trying to reach 10.9.9.9:2377"],
  ["was never accepted", { ...worker, state: "pending", nodeId: "" }, fresh, "node1 is still trying to join 10.9.9.9"],
])("a host may not join that %s", async (_, local, swarm, message) => {
  expect(await told(local, swarm)).toContain(message);
});

it("a host in a swarm has to say which one, and needs the address that the file asks for", async () => {
  expect(await told(undefined, fresh, { swarmState: true })).toContain("its engine does not answer");
  const wrong = { ...fresh, addresses: { advertise: "eth9" } };
  expect(await told(out, wrong)).toContain("no eth9 address to advertise");
});

it("a host that has the address of the only manager itself cannot join", async () => {
  const addresses = [...bareHost.addresses, { interface: "docker0", address: "192.0.2.1" }];
  const running = { ...ours, isRunning: true };
  expect(await told(out, running, { addresses })).toContain("advertises 192.0.2.1, but node1 has that address too");
  expect(await told(out, running)).toBe("");
});
