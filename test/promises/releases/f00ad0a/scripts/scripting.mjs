import assert from "node:assert/strict";
import { openCluster } from "beltkit";

const signal = AbortSignal.timeout(600_000);
const events = [];
await using cluster = await openCluster({ file: "cluster.yml", onEvent: (event) => events.push(event) });
assert.deepEqual((await cluster.up({}, signal)).failures, []);
await cluster.scale(await cluster.planScale([{ group: "workers", to: { count: 0 } }], signal), {}, signal);

const ofWorker = (kind) => events.filter(({ event, machine }) => event === kind && machine === "node1");
assert.deepEqual(
  ofWorker("machine-state").map(({ state }) => state),
  ["creating", "booting", "reachable", "engine", "joined", "ready", "draining", "left", "removed"],
);
assert.partialDeepStrictEqual(ofWorker("phase-finished").map(({ phase }) => phase), ["create", "join", "leave", "remove"]);
assert.equal(ofWorker("machine-ready").length, 1);
assert.equal(ofWorker("machine-removed").length, 1);
assert.ok(events.some(({ phase }) => phase === "verify"));
assert.ok(events.some(({ event }) => event === "file-changed"));
