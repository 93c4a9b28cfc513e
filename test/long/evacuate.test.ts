import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { type Ended, endingOf, openRig, type Rig, type Running, whileHeld } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** The replicas of the services that can run twice for a moment, and of those that cannot. */
const movable = { one: 1, six: 6, pinned: 2 };
const others = { port: 4, db: 1 };
const workers = ["node1", "node2", "node3", "node4"];

let rig: Rig;
let machines: readonly Outside[];
beforeAll(async () => {
  const groups = `groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain }
  workers: { role: worker, machines: "node[1:4]" }
`;
  rig = await openRig("ev-acuate", groups);
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:4]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  machines = await Promise.all(workers.map((name) => rig.machine(name)));
  // What runs on node2 stays there when it may run anywhere; a task that has no node yet is made anew.
  const there = "node.hostname==node2";
  await startService("one", "--constraint", there);
  await startService("db", "--constraint", there, "--mount", "type=volume,source=pgdata,target=/data");
  await startService("six", "--replicas", "6", "--update-delay", "10m", "--label", "team=shop");
  await startService("pinned", "--replicas", "2", "--constraint", "node.hostname!=node3");
  await startService("port", "--replicas", "4", "--publish", "mode=host,published=8080,target=80");
  await startService("logs", "--mode", "global", "--constraint", "node.role==worker");
  await untilComplete();
  // On all workers, so that it has data wherever it moves.
  const data = "/var/lib/docker/volumes/pgdata/_data/rows";
  await Promise.all(machines.map((machine) => machine.script(`docker volume create pgdata; echo 1 > ${data}`)));
  for (const name of ["one", "db"]) await docker("service", "update", "--detach", "--constraint-rm", there, name);
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const said = ({ code, stderr }: Ended): string => `${code} ${stderr}`;

/** A manager that runs. */
let manager = "mg1";

/** Runs docker on a manager, without belt. */
async function docker(...words: readonly string[]): Promise<string> {
  return await (await rig.machine(manager)).run("docker", ...words);
}

async function startService(name: string, ...words: readonly string[]): Promise<void> {
  const create = ["service", "create", "--detach", "--no-resolve-image", "--name", name, ...words];
  await docker(...create, "localhost:1/box:1", "/bin/busybox", "sleep", "7777");
}

async function untilComplete(services: Readonly<Record<string, number>> = { ...movable, ...others }): Promise<void> {
  for (const [name, replicas] of Object.entries(services))
    await until(
      async () => (await runningReplicas(machines, name)) === replicas,
      () => `${name} does not run ${replicas} times`,
    );
}

/** The specs of all services, as the engine writes them, but for the label that keeps the previous one. */
async function specs(): Promise<string> {
  const names = Object.keys({ ...movable, ...others });
  const text = await docker("service", "inspect", ...names, "--format", "{{json .Spec}}");
  return text.replaceAll(/"belt\.previous":"[^"]*",?/g, "");
}

async function tasksOn(name: string): Promise<string> {
  return (await docker("node", "ps", name, "--filter", "desired-state=running", "--format", "{{.Name}}")).trim();
}

it("evacuates a node: what can run twice keeps all its replicas, the rest goes as announced", async () => {
  const before = await specs();
  expect(said(await rig.belt("evacuate", "node2"))).toMatch(
    /^4 [\s\S]*volume pgdata \(service db[\s\S]*--allow-data-loss/,
  );
  let told = "";
  const { least, samples } = await leastOfEach(machines, Object.keys(movable), async () => {
    const ended = await rig.belt("evacuate", "node2", "--allow-data-loss");
    expect(ended.code, ended.stderr).toBe(0);
    told = ended.stderr;
  });
  expect(least).toEqual(movable);
  expect(samples).toBeGreaterThan(5);
  const lines = told.split("\n").map((line) => line.trim().split(/ {2,}/).join(" | "));
  expect(lines).toEqual(
    expect.arrayContaining([
      "db | 1 of 1 | stop before they start elsewhere: it keeps data there: volume pgdata",
      "logs | 1 of 4 | stop: it is a global service",
      "one | 1 of 1 | start elsewhere before they stop",
      "port | 1 of 4 | stop before they start elsewhere: port 8080/tcp is taken on the other nodes",
    ]),
  );
  expect(await tasksOn("node2")).toBe("");
  expect(await specs()).toBe(before);
});

it("killed in the middle, the same command ends right, also for two nodes", async () => {
  expect((await rig.belt("swarm", "activate", "node2")).code).toBe(0);
  await untilComplete();
  const before = await specs();
  const evacuate = ["evacuate", "node[1:2]", "--allow-data-loss", "--json"];
  const { least } = await leastOfEach(machines, Object.keys(movable), async () => {
    const running = rig.start(...evacuate);
    await until(
      async () => (await specs()).includes("belt.away"),
      () => "no service is sent away",
    );
    running.kill();
    await running.ended;
    const again = await rig.belt(...evacuate);
    expect(endingOf(again), said(again)).toBe("done");
  });
  expect(least).toEqual(movable);
  expect([await tasksOn("node1"), await tasksOn("node2")]).toEqual(["", ""]);
  expect(await specs()).toBe(before);
});

it("stops no task early on a node that has yet to find a new leader", async () => {
  expect((await rig.belt("swarm", "activate", "node1")).code).toBe(0);
  expect((await rig.belt("rebalance", "--json")).code).toBe(0);
  const leader = await nodeLike(/^(\S+) .*Leader/m);
  manager = leader === "mg1" ? "mg2" : "mg1";
  const node = await rig.machine("node1");
  const managersPort = ["OUTPUT", "--protocol", "tcp", "--dport", "2377", "--jump", "DROP"];
  const { least } = await leastOfEach(machines, Object.keys(movable), async () => {
    await node.run("iptables", "--insert", ...managersPort);
    await docker("node", "demote", leader);
    const running = rig.start("evacuate", "node1", "--allow-data-loss", "--json");
    await running.event(({ event }) => event === "note").catch(() => {});
    await node.run("iptables", "--delete", ...managersPort);
    const ended = await running.ended;
    expect(endingOf(ended), said(ended)).toBe("done");
    await until(
      async () => (await runningReplicas([node], "six")) === 0,
      () => "tasks still run on node1",
    );
    await untilComplete(movable); // what was missing then would be seen
  });
  expect(least).toEqual(movable);
  await docker("node", "promote", leader);
});

it("spreads tasks evenly over nodes that have come back, then has nothing to do", async () => {
  expect((await rig.belt("swarm", "activate", "node[1:2]")).code).toBe(0);
  const before = await specs();
  const { least } = await leastOfEach(machines, Object.keys(movable), async () => {
    const ended = await rig.belt("rebalance", "--json");
    expect(endingOf(ended), said(ended)).toBe("done");
  });
  expect(least).toEqual(movable);
  let counts: readonly number[] = [];
  await until(
    async () => {
      counts = await Promise.all(machines.map((machine) => runningReplicas([machine], "six")));
      return Math.max(...counts) - Math.min(...counts) <= 1; // the last old tasks may still be stopping
    },
    () => `the nodes run ${counts.join(", ")} tasks of one service`,
  );
  expect(await specs()).toBe(before);
  expect(endingOf(await rig.belt("rebalance", "--json"))).toBe("unchanged");
});

/**
 * Runs a command, pulls the plug of a machine while a service is sent away, and switches the machine on again once the command has
 * ended, however it did.
 */
async function cutShort(command: readonly string[], victim: () => Promise<string>): Promise<void> {
  const running = rig.start(...command);
  let name = "";
  await onceAway(running, async () => {
    name = await victim();
    if (name === manager) manager = name === "mg1" ? "mg2" : "mg1";
    await (await rig.machine(name)).kill();
  });
  await running.ended;
  const started = await rig.belt("start", name);
  expect(started.code, said(started)).toBe(0);
}

/** Does something while a command has sent a service away and stands still. */
async function onceAway(running: Running, work: () => Promise<void>): Promise<void> {
  await running.event((event) => event.event === "phase-started" && event.phase === "node");
  const look = async (): Promise<boolean> => {
    const isAway = (await specs()).includes("belt.away");
    if (isAway) await work();
    return isAway;
  };
  await until(
    () => whileHeld(running, look),
    () => "no service is sent away",
  );
}

/** The first node whose line of name, availability and role among the managers matches; empty if there is none. */
async function nodeLike(pattern: RegExp): Promise<string> {
  const nodes = await docker("node", "ls", "--format", "{{.Hostname}} {{.Availability}} {{.ManagerStatus}}");
  return pattern.exec(nodes)?.[1] ?? "";
}

it.each([
  ["the node that is left", /^(\S+) Pause/m],
  ["the leader", /^(\S+) .*Leader/m],
])("after a power cut of %s, one more run ends right", async (_, victim) => {
  const before = await specs();
  const evacuate = ["evacuate", "node2", "--allow-data-loss", "--json"];
  await cutShort(evacuate, () => nodeLike(victim));
  const again = await rig.belt(...evacuate);
  expect(endingOf(again), again.stdout + again.stderr).toMatch(/^(done|unchanged)$/);
  expect([await tasksOn("node2"), await specs()]).toEqual(["", before]);
  expect((await rig.belt("swarm", "activate", "node2")).code).toBe(0);
  await cutShort(["rebalance", "--json"], () => nodeLike(victim));
  const rebalanced = await rig.belt("rebalance", "--json");
  expect(endingOf(rebalanced), rebalanced.stdout + rebalanced.stderr).toMatch(/^(done|unchanged)$/);
  expect([await nodeLike(/^(node\d) (?!Active)/m), await specs()]).toEqual(["", before]);
  await untilComplete();
});

it("goes on through another manager if the one that it asks loses its power", async () => {
  const before = await specs();
  const others = await Promise.all(["mg2", "mg3"].map((name) => rig.machine(name)));
  const asked = await rig.machine("mg1");
  manager = "mg2";
  for (const command of [["evacuate", "node2", "--allow-data-loss"], ["rebalance"]]) {
    for (const other of others) await other.signalSshd("SIGSTOP"); // so that mg1 answers first
    const running = rig.start(...command, "--json");
    await onceAway(running, async () => {
      for (const other of others) await other.signalSshd("SIGCONT");
      await asked.kill();
    });
    const ended = await running.ended;
    expect(endingOf(ended), said(ended)).toBe("done");
    expect(await specs()).toBe(before);
    expect((await rig.belt("start", "mg1")).code).toBe(0);
    expect((await rig.belt("swarm", "activate", "node2")).code).toBe(0);
  }
  await untilComplete();
});

it("goes on if another worker dies on which new tasks were to start", async () => {
  const before = await specs();
  const dying = await rig.machine("node3");
  await dying.run("systemctl", "kill", "--signal=STOP", "docker"); // it gets tasks until the managers notice
  const ended = await rig.belt("evacuate", "node2", "--allow-data-loss", "--json");
  await dying.run("systemctl", "kill", "--signal=CONT", "docker");
  expect(endingOf(ended), said(ended)).toBe("done");
  expect([await tasksOn("node2"), await specs()]).toEqual(["", before]);
  expect((await rig.belt("swarm", "activate", "node2")).code).toBe(0);
  await untilComplete();
});
