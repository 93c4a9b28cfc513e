import { describe, expect, it } from "vitest";
import { currentTasks } from "../../../src/ops/tasks/list.ts";
import { onlyRunning, selectTasks } from "../../../src/ops/tasks/select.ts";
import { openCalls } from "../../../src/swarm/api/client.ts";
import { FakeClock } from "../../support/clock.ts";
import { FakeDaemon } from "../../support/fake-daemon.ts";
import { aMachine, aNode } from "../../support/world.ts";

const signal = new AbortController().signal;
const stack = { "com.docker.stack.namespace": "shop" };
const services = [["web"], ["agent"], ["shop_db", stack], ["shop_api", stack]].map(([Name, Labels]) => ({
  ID: `id-${Name}`,
  Spec: { Name, Labels },
}));
const nodes = [aNode("ip-1", { id: "n1" }), aNode("ip-2", { id: "n2" })];
const observed = { nodes, machines: [{ node: nodes[0], machine: aMachine("node1") }] };
const tasks = [
  ["aaaa1", "web", 1, "n2", "failed", "shutdown"],
  ["aaaa2", "web", 1, "n1", "running"],
  ["bbbb1", "web", 10, "n2", "running"],
  ["bbbb2", "web", 2, "n2", "running"],
  ["cccc1", "agent", 0, "n1", "running"],
  ["dddd1", "shop_db", 1, "n2", "running", "shutdown"],
  ["dddd2", "shop_db", 1, "n1", "starting"],
  ["eeee1", "shop_api", 1, "n1", "shutdown", "shutdown"],
  ["eeee2", "shop_api", 1, "n1", "rejected", "shutdown"],
  ["eeee3", "shop_api", 1, "", "pending"],
].map(([ID, service, Slot, NodeID, State, DesiredState = "running"], index) => ({
  ID,
  ServiceID: `id-${service}`,
  Slot,
  NodeID,
  DesiredState,
  CreatedAt: new Date(index).toISOString(),
  Status: { State, ContainerStatus: NodeID ? { ContainerID: `c-${ID}` } : null },
}));

async function select(...names) {
  const daemon = new FakeDaemon();
  daemon.handler = ({ path, query }) => {
    const { service, id } = JSON.parse(query.get("filters") ?? "{}");
    const fits = ({ ID, ServiceID }) => (service?.includes(ServiceID) ?? true) && ID.startsWith(id?.[0] ?? "");
    return { body: path.endsWith("/services") ? services : tasks.filter(fits) };
  };
  const manager = openCalls({ name: "mg1", dial: daemon.dial, clock: new FakeClock() });
  await using _ = manager.calls;
  return await selectTasks({ observed, ...manager.engine, calls: manager.calls }, names, signal);
}

const ids = (found) => found.map(({ id }) => id).join(" ");

describe("a name", () => {
  it.each([
    ["web", "aaaa1 aaaa2 bbbb2 bbbb1"],
    ["web.1", "aaaa1 aaaa2"],
    ["web.node1", "aaaa2"],
    ["web.ip-1", "aaaa2"],
    ["web.n1 web.1", "aaaa1 aaaa2"],
    ["agent.node1", "cccc1"],
    ["shop", "eeee1 eeee2 eeee3 dddd1 dddd2"],
    ["bbbb", "bbbb2 bbbb1"],
  ])("%s means %s", async (names, wanted) => {
    expect(ids(await select(...names.split(" ")))).toBe(wanted);
  });

  it.each([
    ["wbe", "Did you mean web?"],
    ["db.1", "Did you mean shop_db.1?"],
    ["web.3", "belt ps web"],
    ["web.", "belt ps web"],
    ["bb", "belt ps lists"],
    ["", "belt ps lists"],
  ])("%j means nothing: %s", async (name, hint) => {
    await expect(select(name)).rejects.toMatchObject({
      code: "usage.no-such-task",
      hint: expect.stringContaining(hint),
    });
  });
});

it("the one running task is the one that stays; several are listed, and none is an error", async () => {
  const only = async (name) => onlyRunning(name, await select(name)).id;
  expect([await only("web.1"), await only("shop_db"), await only("dddd1")]).toEqual(["aaaa2", "dddd2", "dddd1"]);
  await expect(only("web.ip-2")).rejects.toThrow("2 running tasks:\n  web.2 on ip-2 (bbbb2)\n  web.10 on ip-2 (bbbb1)");
  await expect(only("shop_api")).rejects.toMatchObject({ code: "task.not-running" });
});

it("a slot's last failure is current while nothing runs there, and for a minute", async () => {
  const all = await select("web.1", "shop_api");
  expect(ids(currentTasks(all, 59_000))).toBe("eeee2 eeee3 aaaa1 aaaa2");
  expect(ids(currentTasks(all, 61_000))).toBe("eeee2 eeee3 aaaa2");
});
