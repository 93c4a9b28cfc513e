import { mkdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { backupName } from "../../src/ops/backup/store.ts";
import { belt, fakeCluster, libraryOf } from "../cli/fakes.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";
import { hostnameOf } from "../support/unlike.ts";

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node[1:2]");

async function health(world, options = {}) {
  const conditions = await world.with(async (cluster) =>
    cluster.health(await cluster.observe({ swarm: true }, signal), options, signal),
  );
  return conditions.map(({ kind, name, what }) => `${kind} ${name}: ${what}`);
}
const set = (world, name, change) =>
  world.change(({ machines }) => ({ machines: { ...machines, [name]: { ...machines[name], ...change } } }));

it("names a dead node, and the service that is pinned to it with Docker's reason", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  const db = { on: "node1", service: "db", constraints: [`node.hostname==${hostnameOf("node1")}`] };
  world.change(() => ({ tasks: [db, { on: "node1", service: "web" }] }));
  expect(await health(world, { allDisks: true })).toEqual([]);
  set(world, "node1", { isEngineOff: true });
  await world.wait(60_000);
  expect(await health(world)).toEqual([
    "problem nodes: the engine on node1 does not run: docker.service was stopped",
    expect.stringMatching(/^problem services: service db runs 0 of 1 tasks: no suitable node \(scheduling constraints/),
  ]);
});

it("names a missing machine, and a swarm without a manager", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  world.change(({ machines: { node2: _, ...machines } }) => ({ machines }));
  expect(await health(world)).toEqual(["problem nodes: node2 is missing: the provider lists no such machine"]);
  set(world, "mg1", { isEngineOff: true });
  expect((await health(world))[0]).toMatch(/^problem managers: swarm: no manager answers/);
});

it("reads all disks only if it is asked to, and calls those unknown that do not answer", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  set(world, "node1", { isDiskFull: true });
  set(world, "node2", { isSilent: true });
  expect(await health(world)).toEqual([]);
  expect(await health(world, { allDisks: true })).toEqual([
    expect.stringMatching(/^unknown nodes: node2 does not answer; from mg1, .* node2 may just be slow/),
    expect.stringMatching(/^problem disks: \/ on node1 is full/),
  ]);
});

it("misses a backup once the newest is older than the cluster file wants", async () => {
  await using world = await openInWorld(`backup: { to: kept, every: 6h }\n${groups}`);
  await world.up();
  const folder = path.join(world.folder, "kept");
  await mkdir(folder);
  const made = (hoursAgo) =>
    writeFile(path.join(folder, backupName("sweep", world.world().nowMs - hoursAgo * 3.6e6)), "");
  expect(await health(world)).toEqual([expect.stringContaining(`there is no backup of sweep in ${folder}`)]);
  await made(14.5);
  expect(await health(world)).toEqual([expect.stringContaining("is 14 h old")]);
  await made(5);
  expect(await health(world)).toEqual([]);

  await symlink("loop", path.join(world.folder, "loop"));
  await world.describe(`backup: { to: loop, every: 6h }\n${groups}`);
  expect(await health(world)).toEqual([expect.stringMatching(/^unknown backup: cannot tell how old the newest/)]);
});

it("belt status shows a condition and keeps its exit code; with --check, it fails", async () => {
  const condition = { kind: "problem", name: "services", what: "service db runs 0 of 1 tasks", fix: "belt doctor" };
  const library = libraryOf(fakeCluster({ health: async () => [condition] }));
  const stderr = "service db runs 0 of 1 tasks. Next: belt doctor\n";
  expect(await belt(["status"], { library })).toMatchObject({ code: 0, stderr });
  expect(await belt(["status", "--check"], { library })).toMatchObject({ code: 6, stderr });
  expect(JSON.parse((await belt(["status", "--json"], { library })).stdout).conditions).toEqual([condition]);
  expect((await belt(["status", "--check"], { library: libraryOf(fakeCluster()) })).code).toBe(0);
});
