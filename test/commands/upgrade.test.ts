import { describe, expect, it } from "vitest";
import { exitCodeOf } from "../../src/cli/exit-code.ts";
import type { Connect } from "../../src/ssh/connection.ts";
import type { Outcome } from "../../src/state/result.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { hostnameOf } from "../support/unlike.ts";
import { mustHave, worldConnect } from "../support/world/host.ts";
import { engines } from "../support/world/state.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

const signal = new AbortController().signal;
const holdMs = 2_000;

async function upgrade({ with: inCluster }: InWorld, ...names: readonly string[]): Promise<Outcome> {
  return await inCluster((cluster) =>
    cluster.machines.upgrade(names, { ...accepting, what: "engine", holdMs }, signal),
  );
}

const onWorker = (name: string) => ["drain", "install", "bootstrap", "activate"].map((step) => `${step} ${name}`);
const onManager = (name: string) =>
  ["drain", "demote", "install", "bootstrap", "promote", "activate"].map((step) => `${step} ${name}`);

/** A change of leader: for a while, the new one does not know the state of the nodes. */
function loseSight(world: InWorld): void {
  world.change(({ swarms, nowMs }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map((node) => ({ ...node, status: "unknown" as const }));
        return [id, { ...swarm, nodes, ledFrom: nowMs }];
      }),
    ),
  }));
}

