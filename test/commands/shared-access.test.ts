import { rm, writeFile } from "node:fs/promises";
import { describe, expect, it } from "vitest";
import { all, cara, dan, openTeam } from "../support/team.ts";

describe("ended access", () => {
  it.each([
    ["a swarm", undefined],
    ["no swarm", 'groups:\n  boxes: { role: bare, machines: "mg1,node1" }\n'],
  ])("stays ended from an older folder of a cluster with %s, until it is given again", async (_, groups) => {
    await using team = await openTeam([], groups);
    await team.give("a");
    await team.copy("b");
    await team.belt("a", "access rm cara");
    expect(await team.belt("b", "access ls")).toContain("No operator");
    expect(await team.belt("b", "up --yes")).toContain("Nothing changed");
    expect(team.accepting()).toEqual([]);
    await team.give("b");
    expect(await team.belt("a", "up --yes")).toContain("Nothing changed");
    expect(team.accepting()).toEqual(all);
  });
});

describe("folders of the releases", () => {
  it.each([
    [all, [...all, "node2"]],
    [["node1"], ["node1"]],
    [[], []],
  ])("spread an operator on %j to %j", async (before, after) => {
    await using team = await openTeam();
    team.older.add(before);
    await team.older.record("a", false);
    expect((await team.belt("a", "plan")).includes("belt access rm cara")).toBe(before.length === 1);
    await team.belt("a", "scale workers=2 --yes");
    expect(team.accepting()).toEqual(after);
  });

  it.each(["aba", "bab"])("that disagree end the access, in the order %s", async (order) => {
    await using team = await openTeam();
    await team.copy("b");
    team.older.add(all);
    await team.older.record("a", true);
    await team.older.record("b", false);
    for (const folder of order) await team.belt(folder, "up --yes");
    expect(team.accepting()).toEqual([]);
  });

  it("end an operator whom only the machines know", async () => {
    await using team = await openTeam();
    team.older.add(all);
    await team.belt("a", "access rm cara");
    expect(team.accepting()).toEqual([]);
  });
});

describe("an edit of ssh.authorizedKeys", () => {
  it.each([false, true])(
    "is planned and applied, and an older file undoes nothing; folder of a release: %s",
    async (isOld) => {
      await using team = await openTeam([cara]);
      if (isOld) await rm(team.at("a/.belt/shop/applied-keys.json"));
      await team.copy("b");
      await team.list("a", [dan]);
      const plan = await team.belt("a", "plan");
      for (const verb of ["add", "remove"]) expect(plan).toContain(`${verb} key-`);
      await team.belt("a", "up --yes");
      expect(await team.belt("b", "up --yes")).toMatch(/stays removed.*and stays/);
      await team.belt("b", "scale workers=2 --yes");
      expect([team.accepting(cara), team.accepting(dan)]).toEqual([[], [...all, "node2"]]);
    },
  );

  it("can be taken back", async () => {
    await using team = await openTeam([cara]);
    for (const keys of [[], [cara], []]) {
      await team.list("a", keys);
      await team.belt("a", "up --yes");
      expect(team.accepting()).toEqual(keys.length > 0 ? all : []);
    }
  });

  it("is not made by another key, or none, at a path in the home folder", async () => {
    await using team = await openTeam(["~/cara.pub"]);
    await writeFile(team.at("cara.pub"), dan);
    expect(await team.belt("a", "up --yes")).toContain("Nothing changed");
    await rm(team.at("cara.pub"));
    await team.belt("a", "scale workers=2 --yes");
    expect(team.accepting()).toEqual([...all, "node2"]);
  });
});
