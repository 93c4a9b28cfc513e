import { expect, it } from "vitest";
import { documented } from "../support/clouds/digitalocean/gate.ts";
import { openFleetRig } from "../support/fleet/rig.ts";

const bootMs = 60_000;
const timings = { activeMs: bootMs };

it("forms a swarm of 4,700 in at most 1.1 times what the rate limit and one boot allow", {
  timeout: 900_000,
}, async () => {
  const machines = 4700;
  await using rig = await openFleetRig(machines, { timings });
  const run = await rig.belt("up", "--yes");
  expect(run.code, run.stderr.slice(-2000)).toBe(0);
  expect(rig.fleet.nodes.filter(({ status }) => status === "ready")).toHaveLength(machines);
  // Ten droplets to a request, and one list of them in pages of 200.
  const calls = machines / 10 + Math.ceil(machines / 200);
  const leastMs = (calls / documented.minute.limit) * documented.minute.windowMs + bootMs;
  // Before that, the virtual clock runs on while modules are loaded.
  const beganMs = rig.cloud.ledger.calls("POST /v2/droplets")[0].call.atMs;
  expect((rig.network.clock.elapsed() - beganMs) / leastMs).toBeLessThanOrEqual(1.1);
});

it("ends right in one command while creates fail, pages shift and the leader changes", {
  timeout: 900_000,
}, async () => {
  const machines = 1000;
  await using rig = await openFleetRig(machines, { timings: { ...timings, listedMs: 4000 } });
  const { cloud, fleet } = rig;
  const failed = new Set<string>();
  cloud.decideFate((name) => (name.endsWith("50") && !failed.has(name) && failed.add(name) ? "fails" : "well"));
  cloud.faults.add({ on: "GET /v2/droplets", times: Number.POSITIVE_INFINITY, effect: { kind: "delay", ms: 1500 } });
  cloud.faults.add({ on: "POST /v2/droplets", times: Number.POSITIVE_INFINITY, effect: { kind: "delay", ms: 3000 } });
  let joins = 0;
  fleet.onCall = (_, { path }) => {
    if (path.endsWith("/swarm/join") && ++joins === machines / 2) fleet.elect();
  };
  const run = await rig.belt("up", "--yes");
  expect(run.code, run.stderr.slice(-2000)).toBe(0);
  expect(failed.size).toBe(machines / 100);
  expect(cloud.account.counters.droplet).toBe(machines + failed.size);
  expect(new Set(cloud.left().droplets).size).toBe(machines);
  expect(fleet.nodes.map(({ status }) => status)).toEqual(Array(machines).fill("ready"));
  expect(run.stderr.split("\n").length).toBeLessThan(100);
});