describe("upgrading engines", () => {
  it("takes workers, then managers, the leader last, each alone; a second time there is nothing to do", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node[1:2]"));
    await all.up();
    all.news();
    const names = ["mg1", "mg2", "mg3", "node1", "node2"];
    const plan = () => all.with((cluster) => cluster.machines.planUpgrade(names, { what: "engine" }, signal));
    const { upgrades, guard } = await plan();
    expect(upgrades.map(({ name, change }) => [name, change])).toEqual(
      ["node1", "node2", "mg2", "mg3", "mg1"].map((name) => [name, { from: "26.1.5", to: "26.1.9" }]),
    );
    expect(guard).toMatchObject({ verdict: "ask", reasons: { length: 3 } });
    expect(await upgrade(all, ...names)).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual([...["node1", "node2"].flatMap(onWorker), ...["mg2", "mg3", "mg1"].flatMap(onManager)]);
    const said = all.events.flatMap((event) => (event.event === "note" ? [event.message] : []));
    expect(said).toContain("manager failures that the swarm can tolerate: 1 now, 0 with mg1 upgraded");
    expect(await upgrade(all, ...names)).toMatchObject({ kind: "unchanged" });
    const current = Object.fromEntries(names.map((name) => [name, "26.1.9"]));
    expect([all.news(), await plan()]).toMatchObject([[], { upgrades: [], current }]);
  });

  it("leaves an engine with a full disk in service, where a restart only warns", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"), { hasPower: true });
    await all.up();
    all.news();
    changeMachine(all.folder, "node1", () => ({ isDiskFull: true }));
    const { error } = (await upgrade(all, "node1")).failures[0];
    expect([error.code, all.news()]).toEqual(["disk.full", []]);
    await all.with((cluster) => cluster.machines.restart(["node1"], accepting, signal));
    expect(all.events).toContainEqual(expect.objectContaining({ event: "note", message: error.message }));
    expect(all.news().join()).toContain("restart node1");
  });

  it("names the machines whose apt is slow to check for upgrades", async () => {
    const clock = new JumpingClock(Date.now());
    const connect: Connect = async (target, ...rest) => {
      const connection = await worldConnect(all.folder, { now: () => clock.now() })(target, ...rest);
      return {
        ...connection,
        exec: async (argv, options) => {
          if (String(options.stdin).includes("look for newer engines"))
            await clock.sleep(target.name === "node2" ? 20_000 : 10_000, signal);
          return await connection.exec(argv, options);
        },
      };
    };
    await using all: InWorld = await openInWorld(groupsOf("mg1", "node[1:2]"), {}, undefined, { clock, connect });
    await all.up();
    const before = all.events.length;
    await all.with((cluster) => cluster.machines.planUpgrade(["node1", "node2"], { what: "engine" }, signal));
    expect(all.events.slice(before).flatMap((event) => (event.event === "note" ? [event.message] : []))).toEqual([
      "still waiting (8 s of at most 1200 s): node[1:2] did not finish checking for upgrades yet",
      "still waiting (16 s of at most 1200 s): node2 did not finish checking for upgrades yet",
    ]);
  });

  it("takes workers in batches if the file says so, after the first one", async () => {
    await using all = await openInWorld(`${groupsOf("mg1", "node[1:4]")}rollout: { batch: 2, hold: 5s }\n`);
    await all.up();
    all.news();
    const names = ["mg1", "node1", "node2", "node3", "node4"];
    await all.with((cluster) => cluster.machines.upgrade(names, { ...accepting, what: "engine" }, signal));
    const news = all.news();
    const steps = (...on: readonly string[]) => on.flatMap(onWorker).sort();
    expect([news.slice(0, 4), news.slice(4, 12).sort(), news.slice(12, 16), news.slice(16)]).toEqual([
      onWorker("node1"),
      steps("node2", "node3"),
      onWorker("node4"),
      onWorker("mg1"),
    ]);
    expect(news.slice(4, 6)).toEqual(["drain node2", "drain node3"]);
  });

  it("takes no more workers together than services can spare", async () => {
    await using all = await openInWorld(`${groupsOf("mg1", "node[1:3]")}rollout: { batch: 2, hold: 3s }\n`);
    await all.up();
    const task = { constraints: ["node.role==worker"], maxPerNode: 1 };
    const tasks = ["web", "api"].flatMap((service) => ["node1", "node2"].map((on) => ({ ...task, on, service })));
    all.change(() => ({ tasks }));
    const running = new Set<number>();
    all.watch(() => running.add(all.world().tasks.length));
    all.news();
    const names = ["node1", "node2", "node3"];
    expect(await upgrade(all, ...names)).toMatchObject({ kind: "done" });
    const steps = names.flatMap(onWorker);
    expect(all.news().filter((entry) => steps.includes(entry))).toEqual(steps);
    const undo = { ...accepting, what: "undo", holdMs } as const;
    expect(await all.with((cluster) => cluster.machines.upgrade(names, undo, signal))).toMatchObject({ kind: "done" });
    expect([...running]).toEqual([tasks.length]);
  });

  it("takes each group as it says itself, and only as many workers as may be unavailable", async () => {
    const groups = `rollout: { hold: 5s, maxUnavailable: 3 }
groups:
  managers: { role: manager, machines: mg1 }
  web: { role: worker, machines: "web[1:5]", rollout: { batch: 3, canary: 0 } }
  db: { role: worker, machines: "db[1:2]" }
`;
    await using all = await openInWorld(groups);
    await all.up();
    const drain = (on: readonly string[]) =>
      all.with((cluster) => cluster.nodes.change(on, { ...accepting, change: { kind: "drain" } }, signal));
    await drain(["web4"]);
    all.news();
    const run = (some: readonly string[]) =>
      all.with((cluster) => cluster.machines.upgrade(some, { ...accepting, what: "engine" }, signal));
    await run(["web1", "web2", "web3", "db1", "db2"]);
    const news = all.news();
    expect(news.slice(0, 8)).toEqual(["db1", "db2"].flatMap(onWorker));
    expect(news.slice(8, 10)).toEqual(["drain web1", "drain web2"]);
    expect(news.slice(8, 16).sort()).toEqual(["web1", "web2"].flatMap(onWorker).sort());
    expect(news.slice(16)).toEqual(onWorker("web3"));
    await drain(["web2", "web3"]);
    await expect(run(["web5"])).rejects.toMatchObject({
      code: "guard.unhealthy",
      message:
        "web5 cannot be changed yet: web[2:4] in the group web are already unavailable, and rollout.maxUnavailable is 3",
    });
  });

  it("does not take nodes for unavailable whose state a new leader does not know yet", async () => {
    await using all = await openInWorld(`rollout: { maxUnavailable: 1 }\n${groupsOf("mg1", "node[1:3]")}`);
    await all.up();
    all.news();
    loseSight(all);
    expect(await upgrade(all, "node1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(onWorker("node1"));
  });

  it("restores a manager after a failure, also if a new leader does not know its state yet", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node1"));
    await all.up();
    all.change(({ machines }) => ({
      machines: { ...machines, mg2: { ...mustHave(machines, "mg2"), isAptBroken: true } },
    }));
    all.news();
    let isOver = false;
    all.watch((call) => {
      if (isOver || call !== "connect mg2" || !all.world().ledger.includes("demote mg2")) return;
      isOver = true;
      loseSight(all);
    });
    expect(await upgrade(all, "mg2")).toMatchObject({ kind: "failed" });
    expect(isOver).toBe(true);
    expect(all.news()).toEqual(["drain mg2", "demote mg2", "promote mg2", "activate mg2"]);
  });

  it("goes on with other workers after a failure if the file says so, but with no manager", async () => {
    await using all = await openInWorld(`rollout: { pauseOnFailure: false }\n${groupsOf("mg1", "node[1:2]")}`);
    await all.up();
    all.change(({ machines }) => ({
      machines: { ...machines, node1: { ...mustHave(machines, "node1"), isAptBroken: true } },
    }));
    all.news();
    expect(await upgrade(all, "mg1", "node1", "node2")).toMatchObject({
      kind: "partial",
      next: "belt upgrade engine mg1,node1 --hold 2s",
    });
    expect(all.news()).toEqual(["drain node1", "activate node1", ...onWorker("node2")]);
  });

  it("changes nothing while the window of the file is closed, and stops once it closes", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    all.news();
    const clockAt = (ms: number) => new Date(ms).toISOString().slice(11, 16);
    const now = Date.now();
    const describe = (from: number, to: number) =>
      all.describe(
        `rollout: { window: "${clockAt(now + from)}-${clockAt(now + to)}" }\n${groupsOf("mg1", "node[1:2]")}`,
      );
    const hour = 3_600_000;
    await describe(6 * hour, 7 * hour);
    const refused = await upgrade(all, "node1").catch((error: unknown) => error);
    expect(refused).toMatchObject({
      code: "guard.window",
      hint: expect.stringMatching(/^The window opens at .* UTC\. .*--now/),
    });
    expect(exitCodeOf(refused)).toBe(4);
    expect(all.news()).toEqual([]);
    await describe(-hour, hour / 30);
    all.change(() => ({ tasks: [{ on: "mg1", service: "web" }] })); // so that there is something to watch
    const slowly = all.with((cluster) =>
      cluster.machines.upgrade(["node1", "node2"], { ...accepting, what: "engine", holdMs: hour / 20 }, signal),
    );
    await expect(slowly).rejects.toMatchObject({
      code: "partial",
      hint: expect.stringMatching(/^The window opens at .*belt rollout resume --wait-for-window --yes$/),
      message: expect.stringMatching(
        /^the rollout was paused after node1, as requested by the cluster file \(window .* UTC\); still to do: node2$/,
      ),
    });
    expect(all.news()).toEqual(onWorker("node1"));
    const anyway = { ...accepting, what: "engine", holdMs, outsideWindow: true } as const;
    expect(await all.with((cluster) => cluster.machines.upgrade(["node2"], anyway, signal))).toMatchObject({
      kind: "done",
    });
  });

  it("stops at the first failure, restores that machine, and names the command that continues", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node[1:3]"));
    await all.up();
    all.news();
    const breakApt = (isAptBroken: boolean) =>
      all.change(({ machines }) => ({
        machines: { ...machines, node2: { ...mustHave(machines, "node2"), isAptBroken } },
      }));
    breakApt(true);
    expect(await upgrade(all, "node1", "node2", "node3", "mg1")).toMatchObject({
      kind: "partial",
      failures: [{ machine: "node2", error: { code: "engine.install" } }],
      next: "belt upgrade engine 'mg1,node[2:3]' --hold 2s",
    });
    expect(all.news()).toEqual([...onWorker("node1"), "drain node2", "activate node2"]);
    breakApt(false);
    expect(await upgrade(all, "node2", "node3", "mg1")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual([...onWorker("node2"), ...onWorker("node3"), ...onManager("mg1")]);
  });

  it("upgrades the only manager too if the user agrees, and no manager while another one is silent", async () => {
    await using alone = await openInWorld(groupsOf("mg1", "node1"));
    await alone.up();
    alone.news();
    const careless = alone.with((cluster) => cluster.machines.upgrade(["mg1"], { what: "engine", holdMs }, signal));
    await expect(careless).rejects.toMatchObject({ code: "guard.no-spare" });
    expect(await upgrade(alone, "mg1")).toMatchObject({ kind: "done" });
    expect(alone.news()).toEqual(onWorker("mg1"));

    await using five = await openInWorld(groupsOf("mg[1:5]", "node1"), { hasPower: true });
    await five.up();
    await five.with((cluster) => cluster.machines.power(["mg5"], { ...accepting, action: "stop" }, signal));
    await five.wait(60_000);
    five.news();
    await expect(upgrade(five, "mg2")).rejects.toMatchObject({
      code: "guard.quorum",
      message: expect.stringMatching(/mg2 can only be upgraded while all other managers answer.*not mg5/),
    });
    expect(five.news()).toEqual([]);
  });

  it("lets tasks with local data wait for their node, but does not start them elsewhere without it", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    const db = { on: "node1", service: "db", volumes: ["data"] };
    all.change(() => ({ tasks: [db] }));
    await expect(upgrade(all, "node1")).rejects.toMatchObject({ code: "guard.data" });
    all.change(() => ({ tasks: [{ ...db, constraints: [`node.hostname==${hostnameOf("node1")}`] }] }));
    expect(await upgrade(all, "node1")).toMatchObject({ kind: "done" });
    expect(all.world().machines["node1"]?.engine).toBe(engines[1]);
  });
});

