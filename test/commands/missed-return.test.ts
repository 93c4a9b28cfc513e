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

/** Has the managers miss the next return of node1. */
function missReturn(world: InWorld): void {
  const from = world.world().ledger.length;
  let isOver = false;
  world.watch(() => {
    const { ledger, machines, swarms } = world.world();
    if (isOver || !ledger.slice(from).some((entry) => /^(restart|install|upgrade) node1/.test(entry))) return;
    isOver = true;
    const { swarmId, local } = machines.node1;
    world.change(() => ({ swarms: { [swarmId]: { ...swarms[swarmId], missed: [local.nodeId] } } }));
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
