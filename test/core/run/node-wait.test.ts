import { expect, it } from "vitest";
import { canLead } from "../../../src/core/run/node-wait.ts";
import { engineThat } from "../../support/step-context.ts";
import { aManagerNode } from "../../support/world.ts";

it.each([
  ["active", true],
  ["pending", false],
] as const)("an engine that lists itself as a manager and is %s leads: %s", async (state, leads) => {
  const swarm = { state, nodeId: "n-mg1", nodeAddress: "", isManager: true, error: "", swarmId: "s1", managers: [] };
  const engine = engineThat({
    info: () => ({ id: "e", hostname: "mg1", version: "26.1.5", swarm, containersRunning: 0 }),
  });
  const listing = { ...engine, nodes: { ...engine.nodes, list: async () => [aManagerNode("mg1")] } };
  expect(await canLead(listing, AbortSignal.timeout(60_000))).toBe(leads);
});
