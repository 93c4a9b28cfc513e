import { mkdir, readFile, writeFile } from "node:fs/promises";
import { describe, expect, it } from "vitest";
import { all, cara, dan, openTeam } from "../support/team.ts";
import { changeWorld } from "../support/world/state.ts";

describe("ended access", () => {
  it.each(["start node1", "up --yes"])("leaves a machine that was off with %s from any folder", async (line) => {
    await using team = await openTeam();
    await Promise.all(["b", "c"].map(team.copy));
    await team.give("a");
    expect(await team.belt("b", "access ls")).toMatch(/cara .* mg1,node1/);
    await team.belt("b", "stop node1 --yes");
    await team.belt("b", "access rm cara", 3);
    expect(await team.belt("c", "plan")).toContain("node1 will refuse the key of cara");
    await team.belt("c", line);
    expect(team.accepting()).toEqual([]);
  });

  it("is named when an older belt brings it back, and a saved plan without its removal is refused", async () => {
    await using team = await openTeam();
    await team.give("a");
    await team.belt("a", "access rm cara");
    await team.belt("a", "plan --out plan.json");
    team.older.add(all);
    expect(await team.belt("a", "plan")).toContain("remove the key of cara");
    expect(await team.belt("a", "up --plan plan.json", 4)).toContain("the plan has changed");
    const [, fix] = /although that access has ended.*?belt (access rm \w+)/.exec(
      await team.belt("a", "status --check"),
    );
    await team.belt("a", fix);
    expect(team.accepting()).toEqual([]);
  });

  it("counts if an older belt ended it, even on some machines only", async () => {
    await using team = await openTeam();
    await team.give("a");
    team.older.remove(["mg1"]);
    await team.belt("a", "up --yes");
    expect(team.accepting()).toEqual([]);
  });

  it.each([[all], [["mg1"]]])("does not come back from a backup after the loss of %j", async (lost) => {
    await using team = await openTeam();
    await team.give("a");
    await team.copy("c");
    await team.belt("a", "backup --to ../backups --yes");
    await team.belt("a", "access rm cara");
    changeWorld(team.at(), ({ machines }) => ({
      machines: Object.fromEntries(Object.entries(machines).filter(([name]) => !lost.includes(name))),
    }));
    await mkdir(team.at("b"));
    const said = await team.belt("b", "restore ../backups --yes");
    expect(said.includes("access add cara --days 30")).toBe(lost === all);
    await team.belt("c", "up --yes");
    expect(team.accepting()).toEqual([]);
  });
});

describe("given access", () => {
  it("reaches the machines that another folder makes, and its plan says so", async () => {
    await using team = await openTeam();
    await team.copy("b");
    await team.give("a");
    const file = team.at("b/cluster.yml");
    await writeFile(file, (await readFile(file, "utf8")).replace("node1", "node[1:2]"));
    expect(await team.belt("b", "plan")).toContain("node2 will accept the key of cara");
    await team.belt("b", "up --yes");
    expect(team.accepting()).toEqual([...all, "node2"]);
  });

  it.each(["given", "renewed"])("is named by a restore that leaves it out, if %s after the backup", async (how) => {
    await using team = await openTeam();
    if (how === "renewed") await team.give("a");
    await team.belt("a", "backup --to ../backups --yes");
    await team.give("a");
    changeWorld(team.at(), ({ machines: { node1 } }) => ({ machines: { node1 } }));
    await mkdir(team.at("b"));
    const said = await team.belt("b", "restore ../backups --yes");
    expect(team.accepting()).toEqual(["node1"]);
    const [, fix] = /key of cara \S+ opens node1, .*? Give it again with belt (.*?), or/.exec(said);
    await team.belt("b", `${fix} --public-key ../cara.pub`);
    expect(team.accepting()).toEqual(all);
  });

  it("reaches no machine while the record cannot be read", async () => {
    await using team = await openTeam();
    await team.belt("a", "stop node1 --yes");
    await team.belt("a", "access add cara --public-key ../cara.pub", 3);
    await team.belt("a", "stop mg1,node1 --yes");
    await team.belt("a", "start node1");
    expect(team.accepting()).toEqual(["mg1"]);
    await team.belt("a", "start mg1");
    expect(await team.belt("a", "plan")).toContain("add the key of cara");
    await team.belt("a", "up --yes");
    expect(team.accepting()).toEqual(all);
  });

  it.each([
    [all, [[], all]],
    [["node1"], [all, []]],
  ])("follows another key on %j only if all machines have it", async (names, expected) => {
    await using team = await openTeam();
    await team.give("a");
    team.older.remove(names);
    team.older.add(names, dan);
    await team.belt("a", "up --yes");
    expect([team.accepting(cara), team.accepting(dan)]).toEqual(expected);
    expect(await team.belt("a", "up --yes")).toContain("Nothing changed");
  });
});

describe("an edit of ssh.authorizedKeys", () => {
  it("works from runners that remember nothing", async () => {
    await using team = await openTeam([cara]);
    await team.belt("a", "export ../ci.age --with-ca");
    const runs = [
      [
        [cara, dan],
        [all, all],
      ],
      [[], [[], []]],
      [
        [cara, dan],
        [[], []],
      ],
    ];
    for (const [index, [keys, expected]] of runs.entries()) {
      await team.list(`run${index}`, keys);
      await team.belt(`run${index}`, "import ../ci.age");
      await team.belt(`run${index}`, "up --yes");
      expect([team.accepting(cara), team.accepting(dan)]).toEqual(expected);
    }
  });
});
