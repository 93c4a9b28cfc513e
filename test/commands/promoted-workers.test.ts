import { expect, it } from "vitest";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { withHost } from "../support/swarm/state.ts";

const { signal } = new AbortController();

/** A cluster whose file names only mg1 as a manager. */
async function open(promoted, workers = "node[1:3]") {
  const world = await openInWorld(groupsOf("mg1", workers), { hasPower: true });
  await world.up();
  const change = (names, kind) =>
    world.with((one) => one.nodes.change(names, { ...accepting, change: { kind } }, signal));
  await change(promoted, "promote");
  const swarms = () => Object.entries(world.world().swarms);
  const [[swarmId]] = swarms();
  return {
    ...world,
    changeNodes: change,
    observe: () => world.with((one) => one.observe({ swarm: true }, signal)),
    /** The managers with a vote in the first swarm, which must be the only one. */
    votes: () => {
      expect(swarms().map(([id]) => id)).toEqual([swarmId]);
      return swarms()[0][1]
        .nodes.flatMap(({ on, manager }) => (manager ? on : []))
        .toSorted();
    },
  };
}

it.for([
  ["node2", "node[1:3]"],
  ["node9", "node[1:9]"],
])("finds %s of %s once the file's manager has left, and up restores the file's roles", async ([name, workers]) => {
  await using world = await open([name], workers);
  expect((await world.changeNodes(["mg1"], "leave")).kind).toBe("done");
  expect((await world.observe()).by).toBe(name);
  expect((await world.with((one) => one.up(accepting, signal))).failures).toEqual([]);
  expect(world.votes()).toEqual(["mg1"]);
});

it("finds promoted workers while the engine of the file's manager is down", async () => {
  await using world = await open(["node1", "node2"]);
  world.change((now) => withHost(now, "mg1", { isEngineOff: true }));
  await world.wait(60_000);
  expect((await world.observe()).by).toMatch(/^node[12]$/);
});

it("does not take a worker that manages another swarm for one of its own", async () => {
  await using world = await open(["node1"]);
  await world.changeNodes(["mg1"], "leave");
  expect((await world.observe()).by).toBe("node1");
  world.change(({ swarms, machines }) => ({
    swarms: { other: Object.values(swarms)[0] },
    machines: Object.fromEntries(
      Object.entries(machines).map(([name, one]) => [name, one.swarmId ? { ...one, swarmId: "other" } : one]),
    ),
  }));
  const { by, trouble } = await world.observe();
  expect([by, trouble?.kind]).toEqual([undefined, "absent"]);
});
