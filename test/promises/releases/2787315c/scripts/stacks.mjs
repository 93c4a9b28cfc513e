import assert from "node:assert/strict";
import { BeltError, openCluster } from "beltkit";

const signal = AbortSignal.timeout(180_000);
const events = [];
const failures = [];
await using cluster = await openCluster({ file: "cluster.yml", onEvent: (event) => events.push(event) });
const { stacks } = cluster;
const good = { name: "lib", files: ["good.yml"] };
const listed = async () => (await stacks.list(signal)).find(({ name }) => name === "lib");

assert.partialDeepStrictEqual(await stacks.diff(good, signal), { services: [{ service: "lib_web", action: "create" }] });
await stacks.deploy(good, {}, signal);
await assert.rejects(
  stacks.deploy({ name: "lib", files: ["broken.yml"] }, { onFailure: (failure) => failures.push(failure) }, signal),
  (error) => error instanceof BeltError && error.code === "stack.failed" && !error.message.includes("last words"),
);
assert.partialDeepStrictEqual(failures, [{ task: "lib_web.1", node: "mg1", lastLines: ["last words"] }]);
assert.ok(events.length > 0);
assert.doesNotMatch(JSON.stringify(events), /last words/);
await stacks.rollback("lib", {}, signal);
assert.deepEqual((await stacks.diff(good, signal)).services, []);
assert.deepEqual((await listed()).revisions.map(({ state }) => state), ["good", "failed", "good"]);
await stacks.remove("lib", {}, signal);
assert.equal(await listed(), undefined);
