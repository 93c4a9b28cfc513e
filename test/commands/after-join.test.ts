import { expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;
const spreading = "rebalance: after-join\n";

/** How many tasks each node has. */
const loads = (world: InWorld): Readonly<Record<string, number>> =>
  Object.fromEntries([...Map.groupBy(world.world().tasks, ({ on }) => on)].map(([on, tasks]) => [on, tasks.length]));

/** A cluster with one worker, which has all tasks. */
async function opened(words = ""): Promise<InWorld> {
  const world = await openInWorld(`${words}${groupsOf("mg1", "node1")}`);
  await world.up();
  world.change(() => ({ tasks: Array.from({ length: 4 }, () => ({ on: "node1", service: "web" })) }));
  return world;
}

it("up spreads the tasks once new nodes have joined, if the file says so", async () => {
  await using spread = await opened(spreading);
  await spread.describe(`${spreading}${groupsOf("mg1", "node[1:3]")}`);
  expect((await spread.up()).kind).toBe("done");
  expect(Object.keys(loads(spread)).length).toBeGreaterThan(2);
  expect((await spread.up()).kind).toBe("unchanged");
  await using left = await opened();
  await left.describe(groupsOf("mg1", "node[1:3]"));
  await left.up();
  expect(loads(left)).toEqual({ node1: 4 });
});

it("so does scale", async () => {
  await using world = await opened(spreading);
  const outcome = await world.with(async (cluster) => {
    const plan = await cluster.planScale([{ group: "workers", to: { count: 3 } }], signal);
    return await cluster.scale(plan, accepting, signal);
  });
  expect(outcome.kind).toBe("done");
  expect(Object.keys(loads(world)).length).toBeGreaterThan(2);
});
