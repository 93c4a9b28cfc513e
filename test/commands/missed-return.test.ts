import { expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node1");

const changes = {
  "new settings": (world: InWorld) => world.describe(groups, ", daemon: { debug: true }").then(() => world.up()),
  "an upgrade": (world: InWorld) =>
    world.with((cluster) => cluster.machines.upgrade(["node1"], { ...accepting, what: "engine" }, signal)),
  "a reboot": (world: InWorld) => world.with((cluster) => cluster.machines.restart(["node1"], accepting, signal)),
};

function listAsDown(world: InWorld): void {
  const { machines, swarms } = world.world();
  const { swarmId, local } = machines.node1;
  world.change(() => ({ swarms: { [swarmId]: { ...swarms[swarmId], missed: [local.nodeId] } } }));
}

/** Has the managers miss the next return of node1. */
function missReturn(world: InWorld): void {
  const from = world.world().ledger.length;
  let isOver = false;
  world.watch(() => {
    const { ledger } = world.world();
    if (isOver || !ledger.slice(from).some((entry) => /^(restart|install|upgrade) node1/.test(entry))) return;
    isOver = true;
    listAsDown(world);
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
