import { cp, mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { notesOf } from "../../src/core/observe/swarm-notes.ts";
import { bundleFor } from "../../src/ops/backup/cluster-of-backup.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { aBackup } from "../support/sealed-backup.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";
import { volumePath } from "../support/world/storage.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

cheapPassphrases();

const usual = groupsOf("mg1", "node1");
const withBox = `${usual}  boxes: { role: none, machines: box1 }\n`;
const withTraffic = `${usual}balancer: { groups: [workers], ports: [80] }
dns: { provider: world, zone: shop.test, records: { www: workers } }\n`;
const restore = "restore ../backups --yes";

/** A cluster that was brought up from the folder `a`, of which `b` is a copy. */
async function open(groups = usual) {
  const root = await temporaryFolder();
  const clock = new JumpingClock(Date.now());
  const at = (...names) => path.join(root.path, ...names);
  const env = { BELT_PASSPHRASE: "correct horse battery" };
  const traits = { hasPower: true, balances: true };
  const run = (folder, line, more = {}) =>
    runInProcess(root.path, line.split(" "), { clock, env, cwd: at(folder), traits, ...more });
  const belt = async (folder, line, expected = 0, more = {}) => {
    const { code, output } = await run(folder, line, more);
    expect(code, `${line}\n${output}`).toBe(expected);
    return output.replace(/\s+/g, " ");
  };
  const write = async (folder, text, engine = "") => {
    await mkdir(at(folder, ".belt"), { recursive: true });
    const head = `version: 1\nname: shop\nprovider: world\nengine: { install: never, api: "off"${engine} }\n`;
    await writeFile(at(folder, "cluster.yml"), head + text);
  };
  const copy = (to) => cp(at("a"), at(to), { recursive: true });
  changeWorld(root.path, () => ({ hasSwarmLabels: true }));
  await write("a", groups);
  await belt("a", "up --yes");
  await copy("b");
  const set = (name, change) => changeMachine(root.path, name, change);
  return {
    ...root,
    run,
    belt,
    write,
    copy,
    set,
    world: () => readWorld(root.path),
    change: (change) => changeWorld(root.path, change),
    wait: (ms) => clock.sleep(ms, new AbortController().signal),
    cutPower: (name) => set(name, ({ machine }) => ({ machine: { ...machine, state: { kind: "stopped" } } })),
    fill: (name) =>
      set(name, () => ({
        volumes: [{ Name: "pgdata", Driver: "local", Mountpoint: volumePath("pgdata") }],
        paths: { [volumePath("pgdata")]: { kiB: 100 } },
      })),
  };
}

describe("the data that a colleague has put on a machine", () => {
  async function unreached() {
    const team = await open();
    await team.belt("a", "create 1gb box1 --bare --no-wait --yes");
    await team.copy("c");
    await team.belt("c", "up --yes");
    team.fill("box1");
    return team;
  }

  it("is guarded from the folder that created the machine and never reached it", async () => {
    await using team = await unreached();
    await team.wait(3_600_000);
    team.set("box1", () => ({ isSilent: true }));
    expect(await team.belt("a", "rm box1 --yes", 4)).toContain("unknown whether box1 holds data");
    await team.belt("a", "rm box1 --yes --allow-data-loss");
  });

  it("is guarded at once if the machine takes the login, but cannot be searched", async () => {
    await using team = await unreached();
    let isListed = false;
    const watch = (moment, call) => {
      isListed ||= call === "GET /volumes on box1";
      if (isListed && moment === "before" && call === "exec box1") throw new Error("input/output error");
    };
    expect(await team.belt("a", "rm box1 --yes", 4, { watch })).toContain("unknown whether box1 holds data");
  });

  it("is guarded from the folder that once stopped the machine empty", async () => {
    await using team = await open(withBox);
    await team.belt("a", "stop box1 --yes");
    await team.belt("a", "rm box1 --dry-run");
    await team.belt("b", "start box1");
    team.fill("box1");
    team.cutPower("box1");
    expect(await team.belt("a", "rm box1 --yes", 4)).toContain("unknown whether box1 holds data");
  });

  it("is called uncertain if there is no swarm to confirm the stop", async () => {
    await using team = await open("groups:\n  boxes: { role: none, machines: 'box[1:2]' }\n");
    await team.belt("a", "stop box1 --yes");
    expect(await team.belt("a", "rm box1 --dry-run")).toContain("cannot tell whether somebody has used it");
  });

  it("is listed outside the swarm too, where a plan also shows the engine's restart", async () => {
    await using team = await open();
    await team.write("a", withBox);
    await team.belt("a", "up --yes");
    team.fill("box1");
    await team.write("b", withBox, ", daemon: { debug: true }");
    expect(await team.belt("b", "volume ls")).toContain("pgdata");
    expect((await team.run("b", "plan")).output).toMatch(/restart.*box1|box1.*restart/);
  });
});

describe("a restore from another folder", () => {
  async function withoutManager() {
    const team = await open();
    await team.belt("a", "backup --to ../backups --yes");
    team.cutPower("mg1");
    // The world has no second engine, so the successor must get this address.
    team.set("mg1", ({ machine }) => ({
      machine: { ...machine, privateAddress: "10.9.0.99", publicAddress: undefined },
      local: undefined,
      swarmId: undefined,
    }));
    await team.write("a", groupsOf("mg2", "node1"));
    return team;
  }
  const both = groupsOf("mg[1:2]", "node1");

  it("keeps the manager that it gave up off, until that is replaced", async () => {
    await using team = await withoutManager();
    await team.belt("a", `${restore} --lost mg1`);
    expect(await team.belt("b", "recover --yes", 4)).toContain("mg1 was declared lost in a restore");
    for (const folder of ["a", "b"]) await team.write(folder, both);
    for (const line of ["recover --yes", "up --yes"])
      expect(await team.belt("b", line, 4)).toContain("belt rm mg1 --no-file --allow-data-loss");
    expect(team.world().ledger).not.toContain("start mg1");
    expect(await team.belt("b", "start mg1")).toContain("may now run the old swarm");
    await team.belt("b", "rm mg1 --no-file --allow-data-loss --yes");
    for (const folder of ["a", "b"]) await team.write(folder, groupsOf("mg[1:3]", "node1"));
    await team.belt("b", "up --yes");
    team.cutPower("mg1");
    await team.belt("a", "up --yes");
  });

  it("is suspected when the manager that it gave up starts while its own is off", async () => {
    await using team = await withoutManager();
    await team.belt("a", `${restore} --lost mg1`);
    team.cutPower("mg2");
    const [, advice] = /restored the swarm on mg2, mg1 would .*?find out: belt (.*?),/.exec(
      await team.belt("b", "start mg1"),
    );
    await team.belt("b", advice);
    team.cutPower("mg1");
    expect(await team.belt("b", "recover --yes", 4)).toContain("mg1 was declared lost in a restore");
  });

  it("blocks new managers while it is unfinished, and can be finished from here", async () => {
    await using team = await withoutManager();
    let readsSinceStart = Number.NEGATIVE_INFINITY;
    const watch = (moment, call) => {
      if (call.includes("/swarm/init")) readsSinceStart = 0;
      if (moment === "before" && call.startsWith("GET /swarm on") && ++readsSinceStart > 1) throw new Error("cut");
    };
    expect((await team.run("a", `${restore} --lost mg1`, { watch })).code).not.toBe(0);
    team.change(({ machines: { mg1: _, ...machines } }) => ({ machines }));
    await team.write("b", groupsOf("mg[2:4]", "node1"));
    expect(await team.belt("b", "up --yes", 4)).toContain("a restore of shop is unfinished");
    expect(await team.belt("b", "swarm promote node1 --yes", 4)).toContain("a restore of shop is unfinished");
    await team.belt("b", restore);
    await team.belt("b", "up --yes");
  });
});

describe("a colleague's balancer and DNS records", () => {
  it("stay in an up of an older file, which says so, and go with down", async () => {
    await using team = await open();
    await team.write("a", withTraffic);
    await team.belt("a", "up --yes");
    expect((await team.run("b", "plan")).output).toContain("another folder made the DNS records");
    await team.run("b", "up --yes");
    expect(team.world().records).not.toEqual([]);
    await team.belt("b", "down shop --yes");
    expect([team.world().records, team.world().balancer]).toEqual([[], undefined]);
  });

  it("are forgotten everywhere once they are removed", async () => {
    await using team = await open();
    for (const text of [withTraffic, usual]) {
      await team.write("a", text);
      await team.belt("a", "up --yes --allow-remove");
    }
    expect(await team.belt("b", "plan")).not.toContain("another folder made");
  });

  it("are known to an import while no manager answers", async () => {
    await using team = await open(withTraffic);
    await team.write("a", usual);
    await team.belt("a", "export ../shop.age");
    await team.write("c", usual);
    await team.belt("c", "import ../shop.age");
    team.cutPower("mg1");
    expect((await team.run("c", "down shop")).output).toContain("Take care: no manager answers");
    expect(await team.belt("c", "down shop --yes")).toContain("that this folder knows of");
    expect(team.world().records).toEqual([]);
  });

  it("are unknown to a copy that is restored under another name", () => {
    const places = [{ at: "dns", provider: "world", zone: "shop.test" }];
    expect(bundleFor({ backup: { ...aBackup(), places }, as: "drill" }).places).toBeUndefined();
    const keyring = { swarm: { labels: { "belt.notes": JSON.stringify({ clusterId: "original", places }) } } };
    const seenBy = (clusterId) => notesOf({ keyring, journal: { state: { clusterId } } }).places;
    expect([seenBy("original"), seenBy("copy")]).toEqual([places, []]);
  });
});

it("gives a new node the labels of the one that a colleague has removed", async () => {
  await using team = await open();
  const swarm = () => Object.values(team.world().swarms)[0];
  const nodes = swarm().nodes.map((node) => ({ ...node, labels: { ...node.labels, rack: "r7" } }));
  team.change(({ swarms }) => ({ swarms: { [Object.keys(swarms)[0]]: { ...swarm(), nodes } } }));
  await team.belt("a", "rm node1 --no-file --yes");
  await team.belt("b", "up --yes");
  expect(swarm().nodes.map(({ labels }) => labels.rack)).toEqual(["r7", "r7"]);
});

it("says so if the swarm does not take the record of a changed file", async () => {
  await using team = await open();
  await team.write("a", `${usual}protect: true\n`);
  team.change(() => ({ hasSwarmLabels: false }));
  expect(await team.belt("a", "up --yes")).toContain("could not record this cluster file");
});

it("takes the cluster down from a file with a group that a colleague has removed", async () => {
  await using team = await open(`${usual}  boxes: { role: none, machines: box1, provider: world }\n`);
  await team.write("a", usual);
  await team.belt("a", "up --yes --allow-remove");
  await team.belt("b", "up --yes", 4);
  await team.belt("b", "down shop --yes");
});

it("learns of a swarm that was started after the folder was copied", async () => {
  await using team = await open("groups:\n  managers: { role: none, machines: mg1 }\n");
  await team.write("a", withTraffic);
  await team.belt("a", "up --yes");
  await team.write("b", usual);
  await team.belt("b", "down shop --yes");
  expect(team.world().records).toEqual([]);
});

it("does not undo a colleague's later rollout, nor take its file from the watchers, and says so", async () => {
  const watched = `${usual}watch: {}\n`;
  await using team = await open(watched);
  await team.write("a", watched, ", daemon: { debug: true }");
  await team.belt("a", "up --yes");
  await team.copy("c");
  await team.write("c", watched, ", daemon: { debug: false }");
  await team.wait(60_000);
  await team.belt("c", "up --yes");
  const output = await team.belt("a", "rollout undo --yes");

  expect(output).toContain("can be undone only from that folder");
  expect(output).not.toContain("the watchers are back");
  expect(team.world().ledger).not.toContain("restore node1");
});
