import { cp, readFile, writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { openTeam } from "../support/team.ts";

const groups = "groups:\n  managers: { role: manager, machines: mg1, labels: { tier: one } }\n";

async function openFolders() {
  const team = await openTeam([], groups);
  const file = (folder) => team.at(folder, "cluster.yml");
  await team.copy("b");
  return {
    ...team,
    edit: async (folder, from, to) => writeFile(file(folder), (await readFile(file(folder), "utf8")).replace(from, to)),
    pull: (to, from = "a") => cp(file(from), file(to)),
    /** The folder `b` as an import leaves it, with the file of another one. */
    runner: async (name, from) => {
      await cp(team.at("b"), team.at(name), { recursive: true });
      await cp(file(from), file(name));
      await writeFile(team.at(name, ".belt/shop/applied-keys.json"), '{"entries":{},"isImported":true}');
    },
  };
}

test("an older file undoes a colleague's change only on request, even with an edit of its own", async () => {
  await using team = await openFolders();
  await team.edit("a", "tier: one", "tier: two");
  await team.belt("a", "up --yes");
  await team.edit("b", "tier: one", "tier: one, rack: r1");

  const lacks = "lacks the change of groups.managers.labels.tier that";
  expect(await team.belt("b", "plan")).toContain(lacks);
  const refusal = await team.belt("b", "up --yes", 4);
  expect(refusal).toContain(lacks);
  await team.belt("a", "plan --detailed-exit-code");
  expect(await team.belt("b", "create 1gb extra1 --yes")).toContain(lacks);

  expect(await team.belt("b", `${/their change: belt (up \S+)/.exec(refusal)[1]} --yes`)).toContain(
    "undoes the change",
  );
  expect(await team.belt("a", "up --yes", 4)).toContain("groups.managers.labels.rack");
});

test("a change that a folder has had can be edited further, and taken back", async () => {
  await using team = await openFolders();
  await team.edit("a", "tier: one", "tier: two");
  await team.belt("a", "up --yes");
  await team.pull("b");
  await team.edit("b", "tier: two", "tier: three");
  await team.belt("b", "up --yes");
  await team.pull("a", "b");
  expect(await team.belt("a", "up --yes")).toContain("Nothing changed");
  await team.edit("a", "tier: three", "tier: one");
  expect(await team.belt("a", "up --yes")).not.toContain("undoes");
});

test("an edit without effect does not outdate other copies", async () => {
  await using team = await openFolders();
  await team.edit("a", "groups:", "protect: false\ngroups:");
  await team.edit("a", "machines: mg1", "machines: 'mg[1:1]', availability: active");
  await team.belt("a", "up --yes");
  expect(await team.belt("b", "up --yes")).toContain("Nothing changed");
});

test("a colleague's --set is kept, and the advice takes it over", async () => {
  await using team = await openFolders();
  await team.belt("a", "up --yes --set groups.managers.labels.tier=two");
  const [, advice] = /its values: belt (.*?)\. To undo/.exec(await team.belt("b", "up --yes", 4));
  expect(await team.belt("b", advice)).toContain("Nothing changed");
});

test("a colleague's protect and watch hold against an older file", async () => {
  await using team = await openFolders();
  await team.edit("a", "groups:", "protect: true\nwatch: {}\ngroups:");
  await team.belt("a", "up --yes");
  expect(await team.belt("b", "down shop --yes", 4)).toContain("lacks the change of protect that");
  expect(await team.belt("b", "up --yes", 4)).toContain("watch, protect");
  await team.belt("b", "up --yes --allow-revert");
  expect(await team.belt("a", "plan")).toContain("watchers do not follow it yet");
  await team.belt("b", "down shop --yes");
});

test("a pipeline keeps a change that was never pushed, and reverts one that was", async () => {
  await using team = await openFolders();
  await team.edit("a", "tier: one", "tier: two");
  await team.belt("a", "up --yes");
  await team.runner("unpushed", "b");
  await team.belt("unpushed", "up --yes", 4);
  await team.runner("pushed", "a");
  expect(await team.belt("pushed", "up --yes")).toContain("Nothing changed");
  await team.runner("reverted", "b");
  expect(await team.belt("reverted", "up --yes")).toContain("undoes the change of groups.managers.labels.tier");
});
