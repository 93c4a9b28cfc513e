import { expect, it } from "vitest";
import { groupsOf, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;

it("a cluster whose file is broken can be looked at, but nothing is planned from what the file said before", async () => {
  await using world = await openInWorld(groupsOf("mg1", "node1"));
  await world.up();
  await world.describe(groupsOf("mg1", "node[1:2]").replace("worker,", "wroker,"));
  const seen = await world.withNamed((cluster) => cluster.observe({ swarm: true }, signal));
  expect(seen.machines.map(({ name }) => name)).toEqual(["mg1", "node1"]);
  await expect(world.withNamed((cluster) => cluster.plan({}, signal))).rejects.toMatchObject({
    code: "spec.invalid",
    message: expect.stringContaining("worker"),
  });
});
