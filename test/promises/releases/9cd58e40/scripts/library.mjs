import assert from "node:assert/strict";
import { agreementTo, openCluster } from "beltkit";

const signal = AbortSignal.timeout(600_000);
const succeeds = async (outcome) => assert.deepEqual((await outcome).failures, []);

await using cluster = await openCluster({ file: "cluster.yml" });
await succeeds(cluster.up({}, signal));
await succeeds(cluster.machines.power(["node2"], { action: "stop" }, signal));
const plan = await cluster.plan({ only: [{ action: "start", machine: "node2" }] }, signal);
assert.equal(plan.blockers, undefined);
await succeeds(cluster.up({ agreed: agreementTo(plan) }, signal));
await succeeds(cluster.scale(await cluster.planScale([{ group: "workers", to: { count: 1 } }], signal), {}, signal));
