import { expect, it } from "vitest";
import type { SwarmSpec } from "../../../src/config/types.ts";
import { findingsOf } from "../../../src/core/plan/findings.ts";
import { plan } from "../../../src/core/plan/plan.ts";
import type { SwarmSettings } from "../../../src/swarm/engine.ts";
import { reportOf } from "../../../src/util/finding.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { aSpec } from "../../support/world.ts";

const manager = new SimulatedEngine("mg1");
manager.enter(new SimulatedSwarm("s1"), "manager");
const { settings: usual } = await manager.swarm.inspect(new AbortController().signal);
const file: SwarmSpec = { advertise: "private", addressPools: [] };

it.each<[string, Partial<SwarmSpec>, Partial<SwarmSettings>, readonly string[]]>([
  [
    "leaves settings of others alone where the file is silent",
    {},
    { dataPathPort: 7789, addressPools: ["10.77.0.0/16"], certExpiryHours: 24, taskHistory: 1, autolock: true },
    [],
  ],
  [
    "has what a running swarm can change",
    { certExpiryHours: 48, taskHistory: 0, snapshotInterval: 10_000, autolock: true },
    {},
    [
      "configure swarm: certificates of nodes are valid for 2160h, should be 48h",
      "configure swarm: 5 tasks are kept for each slot, should be 0",
      "configure swarm: autolock is off, should be on",
    ],
  ],
  [
    "says what only a new swarm can have",
    { dataPathPort: 7789, addressPools: [{ base: "10.20.0.0/16", size: 24 }] },
    {},
    [
      "drifted swarm: overlay traffic uses port 4789, not 7789: the port of an existing swarm cannot be changed; set swarm.dataPathPort to 4789",
      "drifted swarm: the swarm's address pools are 10.0.0.0/8 in subnets of /24, not those of the cluster file: the pools of an existing swarm cannot be changed; set swarm.addressPools to the swarm's actual pools",
    ],
  ],
  [
    "says who signs certificates where the swarm itself does not",
    {},
    { externalCas: ["https://ca.example/sign"] },
    [
      "warning swarm: an external certificate authority (https://ca.example/sign) signs the certificates of its nodes; before nodes join, make sure that the managers reach it",
    ],
  ],
])("the plan %s", (_, wanted, actual, expected) => {
  const spec = aSpec([], { swarm: { ...file, ...wanted } });
  const observed = { machines: [], nodes: [], swarmError: undefined, swarm: { ...usual, ...actual } };
  expect([
    ...plan(spec, observed).map(({ action, machine, reason }) => `${action} ${machine}: ${reason}`),
    ...findingsOf(spec, observed)
      .map(reportOf)
      .map(({ kind, name, what, fix }) => `${kind} ${name}: ${what}; ${fix}`),
  ]).toEqual(expected);
});
