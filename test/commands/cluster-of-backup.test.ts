import path from "node:path";
import { expect, it } from "vitest";
import { openNamed } from "../../src/api/open-cluster.ts";
import { clusterOfBackup } from "../../src/ops/backup/cluster-of-backup.ts";
import { testDependencies } from "../support/dependencies.ts";
import { aBackup } from "../support/sealed-backup.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** An empty folder to restore in. */
async function scene() {
  const space = await temporaryFolder();
  const [home, deps] = [{ path: path.join(space.path, ".belt") }, testDependencies(space.path)];
  const find = (as?: string, change = {}) => clusterOfBackup(home, { backup: { ...aBackup(), ...change }, as }, deps);
  const onto = (as: string, clusterFile: string) => clusterOfBackup(home, { backup: aBackup(), as, clusterFile }, deps);
  const open = async (name: string) => {
    await using cluster = await openNamed(home, name, deps);
    return {
      id: cluster.id,
      name: cluster.spec.name,
      provider: cluster.spec.provider,
      made: cluster.state.journal().filter(({ kind }) => kind === "met"),
    };
  };
  return { find, onto, open, [Symbol.asyncDispose]: () => space[Symbol.asyncDispose]() };
}

it("is imported once, with its id", async () => {
  await using lost = await scene();
  expect(await lost.find()).toBe("shop");
  expect(await lost.open("shop")).toMatchObject({ id: "abc123", name: "shop" });
  expect(await lost.find()).toBe("shop");
  await expect(lost.find(undefined, { id: "def456" })).rejects.toMatchObject({ code: "usage.invalid" });
});

it("is another cluster under another name: its own id, no machines, found again by the same command", async () => {
  await using both = await scene();
  await both.find();
  expect(await both.find("drill")).toBe("drill");
  const drill = await both.open("drill");
  expect(drill).toMatchObject({ name: "drill", made: [] });
  expect(drill.id).not.toBe("abc123");
  await both.find("drill");
  expect((await both.open("drill")).id).toBe(drill.id);
  expect((await both.open("shop")).id).toBe("abc123");
  await expect(both.find("shop")).rejects.toMatchObject({ code: "usage.invalid" });
  await expect(both.find("../evil")).rejects.toMatchObject({ code: "usage.invalid" });
});

it("is a copy with another cluster file, which may name another provider", async () => {
  await using both = await scene();
  await both.find();
  expect(await both.onto("moved", "version: 1\nname: moved\nprovider: ssh\n")).toBe("moved");
  const moved = await both.open("moved");
  expect(moved).toMatchObject({ name: "moved", provider: "ssh", made: [] });
  expect(moved.id).not.toBe("abc123");
});
