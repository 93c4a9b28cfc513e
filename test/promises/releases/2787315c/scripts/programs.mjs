import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { agreementTo, BeltError, openCluster, openWorkspace } from "beltkit";

const signal = AbortSignal.timeout(600_000);
const actions = (plan) => plan.changes.map(({ action }) => action);
const text = await readFile("cluster.yml", "utf8");

// The library throws BeltError.
await assert.rejects(openCluster({ file: "spark.yml" }), (error) => error instanceof BeltError && error.code === "spec.invalid");

// A start is made alone, and all other changes stay pending.
await writeFile("cluster.yml", text.replace("node1", "node1, labels: { disk: ssd }"));
await using cluster = await openCluster({ file: "cluster.yml" });
const plan = await cluster.plan({ only: [{ action: "start", machine: "node1" }] }, signal);
assert.deepEqual([actions(plan), plan.blockers], [["start"], undefined]);
await cluster.up({ agreed: agreementTo(plan) }, signal);
const pending = actions(await cluster.plan({}, signal));
assert.ok(pending.length > 0 && !pending.includes("start"), String(pending));

// An open cluster keeps the file as it first read it. `blockers` has the errors with which `up` refuses.
await writeFile("cluster.yml", text.replace(/.*workers:.*\n/, ""));
assert.deepEqual(actions(await cluster.plan({}, signal)), pending);
await using reopened = await cluster.reopen();
assert.deepEqual((await reopened.plan({}, signal)).blockers.map(({ code }) => code), ["guard.removal"]);
await assert.rejects(reopened.up({}, signal), { code: "guard.removal" });
await writeFile("cluster.yml", text);

// A workspace has the stack templates.
assert.ok((await openWorkspace().stackTemplates()).some(({ name }) => name === "spark"));
assert.equal(await openWorkspace().stackTemplateText("spark"), await readFile("spark.yml", "utf8"));
