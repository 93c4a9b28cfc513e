import { readdir } from "node:fs/promises";
import { expect, it } from "vitest";
import { testDependencies } from "../support/dependencies.ts";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";

const signal = new AbortController().signal;

it("remembers a cluster in another store: its journal, its lock and its file are in no folder", async () => {
  const store = memoryStore();
  await using all = await openInWorld(groupsOf("mg1", "node1"), {}, store);
  expect(await all.up()).toMatchObject({ kind: "done" });
  const { folder } = await all.with(async (cluster) => cluster);
  const there = await readdir(folder, { recursive: true });
  expect(there).toContain("keys");
  for (const name of ["journal", "lock", "cluster.yml"]) expect(there).not.toContain(name);

  {
    const lock = store.lock(`${folder}/lock`, testDependencies(folder));
    await using _other = await lock.take({ command: "belt scale", after: 0 });
    await expect(all.up()).rejects.toMatchObject({ code: "guard.lock" });
  }
  await all.with(async (cluster) => {
    const file = await cluster.file.edit({ kind: "remove", names: ["node1"] });
    expect(await cluster.machines.remove(["node1"], { ...accepting, file }, signal)).toMatchObject({ kind: "done" });
  });
  expect(await all.file()).not.toContain("node1");
  expect((await all.with((cluster) => cluster.plan({}, signal))).changes).toEqual([]);

  expect(await all.with((cluster) => cluster.down({}, signal))).toMatchObject({ kind: "done" });
  expect(await store.journal(`${folder}/journal`).read()).toEqual([]);
  expect(all.world().machines).toEqual({});
});
