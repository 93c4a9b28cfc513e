import { cp, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

const all = ["mg1", "node1"];
const [cara, dan] = ["cara", "dan"].map((name) => generateKeyPair(name).publicKey.split(" ", 2).join(" "));
const env = { BELT_PASSPHRASE: "correct horse battery" };

/** A cluster that was brought up from the folder `a`. */
async function openTeam(keys = [], groups = groupsOf("mg1", "node1")) {
  const root = await temporaryFolder();
  const clock = new JumpingClock(Date.now());
  const at = (...names) => path.join(root.path, ...names);
  const belt = async (folder, line, code = 0) => {
    const run = await runInProcess(root.path, line.split(" "), {
      clock,
      env,
      cwd: at(folder),
      traits: { hasPower: true },
    });
    expect(run.code, run.output).toBe(code);
    return run.output.replace(/\s+/g, " ");
  };
  const list = async (folder, listed) => {
    await mkdir(at(folder), { recursive: true });
    const head = 'version: 1\nname: shop\nprovider: world\nengine: { install: never, api: "off" }';
    await writeFile(
      at(folder, "cluster.yml"),
      `${head}\nssh: { authorizedKeys: ${JSON.stringify(listed)} }\n${groups}`,
    );
  };
  const edit = (names, change) => {
    for (const name of names) changeMachine(root.path, name, (one) => ({ authorizedKeys: change(one.authorizedKeys) }));
  };
  await writeFile(at("cara.pub"), cara);
  await list("a", keys);
  await belt("a", "up --yes");
  const since = new Date(clock.now()).toISOString();
  const until = new Date(clock.now() + 86_400_000).toISOString();
  return {
    at,
    belt,
    list,
    give: (folder) => belt(folder, "access add cara --public-key ../cara.pub --overwrite"),
    copy: (to) => cp(at("a"), at(to), { recursive: true }),
    accepting: (key = cara) =>
      Object.entries(readWorld(root.path).machines)
        .flatMap(([name, { authorizedKeys }]) => (authorizedKeys.some((line) => line.includes(key)) ? name : []))
        .sort(),
    /** What the releases do on machines and in folders. */
    older: {
      add: (names, key = cara) =>
        edit(names, (lines) => [
          ...lines,
          `expiry-time="${until.replace(/\D/g, "").slice(0, 14)}" ${key} belt-access:cara`,
        ]),
      remove: (names) => edit(names, (lines) => lines.filter((line) => !line.endsWith(":cara"))),
      record: (folder, ended) => {
        const operators = [{ name: "cara", key: cara, since, until, certifiedUntil: until, ended }];
        return writeFile(at(folder, ".belt/shop/operators.json"), JSON.stringify({ version: 1, operators }));
      },
    },
    [Symbol.asyncDispose]: () => root[Symbol.asyncDispose](),
  };
}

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
