import { expect, it } from "vitest";
import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { groupsOf, type InWorld, openInWorld } from "../../support/in-world.ts";

function changeNode({ change }: InWorld, name: string, to: Partial<SwarmNode>): void {
  const changed = (node: SwarmNode): SwarmNode => (node.id === `${name}-id` ? { ...node, ...to } : node);
  change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => [id, { ...swarm, nodes: swarm.nodes.map(changed) }]),
    ),
  }));
}

it("waits for the report of an engine that has just joined: until then, the managers list its node without a name", async () => {
  const groups = groupsOf("mg1", "node1").replace("role: worker", "role: worker, availability: drain");
  await using world = await openInWorld(groups);
  let looks = Number.NaN;
  world.watch((call) => {
    if (call === "POST /swarm/join on node1") {
      changeNode(world, "node1", { hostname: "" });
      looks = 0;
    }
    if (call.startsWith("GET /nodes/")) looks += 1;
    if (looks === 5) changeNode(world, "node1", { hostname: "node1" });
  });
  const { kind, failures } = await world.up();
  expect([kind, failures]).toEqual(["done", []]);
  const [node] = Object.values(world.world().swarms).flatMap(({ nodes }) =>
    nodes.filter(({ role }) => role === "worker"),
  );
  expect(node).toMatchObject({ hostname: "node1", availability: "drain" });
});
