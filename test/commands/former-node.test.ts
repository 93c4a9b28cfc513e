import { expect, it } from "vitest";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg[1:3]", "node[1:2]");
const names = ["mg1", "mg2", "mg3", "node1", "node2"];

/** A cluster in which each node has its own name as a label that was set by hand. */
async function labelled(): Promise<InWorld> {
  const world = await openInWorld(groups, { hasPower: true });
  await world.up();
  world.change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map((node) => ({ ...node, labels: { ...node.labels, was: node.on } }));
        return [id, { ...swarm, nodes }];
      }),
    ),
  }));
  return world;
}

const labels = (world: InWorld) =>
  Object.values(world.world().swarms)
    .flatMap(({ nodes }) => nodes.map(({ on, labels }) => `${on} ${labels["was"]}`))
    .toSorted();
const asBefore = names.map((name) => `${name} ${name}`);

async function lose(world: InWorld, ...lost: readonly string[]): Promise<void> {
  world.change(({ machines }) => ({
    machines: Object.fromEntries(Object.entries(machines).filter(([name]) => !lost.includes(name))),
  }));
  await world.wait(60_000);
}

it("gives machines that replace others their labels", async () => {
  await using world = await labelled();
  await world.describe(groups.replaceAll(" }", ", size: 2gb }"));
  expect((await world.up(true)).kind).toBe("done");
  expect(labels(world)).toEqual(asBefore);
});

it("gives them to the machines that recover and up create for lost ones", async () => {
  await using world = await labelled();
  await lose(world, "mg1", "mg2", "node1");
  const options = { givenUp: [], verifyMs: 60_000, steadyMs: 0 };
  expect((await world.with((cluster) => cluster.recover(options, signal))).kind).toBe("done");
  expect((await world.up()).kind).toBe("done");
  expect(labels(world)).toEqual(asBefore);
});
