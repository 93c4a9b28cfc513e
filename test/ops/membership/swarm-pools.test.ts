import { expect, it } from "vitest";
import { requirePoolsBeside } from "../../../src/ops/membership/swarm-pools.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";
import { aSpec } from "../../support/world.ts";

it("a machine inside the file's address pools is refused before it is changed, unless its swarm exists", () => {
  const { swarm } = aSpec([]);
  const spec = aSpec([], { swarm: { ...swarm, addressPools: [{ base: "10.0.0.0/16", size: 24 }] } });
  const journal = new JournalFold();
  const facts = { networks: ["10.0.0.0/24"], swarmState: false };
  const overlap = "swarm.addressPools: 10.0.0.0/16 overlaps 10.0.0.0/24, a network of node1";
  expect(() => requirePoolsBeside({ spec, journal }, "node1", facts)).toThrow(overlap);
  requirePoolsBeside({ spec, journal }, "node1", { ...facts, networks: ["10.1.0.0/24"] });
  requirePoolsBeside({ spec, journal }, "node1", { ...facts, swarmState: true });
  journal.add({ kind: "swarm", at: "", swarmId: "s1" });
  requirePoolsBeside({ spec, journal }, "node1", facts);
});
