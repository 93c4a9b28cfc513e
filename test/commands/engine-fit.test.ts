import { expect, it } from "vitest";
import { daemonJsonFile, fitFile, ownedFile } from "../../src/core/hosts/steps/paths.ts";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

const signal = new AbortController().signal;
const planOf = (all: InWorld) => all.with((cluster) => cluster.plan({}, signal));
const rotates = (all: InWorld, name: string): boolean =>
  atob(all.world().machines[name]?.files?.[daemonJsonFile] ?? "").includes("max-size");

async function describe(all: InWorld, workers: string): Promise<void> {
  await all.describe(groupsOf("mg1", workers));
  await all.write((await all.file()).replace("install: never", "install: auto"));
}

it("a new cluster rotates logs, also on later machines, and names nodes whose MTU is too large for another's link", async () => {
  await using all = await openInWorld("");
  await describe(all, "node1");
  await all.up();
  all.change(() => ({ networks: { node2: { link: "eth0 1400" } } }));
  await describe(all, "node[1:2]");
  await all.up();
  expect(["mg1", "node1", "node2"].map((name) => rotates(all, name))).toEqual([true, true, true]);
  expect(all.news().filter((entry) => entry.startsWith("gateway"))).toEqual(["gateway node2"]);
  const { changes, findings } = await planOf(all);
  expect(changes).toEqual([]);
  expect(findings.filter(({ name }) => name === "mtu")).toMatchObject([
    { what: expect.stringMatching(/^the network of node2 has an MTU of 1400, but .* on mg1.*node1 /) },
  ]);
});

it("an earlier cluster keeps an empty plan with findings, and its new machines keep their logs", async () => {
  await using all = await openInWorld("");
  await describe(all, "node1");
  await all.up();
  for (const name of ["mg1", "node1"])
    changeMachine(all.folder, name, ({ files = {} }) => {
      const ours: readonly string[] = [fitFile, ownedFile, daemonJsonFile];
      return { files: Object.fromEntries(Object.entries(files).filter(([file]) => !ours.includes(file))) };
    });
  await all.up(); // writes the labels as they were then
  all.news();
  all.change(() => ({
    networks: { node1: { link: "eth0 1400", route: "172.18.0.0/16 dev docker_gwbridge", dns: "172.18.0.53" } },
  }));
  const { changes, findings } = await planOf(all);
  expect(changes).toEqual([]);
  expect(findings.map(({ name }) => name)).toEqual(expect.arrayContaining(["node1", "mtu", "docker"]));
  await describe(all, "node[1:2]");
  await all.up();
  expect(all.news().filter((entry) => entry.startsWith("restart"))).toEqual([]);
  expect(rotates(all, "node2")).toBe(false);
});
