import { describe, expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { hostnameOf } from "../support/unlike.ts";

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node1");

const changes = {
  "new settings": (world: InWorld) => world.describe(groups, ", daemon: { debug: true }").then(() => world.up()),
  "an upgrade": (world: InWorld) =>
    world.with((cluster) => cluster.machines.upgrade(["node1"], { ...accepting, what: "engine" }, signal)),
  "a reboot": (world: InWorld) => world.with((cluster) => cluster.machines.restart(["node1"], accepting, signal)),
};

function listAsDown(world: InWorld, names = ["node1"]): void {
  const { machines, swarms } = world.world();
  const { swarmId } = machines.mg1;
  const missed = names.map((name) => machines[name].local.nodeId);
  world.change(() => ({ swarms: { [swarmId]: { ...swarms[swarmId], missed } } }));
}

/** Has the managers miss the next return of a machine, and lose these others then. */
function missReturn(world: InWorld, name = "node1", others = []): void {
  const from = world.world().ledger.length;
  let isOver = false;
  world.watch(() => {
    const { ledger } = world.world();
    if (isOver || !ledger.slice(from).some((entry) => new RegExp(`^(restart|install|upgrade) ${name}`).test(entry)))
      return;
    isOver = true;
    listAsDown(world, [name, ...others]);
  });
}

it.each(Object.keys(changes).flatMap((change) => [0, 1].map((misses) => [change, misses])))(
  "after %s, a worker's engine is restarted again as often as the managers miss its return: %i",
  async (change, misses) => {
    await using world = await openInWorld(groups, { hasPower: true });
    await world.up();
    if (misses > 0) missReturn(world);
    expect((await changes[change](world)).failures.map(({ error }) => error.message)).toEqual([]);
    expect(world.events.filter(({ message }) => message?.endsWith("restarting the engine again"))).toHaveLength(misses);
    const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
    expect(nodes.map(({ status }) => status)).toEqual(["ready", "ready"]);
  },
);

describe("a manager whose return is missed", () => {
  async function reboot(managers, others = []) {
    await using world = await openInWorld(groupsOf(managers, "node1"), { hasPower: true });
    await world.up();
    world.change(() => ({
      tasks: [{ on: "mg2", service: "db", constraints: [`node.hostname==${hostnameOf("mg2")}`] }],
    }));
    await world.wait(60_000);
    missReturn(world, "mg2", others);
    const { failures } = await world.with((cluster) => cluster.machines.restart(["mg2"], accepting, signal));
    return {
      errors: failures.map(({ error }) => error.message),
      again: world.events.filter(({ message }) => message?.endsWith("restarting the engine again")).length,
    };
  }

  it("has its engine restarted again, and runs its service", async () => {
    expect(await reboot("mg[1:3]")).toEqual({ errors: [], again: 1 });
  });

  it.each(["mg[1:3]", "mg[1:5]"])("is left alone, and named as down, if another of %s has failed", async (managers) => {
    expect(await reboot(managers, ["mg3"])).toEqual({
      errors: [expect.stringMatching(/^the managers still list mg2 as down, and db runs 0 of 1 tasks/)],
      again: 0,
    });
  });
});

it.each([0, 1])("a restart of a node that was down names it if it stays down: %i", async (down) => {
  await using world = await openInWorld(groups);
  await world.up();
  listAsDown(world);
  if (down > 0)
    world.watch(() => {
      if (Object.values(world.world().swarms).some(({ missed }) => missed.length === 0)) listAsDown(world);
    });
  const { failures } = await world.with((cluster) =>
    cluster.machines.restart(["node1"], { ...accepting, engineOnly: true }, signal),
  );
  expect(failures).toEqual([]);
  const notes = world.events.filter(({ message }) => message?.startsWith("was not ready before the restart"));
  const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  expect(nodes.filter(({ status }) => status === "down")).toHaveLength(down);
  expect(notes.map(({ machine }) => machine)).toEqual(down > 0 ? ["node1"] : []);
});
