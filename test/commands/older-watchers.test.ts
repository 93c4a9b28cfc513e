import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { addedKeys } from "../../src/core/shared/older-watchers.ts";
import { folderOf } from "../promises/releases.ts";
import { type CloudFixture, openCloudRig } from "../promises/stored/cloud-rig.ts";
import { fixtures } from "../promises/stored/files.ts";
import { today } from "../promises/stored/today.ts";
import { schemaFacts } from "../promises/surface/facts.ts";
import { groupsOf } from "../support/in-world.ts";
import { heartbeatsOf } from "../support/older-watcher.ts";
import { openWatched } from "../support/watched-world.ts";
import { changeWorld } from "../support/world/state.ts";

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node1");
const stallsSeenBy = async (operator) =>
  (await operator.with((one) => one.watch.status(signal))).watchers.flatMap(({ stalled }) => stalled?.what ?? []);

it.each([
  ["0.2.0", "prune: 80%", [expect.stringContaining("cannot read watch.prune")]],
  ["0.2.0", "", []],
  ["0.3.0", "prune: 80%", []],
])("a watcher of %s in another folder is named only if it cannot read watch: { %s }", async (release, keys, named) => {
  await using cluster = await openWatched(groups);
  const { ann, bob } = cluster;
  const withOldFile = await cluster.another("cara");
  await bob.watch({ once: true }).ended;
  cluster.change(heartbeatsOf(release));
  await ann.describe(`watch: { ${keys} }\n${groups}`);
  const { findings } = await ann.with((one) => one.plan({}, signal));
  expect(findings.flatMap(({ name, what }) => (name === "watcher" ? what : []))).toEqual(named);
  expect(await stallsSeenBy(ann)).toEqual([]);
  await ann.up();
  expect([await stallsSeenBy(ann), await stallsSeenBy(withOldFile)]).toEqual([named, named]);
  await bob.watch({ once: true }).ended;
  expect(await stallsSeenBy(ann)).toEqual([]);
});

it("up warns before it migrates the journal of an older watcher, which is not well until it is renewed", async () => {
  let said = "";
  const main: typeof today.main = (words, io) =>
    today.main(words, io).finally(() => {
      said = io.stderr.text;
    });
  const stored = new Map(fixtures<CloudFixture>("swarm")).get("2787315c");
  await using rig = await openCloudRig({ ...today, main }, "hetzner", stored);
  const belt = rig.beltWith("--trust-folder");
  await belt("watch", "--once");
  await belt("watch", "resume");
  await writeFile(path.join(rig.project, ".belt/shop/journal"), stored.files[".belt/shop/journal"].text);
  changeWorld(path.dirname(rig.project), heartbeatsOf("0.2.0"));
  expect(await belt("watch", "status")).not.toContain("problem");
  await belt("up", "--yes");
  const [, fix] = /will heal nothing.*journal.*\nafterwards, renew it: belt (.*)/.exec(said);
  await expect(belt("watch", "status")).rejects.toThrow(/ended with 6.*last heard.*has stopped healing/s);
  expect(await belt("status", "--check").catch(String)).toContain("has stopped healing");
  await belt(fix, "--once");
  expect(await belt("watch", "status")).not.toContain("problem");
});

it("a watcher that cannot open the applied file says so in its next round", async () => {
  await using cluster = await openWatched(groups);
  const { ann, bob } = cluster;
  await using _ = bob.watch();
  await cluster.minutes(0.5);
  ann.deps.env = { ...ann.deps.env, ALERT_URL: "https://localhost:1/hook" };
  await ann.describe(`watch: { notify: { webhook: "\${ALERT_URL}" } }\n${groups}`);
  await ann.up();
  await cluster.minutes(0.3);
  expect(await stallsSeenBy(ann)).toEqual([expect.stringContaining("cannot open the applied cluster file")]);
  await ann.describe(`watch: {}\n${groups}`);
  await ann.up();
  await cluster.minutes(0.3);
  expect(await stallsSeenBy(ann)).toEqual([]);
});

it.each([
  ["2787315c", 0],
  ["9cd58e40", 1],
])("addedKeys has each key of the cluster file that %s lacks", async (release, lists) => {
  const keysOf = (facts: readonly string[]) => new Set(facts.map((fact) => fact.slice(1).replace(/[: ].*/, "")));
  const old = keysOf((await readFile(path.join(folderOf(release), "surface/cluster-file.txt"), "utf8")).split("\n"));
  await using rig = await openCloudRig(today, "hetzner");
  const added = [...keysOf(schemaFacts(JSON.parse(await rig.elsewhere("schema"))))].filter((key) => !old.has(key));
  const topmost = added.filter((key) => !added.some((other) => key.startsWith(`${other}.`)));
  expect(addedKeys.slice(lists).flat()).toEqual(expect.arrayContaining(topmost));
});
