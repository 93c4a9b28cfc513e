import { expect, it } from "vitest";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

/** The managers look for another leader, which takes them a second. */
function elect(world: InWorld): void {
  world.change(({ swarms }) => {
    const now = Object.entries(swarms).map(([id, swarm]) => {
      const nodes = swarm.nodes.map((node) => ({
        ...node,
        manager: node.manager && { ...node.manager, leader: false },
      }));
      return [id, { ...swarm, nodes }] as const;
    });
    return { swarms: Object.fromEntries(now) };
  });
}

it.each([
  ["new", "GET /swarm on mg1", "done"],
  ["new", "POST /swarm/join on mg2", "done"],
  ["new", "POST /swarm/join on mg3", "done"],
  ["existing", "GET /nodes on mg1", "unchanged"],
  ["existing", "GET /swarm on mg1", "unchanged"],
])("up of the %s swarm goes on when its managers elect a leader after %s", async (age, moment, ending) => {
  await using world = await openInWorld(groupsOf("mg[1:3]", "node[1:2]"));
  if (age === "existing") await world.up();
  let isOver = false;
  world.watch((call) => {
    if (isOver || call !== moment) return;
    isOver = true;
    elect(world);
  });
  expect(await world.up()).toMatchObject({ kind: ending, failures: [] });
  expect(isOver).toBe(true);
});
