import { expect, it } from "vitest";
import { proxyFile, serviceDropInFile } from "../../../src/core/hosts/steps/paths.ts";
import { groupsOf, openInWorld } from "../../support/in-world.ts";
import { memoryStore } from "../../support/memory-store.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg1", "node[1:2]");
const behind = (password: string) => `, proxy: { http: "http://me:${password}@proxy.example:3128" }`;

it("a proxy in the file restarts each engine once, also for another password, and nobody is told the password", async () => {
  const store = memoryStore();
  await using world = await openInWorld(groups, {}, store);
  await world.up();
  const planned = () => world.with(async (cluster) => (await cluster.plan({}, signal)).changes);
  const restarted = async () => {
    world.news();
    expect((await world.up()).kind).toBe("done");
    return world.news().filter((entry) => entry.startsWith("restart "));
  };
  const all = ["restart mg1", "restart node1", "restart node2"];

  for (const password of ["hunter2", "hunter3"]) {
    await world.describe(groups, behind(password));
    const plan = await planned();
    expect(plan.map(({ action, machine, reason }) => `${action} ${machine}: ${reason}`)).toEqual(
      ["mg1", "node1", "node2"].map((name) => `restart-engine ${name}: its proxy changes`),
    );
    expect((await restarted()).toSorted()).toEqual(all);
    expect(await planned()).toEqual([]);
    expect((await world.up()).kind).toBe("unchanged");
    const { machines, ...rest } = world.world();
    const told = Object.values(machines).map(({ files: _, ...machine }) => machine);
    expect(JSON.stringify([plan, world.events, rest, told])).not.toContain("hunter");
  }

  await world.describe(groups);
  expect((await restarted()).toSorted()).toEqual(all);
  const files = Object.values(world.world().machines).flatMap((machine) => Object.keys(machine.files ?? {}));
  expect(files.filter((file) => file === proxyFile || file === serviceDropInFile)).toEqual([]);
  expect(await planned()).toEqual([]);
});
