import { expect, test } from "vitest";
import { type InWorld, openInWorld } from "../../support/in-world.ts";

const signal = new AbortController().signal;

const hosts = (names: string): string => `groups:\n  hosts: { role: bare, machines: "${names}" }\n`;

const imagesIn = (all: InWorld): readonly string[] =>
  Object.values(all.world().machines).map(({ machine }) => `${machine.name} ${machine.image}`);

const plan = (all: InWorld) => all.with((cluster) => cluster.plan({}, signal));

test("later machines get the image that the cluster was made with, until its file names another", async () => {
  const version = { image: "release-1" };
  await using all = await openInWorld(hosts("node1"), version);
  await all.up();
  version.image = "release-2"; // a newer beltkit
  expect((await plan(all)).changes).toEqual([]);
  await all.describe(hosts("node[1:2]"));
  const { changes, findings } = await plan(all);
  expect(changes[0]?.reason).toContain("with release-1");
  expect(findings).toContainEqual({
    kind: "advice",
    code: "provider.advice",
    severity: "advice",
    subject: "world",
    name: "world",
    what: "new machines get the image release-1, which the cluster was created with; the current default is release-2",
    fix: "to switch, set image: release-2 for a group, or in the world block for all machines",
  });
  await all.up();
  expect(imagesIn(all)).toEqual(["node1 release-1", "node2 release-1"]);

  await all.describe(`${hosts("node[1:3]")}world: { image: release-2 }\n`);
  await all.up(true);
  expect(imagesIn(all).toSorted()).toEqual(["node1 release-2", "node2 release-2", "node3 release-2"]);
  version.image = "release-3";
  await all.describe(hosts("node[1:3]"));
  expect((await plan(all)).changes).toEqual([]);
  const records = await all.with(async ({ state }) => state.journal());
  expect(records.flatMap((one) => (one.kind === "image" ? [[one.image, one.id]] : []))).toEqual([
    ["release-1", undefined],
    ["release-1", "build-of-release-1"],
    ["release-2", undefined],
    ["release-2", "build-of-release-2"],
  ]);
});