it("an engine that is known to break swarms is refused by up before anything is made", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.describe(groupsOf("mg1", "node1"), ', version: "28.2"');
  await expect(all.up()).rejects.toMatchObject({ code: "guard.bad-engine" });
  expect(all.news()).toEqual([]);
});

describe("upgrading hosts", () => {
  it("reboots those that need it, each in its turn, a manager as a worker; a second time there is nothing to do", async () => {
    await using all = await openInWorld(groupsOf("mg[1:2]", "node[1:2]"));
    await all.up();
    all.news();
    const names = ["mg1", "node1", "node2"];
    all.change(({ machines }) => ({
      machines: { ...machines, node2: { ...mustHave(machines, "node2"), outdated: ["curl"] } },
    }));
    const plan = () => all.with((cluster) => cluster.machines.planUpgrade(names, { what: "hosts" }, signal));
    expect((await plan()).upgrades.map(({ name, change }) => [name, change])).toEqual([
      ["node1", { packages: ["linux-image-amd64"], needsReboot: false }],
      ["node2", { packages: ["curl"], needsReboot: false }],
      ["mg1", { packages: ["linux-image-amd64"], needsReboot: false }],
    ]);
    const upgradeHosts = () =>
      all.with((cluster) => cluster.machines.upgrade(names, { ...accepting, what: "hosts", holdMs }, signal));
    expect(await upgradeHosts()).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual([
      ...["drain", "upgrade", "reboot", "activate"].map((step) => `${step} node1`),
      ...["drain", "upgrade", "activate"].map((step) => `${step} node2`),
      ...["drain", "demote", "upgrade", "reboot", "promote", "activate"].map((step) => `${step} mg1`),
    ]);
    expect([await upgradeHosts(), (await plan()).upgrades, all.news()]).toMatchObject([{ kind: "unchanged" }, [], []]);
  });
});
