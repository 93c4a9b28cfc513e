import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, describe, expect, it, vi } from "vitest";
import { markAlertsRestored } from "../../src/core/shared/record.ts";
import { accepting, groupsOf } from "../support/in-world.ts";
import { outside } from "../support/swarm/state.ts";
import { hostnameOf } from "../support/unlike.ts";
import { openWatched } from "../support/watched-world.ts";
import { convertInRealTime } from "../support/world/convert.ts";

convertInRealTime();
afterEach(() => vi.unstubAllGlobals());

const { signal } = new AbortController();
const manager = "groups:\n  managers: { role: manager, machines: mg1, availability: drain }\n";
const growing = `${manager}  workers: { role: worker, machines: node1, extra: "node[2:4]", labels: { tier: data } }\n`;
const small = groupsOf("mg1", "node[1:3]");
const database = { volume: "pgdata", constraints: ["node.labels.tier==data"] };
const machineNews = (cluster) => cluster.news().filter((entry) => /^(create|remove|start|restart) \S+$/.test(entry));
const told = (cluster, pattern) => cluster.sent.filter(({ text }) => pattern.test(text));

/** The swarm's config with the watchers' record, as the engine's client offers it. */
function recordConfig(cluster) {
  const [{ configs }] = Object.values(cluster.world().swarms);
  const [id, config] = Object.entries(configs).find(([, { spec }]) => spec.Name === "beltkit-watch");
  const relabelled = (Labels) => ({ ...configs, [id]: { ...config, spec: { ...config.spec, Labels } } });
  return {
    list: async () => [{ labels: config.spec.Labels }],
    setLabels: async (_, labels) => cluster.changeSwarm(() => ({ configs: relabelled(labels) })),
  };
}

describe("a database whose node is away", () => {
  const falls = {
    "loses power": (cluster) => cluster.powerOff("node1"),
    "is deleted": (cluster) => cluster.destroy("node1"),
    "is drained": (cluster) =>
      cluster.changeSwarm(({ nodes }) => ({
        nodes: nodes.map((one) => (one.on === "node1" ? { ...one, availability: "drain" } : one)),
      })),
  };

  it.for(Object.keys(falls))("gets no new machine, and is named: it %s", async (fall) => {
    await using cluster = await openWatched(growing);
    cluster.serve("db", 1, database);
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    falls[fall](cluster);
    await cluster.minutes(12);
    expect(machineNews(cluster)).not.toContain("create node2");
    expect(told(cluster, /no machine is added for db: its data is on node1, which is (down|drained)/)).not.toEqual([]);
    expect(cluster.placesOf("db")).toEqual([fall === "loses power" ? "node1" : ""]);
  });

  it("does not start on the machine that another service gets, and is untied once it is back", async () => {
    await using cluster = await openWatched(growing);
    cluster.serve("db", 1, database);
    cluster.serve("web", 1, { cpus: 1 });
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    const places = new Set();
    cluster.faults.onCall = () => places.add(cluster.placesOf("db")[0]);
    cluster.powerOff("node1");
    await cluster.minutes(4);
    expect([cluster.placesOf("web"), cluster.placesOf("db")]).toEqual([["node2"], [""]]);
    await cluster.minutes(6);
    expect(places).not.toContain("node2");
    const { Placement } = cluster.world().services["id-db"].spec.TaskTemplate;
    expect([cluster.placesOf("db"), Placement.Constraints]).toEqual([["node1"], database.constraints]);
  });

  it("stays tied while one of its replicas cannot start, and the watcher leaves the lock to others", async () => {
    await using cluster = await openWatched(growing);
    cluster.serve("db", 2, database);
    cluster.serve("web", 1, { cpus: 1 });
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.changeSwarm(() => ({ behaviors: [{ serviceId: "id-db", slot: 2, error: "no such network" }] }));
    cluster.powerOff("node1");
    await cluster.minutes(20);
    const isTied = () => "belt.home" in cluster.world().services["id-db"].spec.Labels;
    expect([cluster.placesOf("db")[0], isTied()]).toEqual(["node1", true]);
    const releases = () => cluster.ann.reports.filter((text) => text.includes("restore the original placement of db"));
    expect(releases()).toEqual([]);
    cluster.changeSwarm(() => ({ behaviors: [] }));
    await cluster.minutes(3);
    expect(isTied()).toBe(false);
    expect(releases()).toHaveLength(1);
  });

  it("is named if Docker moves it to another node, until it is constrained to stay away", async () => {
    await using cluster = await openWatched(`${manager}  workers: { role: worker, machines: "node[1:2]" }\n`);
    cluster.serve("db", 1, { volume: "pgdata" });
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    const [home] = cluster.placesOf("db");
    expect(cluster.alerts).toEqual([]);
    cluster.powerOff(home);
    await cluster.minutes(12);
    const moved = `db has moved to ${cluster.placesOf("db")[0]} without its data, which is on ${home}`;
    const back = `Once ${home} takes tasks again, to move it back and keep both copies: belt service pin db ${home}`;
    expect(cluster.alerts.filter((one) => one.includes(moved))).toEqual([`begins: ${moved}. ${back}`]);
    cluster.serve("db", 1, { volume: "pgdata", constraints: [`node.hostname!=${hostnameOf(home)}`] });
    await cluster.minutes(3);
    expect(await cluster.bob.with((one) => one.watch.status(signal))).toMatchObject({ alerts: [] });
  });

  it("is not advised onto one node if it has several replicas", async () => {
    await using cluster = await openWatched(`${manager}  workers: { role: worker, machines: "node[1:2]" }\n`);
    cluster.serve("db", 2, { volume: "pgdata" });
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.powerOff("node1");
    await cluster.minutes(12);
    expect(cluster.alerts.filter((one) => one.includes("has moved"))).toEqual([
      "begins: a task of db has moved to node2 without its data, which is on node1",
    ]);
  });

  it("gets its drained successor back, if that is deleted too", async () => {
    await using cluster = await openWatched(growing);
    cluster.serve("db", 1, database);
    await using _ = cluster.ann.watch();
    for (const minutes of [2, 30]) {
      await cluster.minutes(minutes);
      cluster.destroy("node1");
    }
    await cluster.minutes(12);
    expect(machineNews(cluster).filter((one) => one === "create node1")).toHaveLength(2);
    expect(cluster.placesOf("db")).toEqual([""]);
  });

  it("is named by a plan that adds a machine", async () => {
    await using cluster = await openWatched(growing);
    cluster.serve("db", 1, database);
    await cluster.minutes(1);
    cluster.powerOff("node1");
    await cluster.minutes(1);
    await cluster.ann.describe(`watch: {}\n${growing.replace("node1,", '"node[0:1]",')}`);
    const { findings } = await cluster.ann.with((one) => one.plan({}, signal));
    expect(findings.map(({ what }) => what)).toContain(
      "db may start on node0 with empty volumes: its data is on node1, which is down",
    );
  });
});

describe("a setting under which no container runs", () => {
  const head = "watch: { notify: { command: tell } }\n";
  const warnings = async (cluster) =>
    (await cluster.ann.with((one) => one.plan({}, signal))).findings.flatMap(({ name, what }) =>
      name === "watch" ? what : [],
    );
  const undo = (cluster, names) =>
    cluster.ann.with((one) => one.machines.upgrade(names, { ...accepting, what: "undo" }, signal));
  const settingsOf = (cluster, name) => atob(cluster.world().machines[name].files["/etc/docker/daemon.json"] ?? "");

  it("stops at the canary, and is not given to a recreated machine", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.bob.watch();
    await cluster.ann.describe(`${head}${small}`, "daemon: { log-driver: fluentd }");
    expect((await cluster.ann.up()).failures[0].error.message).toContain("no container runs on node1");
    await undo(cluster, ["node1"]);
    await cluster.ann.describe(`${head}${small}`);
    expect(await warnings(cluster)).toEqual([expect.stringMatching(/has not yet completed a full belt up$/)]);
    await cluster.minutes(2);
    cluster.destroy("node3");
    await cluster.minutes(3);
    expect(settingsOf(cluster, "node3")).not.toContain("fluentd");
    expect(told(cluster, /resolved: node3 was recreated, and a test container ran on it/)).toHaveLength(1);
    await cluster.ann.up();
    expect(await warnings(cluster)).toEqual([]);
  });

  it("does not bring back a machine that is removed while the file is withheld", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.bob.watch();
    await cluster.ann.describe(`${head}${groupsOf("mg1", "node[1:2]")}`, "daemon: { log-driver: fluentd }");
    await cluster.ann.up({ allowRemove: true });
    cluster.destroy("node3");
    await cluster.minutes(8);
    expect(machineNews(cluster)).not.toContain("create node3");
  });

  it("that has passed is taken back by an undo", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.bob.watch();
    await cluster.ann.describe(`${head}${small}`, "daemon: { log-level: warn }");
    await cluster.ann.up({ acceptPause: true });
    await cluster.minutes(2);
    cluster.destroy("node3");
    await cluster.minutes(3);
    expect(settingsOf(cluster, "node3")).toContain("warn");
    await undo(cluster, ["node1", "node2", "mg1"]);
    expect(await warnings(cluster)).toEqual([expect.stringMatching(/was rolled back$/)]);
    await cluster.minutes(2);
    cluster.destroy("node2");
    await cluster.minutes(3);
    expect(settingsOf(cluster, "node2")).not.toContain("warn");
  });

  it("is named on a ready node once a task has failed to start there, and a bad service is not", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    cluster.serve("web", 4);
    await cluster.minutes(2);
    const { files } = cluster.world().machines.node1;
    cluster.set("node1", { files: { ...files, "/etc/docker/daemon.json": btoa('{"log-driver":"fluentd"}') } });
    cluster.changeSwarm(({ tasks }) => ({ tasks: tasks.map((task) => ({ ...task, state: "rejected", error: "no" })) }));
    await cluster.minutes(5);
    const unfit = () => cluster.alerts.filter((one) => one.includes("is ready, but"));
    expect(unfit()).toEqual([expect.stringMatching(/^begins: node1 is ready, but no container runs .*logging driver/)]);
    cluster.set("node1", { files });
    await cluster.minutes(2);
    expect(unfit().slice(1)).toEqual([expect.stringMatching(/^ends: node1 /)]);
  });

  it("is no repair, until a container runs", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    const { files } = cluster.world().machines.node1;
    cluster.set("node1", { files: { ...files, "/etc/docker/daemon.json": btoa('{"log-driver":"fluentd"}') } });
    cluster.powerOff("node1");
    await cluster.minutes(20);
    expect(cluster.ann.reports.filter((one) => one.startsWith("repaired"))).toEqual([]);
    expect(cluster.alerts).toEqual([
      "begins: node1 is down; it is being started",
      expect.stringMatching(/^begins: the attempt to start node1 failed: no container runs on node1: .*logging driver/),
    ]);
    cluster.set("node1", { files });
    await cluster.minutes(6);
    expect(cluster.sent.at(-1)).toMatchObject({
      state: "ends",
      outcome: "node1 is back, and a test container ran on it",
    });
  });

  it("is tried again after five minutes, although commands keep taking the lock", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    const { files } = cluster.world().machines.node1;
    cluster.set("node1", { files: { ...files, "/etc/docker/daemon.json": btoa('{"log-driver":"fluentd"}') } });
    cluster.powerOff("node1");
    await cluster.minutes(7);
    expect(cluster.alerts.at(-1)).toContain("failed: no container runs on node1");
    cluster.set("node1", { files });
    const holder = { fence: 99, host: "ci", pid: 1, startTime: "", boot: "", user: "ci", since: "", beatMs: 0 };
    for (const owner of ["a", "b", "c"]) {
      // Each lease expires after a minute.
      const lease = JSON.stringify({ ...holder, owner, command: "belt stack deploy" });
      cluster.changeSwarm(({ labels }) => ({ labels: { ...labels, "belt.lock": lease } }));
      await cluster.minutes(2);
    }
    expect(cluster.ann.reports.filter((one) => one.endsWith("is changing the cluster"))).toHaveLength(3);
    expect(cluster.sent.at(-1)).toMatchObject({ state: "ends", key: "machine node1" });
  });
});

describe("nothing starves", () => {
  it("beside a worker that has left: another is started, and the backup is tried", async () => {
    const groups = `${manager}  a: { role: worker, machines: node1 }\n  b: { role: worker, machines: node2 }\n`;
    await using cluster = await openWatched(`backup: { to: kept, every: 10m }\n${groups}`);
    await using _ = cluster.ann.watch();
    cluster.set("node1", { local: outside, swarmId: undefined });
    cluster.powerOff("node2");
    await cluster.minutes(17);
    expect(machineNews(cluster)).toEqual(["start node2"]);
    expect(told(cluster, /node1/)).toMatchObject([
      { condition: expect.stringMatching(/^node1 has left the swarm; .*belt up/) },
    ]);
    expect(told(cluster, /cannot back up to .*set backup.recipients/)).toHaveLength(1);
  });

  it("with a full disk: each try is counted and told", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    cluster.faults.isDiskFull = true;
    cluster.powerOff("node1");
    await cluster.minutes(45);
    expect(told(cluster, /the attempt to start node1 failed: .*ENOSPC/)).toHaveLength(3);
    expect(cluster.alerts.at(-1)).toMatch(/gave up after 3 repair attempts/);
  });

  it("in a group that is powered off, but for a machine that an operator has stopped", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    await cluster.bob.with((one) => one.machines.power(["node3"], { action: "stop" }, signal));
    for (const name of ["node1", "node2"]) cluster.powerOff(name);
    await cluster.minutes(9);
    expect(machineNews(cluster)).toEqual(["start node1", "start node2"]);
  });

  it("and an engine that was stopped is restarted without its machine", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    cluster.set("node1", { isEngineOff: true });
    await cluster.minutes(7);
    expect(machineNews(cluster)).toEqual([]);
    expect(cluster.sent.at(-1).outcome).toBe("node1 had its engine restarted, and a test container ran on it");
  });
});

describe("alerts", () => {
  const notify = "notify: { command: tell, webhook: 'http://localhost:1/hook', heartbeat: 'http://localhost:1/beat' }";
  const stubWebhook = () => {
    const hook = { status: 200, got: [], beats: 0, calls: 0 };
    vi.stubGlobal("fetch", async (url, { body }) => {
      hook[url.endsWith("beat") ? "beats" : "calls"] += 1;
      const status = url.endsWith("beat") ? 200 : hook.status;
      if (body && status === 200) hook.got.push(JSON.parse(body));
      return new Response("", { status });
    });
    return hook;
  };

  it.for(["webhook", "command"])(
    "arrive once on each channel, also if the %s fails and the watcher restarts",
    async (broken) => {
      const hook = stubWebhook();
      await using cluster = await openWatched(small, "off", notify);
      const breakIt = (is) => {
        hook.status = is && broken === "webhook" ? 500 : 200;
        cluster.faults.isCommandBroken = is && broken === "command";
      };
      const [late, working] = broken === "webhook" ? [hook.got, cluster.sent] : [cluster.sent, hook.got];
      await using first = cluster.ann.watch();
      await cluster.minutes(2);
      breakIt(true);
      cluster.destroy("node1");
      await cluster.minutes(10);
      expect([late, working.map(({ state }) => state)]).toEqual([[], ["begins", "ends"]]);
      expect(hook.calls).toBeLessThan(10);
      expect(hook.beats).toBeOneOf([12, 13]);
      expect(await cluster.bob.with((one) => one.watch.status(signal))).toMatchObject({ undelivered: 2 });
      await first.end();
      breakIt(false);
      await using _ = cluster.ann.watch();
      await cluster.minutes(3);
      expect(late).toEqual(working);
    },
  );

  it.for([
    [0, 1, ["begins", "ends"]],
    [1, 0, ["begins", "ends", "begins"]],
  ])("follow on after a restore, with %i tasks waiting at the backup", async ([atBackup, later, states]) => {
    await using cluster = await openWatched(small);
    const wait = (replicas) => cluster.serve("web", replicas, { constraints: ["node.labels.tier==none"] });
    await using _ = cluster.ann.watch();
    wait(atBackup);
    await cluster.minutes(5);
    const [{ configs }] = Object.values(cluster.world().swarms);
    wait(later);
    await cluster.minutes(5);
    cluster.changeSwarm(() => ({ configs }));
    wait(atBackup);
    await cluster.minutes(5);
    expect(told(cluster, /service web/).map(({ state }) => state)).toEqual(states);
  });

  it("end after the restore of a backup that is younger than the last heartbeat", async () => {
    await using cluster = await openWatched(small);
    const wait = (replicas) => cluster.serve("web", replicas, { constraints: ["node.labels.tier==none"] });
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    const record = async () => JSON.parse((await recordConfig(cluster).list())[0].labels["belt.watch"]);
    const backup = await record();
    wait(1);
    await cluster.minutes(5);
    const { watchers } = await record();
    await recordConfig(cluster).setLabels(
      {},
      { "belt.format": "1", "belt.watch": JSON.stringify({ ...backup, watchers }) },
    );
    wait(0);
    await cluster.minutes(5);
    expect(told(cluster, /service web/).map(({ state }) => state)).toEqual(["begins", "ends"]);
  });

  it.for([
    ["holds", 1, ["begins"]],
    ["is gone", 0, ["ends"]],
  ])("of a restored backup are told once by a new watcher, if their condition %s", async ([, waiting, states]) => {
    await using cluster = await openWatched(small);
    const wait = (replicas) => cluster.serve("web", replicas, { constraints: ["node.labels.tier==none"] });
    const first = cluster.ann.watch();
    wait(1);
    await cluster.minutes(5);
    await first.end();
    cluster.sent.length = 0;
    await markAlertsRestored({ configs: recordConfig(cluster) }, signal);
    wait(waiting);
    await using _ = cluster.bob.watch();
    await cluster.minutes(10);
    expect(told(cluster, /service web/).map(({ state }) => state)).toEqual(states);
  });

  it("about a service are not put off by a manager that is away now and then", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    cluster.serve("api", 1, { constraints: ["node.labels.missing==yes"] });
    for (let round = 0; round < 3; round++) {
      await cluster.minutes(1.25);
      cluster.set("mg1", { isEngineOff: true });
      await cluster.minutes(0.25);
      cluster.set("mg1", { isEngineOff: false });
    }
    expect(told(cluster, /api runs 0 of 1 tasks/).map(({ state }) => state)).toEqual(["begins"]);
  });

  it("about lost managers survive a restart too", async () => {
    await using cluster = await openWatched(small);
    await using first = cluster.ann.watch();
    await cluster.minutes(1);
    cluster.faults.isCommandBroken = true;
    cluster.set("mg1", { isEngineOff: true });
    await cluster.minutes(3);
    await first.end();
    cluster.set("mg1", { isEngineOff: false });
    cluster.faults.isCommandBroken = false;
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    expect(cluster.sent.map(({ key, state }) => `${key} ${state}`)).toEqual(["blind begins", "blind ends"]);
  });

  it.for(["ann", "bob"])("come at once from the other watcher when that of %s is killed", async (killed) => {
    await using cluster = await openWatched(small);
    await using ann = cluster.ann.watch();
    await using bob = cluster.bob.watch();
    await cluster.minutes(2);
    cluster.destroy("node2");
    await cluster.minutes(3);
    await { ann, bob }[killed].end();
    cluster.destroy("node1");
    await cluster.minutes(1.5);
    expect(cluster.sent.map(({ key, state }) => `${key} ${state}`)).toEqual(
      ["node2", "node1"].flatMap((name) => [`machine ${name} begins`, `machine ${name} ends`]),
    );
  });

  it("name a node that flaps, until it has been steady", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    for (const isEngineOff of [true, false, true, false, true, false, true, false]) {
      await cluster.minutes(isEngineOff ? 0.25 : 0.5);
      cluster.set("node1", { isEngineOff });
    }
    await cluster.minutes(8);
    expect(cluster.alerts).toEqual([
      "begins: node1 has gone down 3 times within 10 minutes. Find the cause: belt doctor",
    ]);
    await cluster.minutes(3);
    expect(cluster.sent.at(-1)).toMatchObject({ key: "flapping node1", state: "ends" });
  });
});

describe("an idle extra", () => {
  const grown = async () => {
    const cluster = await openWatched(growing);
    const watcher = cluster.ann.watch();
    cluster.serve("web", 8, { cpus: 1 });
    await cluster.minutes(2);
    expect(machineNews(cluster)).toEqual(["create node2"]);
    cluster.serve("web", 1, { cpus: 1 });
    return { cluster, [Symbol.asyncDispose]: () => watcher.end().then(cluster[Symbol.asyncDispose]) };
  };

  it("goes although another service has a mistyped constraint, and both changes are told", async () => {
    await using scene = await grown();
    scene.cluster.serve("typo", 1, { constraints: ["node.labels.teir==data"] });
    await scene.cluster.minutes(13);
    expect(machineNews(scene.cluster)).toEqual(["remove node2"]);
    expect(scene.cluster.sent.flatMap(({ event, text }) => (event ? text : []))).toEqual([
      "shop: node2 was added: 4 tasks wait for a node",
      "shop: node2 was removed: its tasks fit on the other nodes",
    ]);
  });

  it("stays for a plain container, also one that has just started, and is named", async () => {
    await using scene = await grown();
    await scene.cluster.minutes(9.5);
    scene.cluster.set("node2", { containers: [{ Id: "c", Names: ["/render"], State: "running", Mounts: [] }] });
    await scene.cluster.minutes(13);
    expect(machineNews(scene.cluster)).toEqual([]);
    expect(
      told(scene.cluster, /the extra machine node2 is not removed, because it runs standalone containers \(render\)/),
    ).toHaveLength(1);
  });
});

describe("the lock", () => {
  const deploy = async (operator, name, web) => {
    await writeFile(
      path.join(operator.cwd, `${name}.yml`),
      JSON.stringify({ services: { web: { image: "localhost:1/app:1", ...web } } }),
    );
    return await operator.with(({ stacks }) => stacks.deploy({ name, files: [`${name}.yml`] }, {}, signal));
  };
  const large = (replicas) => ({ deploy: { replicas, resources: { reservations: { cpus: "1" } } } });

  it("is given up by a deploy and a rollback that wait for room, so the swarm grows", async () => {
    await using cluster = await openWatched(growing, "off", "shrinkAfter: 1m");
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    expect(await deploy(cluster.bob, "shop", large(8))).toMatchObject({ kind: "done" });
    expect(await deploy(cluster.bob, "shop", large(1))).toMatchObject({ kind: "done" });
    await cluster.minutes(4);
    expect(await cluster.bob.with(({ stacks }) => stacks.rollback("shop", {}, signal))).toMatchObject({ kind: "done" });
    expect(machineNews(cluster)).toEqual(["create node2", "remove node2", "create node2"]);
    expect(await cluster.bob.with(({ state }) => state.interrupted())).toBeUndefined();
  });

  it("does not make a deploy wait for a watcher that will add nothing", async () => {
    await using cluster = await openWatched(growing);
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    const fromMs = cluster.nowMs();
    await expect(deploy(cluster.bob, "shop", large(20))).rejects.toThrow(/has failed.*no room/s);
    expect(cluster.nowMs() - fromMs).toBeLessThan(300_000);
  });

  it.for(["ann", "bob"])("is shared by the deploys of two stacks, one from the folder of %s", async (other) => {
    await using cluster = await openWatched(small);
    const ended = await Promise.all([deploy(cluster.ann, "one", {}), deploy(cluster[other], "two", {})]);
    expect(ended).toMatchObject([{ kind: "done" }, { kind: "done" }]);
  });

  it("refuses a deploy beside another at once, if it was told not to wait", async () => {
    await using cluster = await openWatched(small);
    cluster.ann.deps.lockWaitMs = 0;
    const ended = await Promise.allSettled([deploy(cluster.ann, "one", {}), deploy(cluster.ann, "two", {})]);
    expect(ended.map((one) => one.reason?.code ?? one.value.kind).toSorted()).toEqual(["done", "guard.lock"]);
  });

  it("is waited for by a command that is told to", async () => {
    await using cluster = await openWatched(small);
    cluster.serve("web", 3);
    await cluster.minutes(0.5);
    const rolling = cluster.ann.with((one) => one.machines.restart(["node1"], { holdMs: 120_000 }, signal));
    await cluster.minutes(0.5);
    const drain = () => cluster.bob.with((one) => one.nodes.change(["node2"], { change: { kind: "drain" } }, signal));
    cluster.bob.deps.lockWaitMs = 20_000;
    await expect(drain()).rejects.toMatchObject({ code: "guard.lock" });
    cluster.bob.deps.lockWaitMs = 600_000;
    expect(await Promise.all([drain(), rolling])).toMatchObject([{ kind: "done" }, { kind: "done" }]);
  });

  it("of another does not keep the watcher from asking a node that got tasks", async () => {
    await using cluster = await openWatched(groupsOf("mg1", "node[1:10]"));
    cluster.serve("app", 3);
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    const rolling = cluster.bob.with((one) => one.machines.restart(["node2"], { holdMs: 180_000 }, signal));
    await cluster.minutes(0.5);
    cluster.serve("web", 10);
    cluster.serve("db", 1, { volume: "pgdata", constraints: [`node.hostname==${hostnameOf("node8")}`] });
    await cluster.minutes(1.5);
    const seen = (name) => cluster.nodes().find(({ on }) => on === name).labels["belt.data-seen"];
    expect([seen("node8"), (await cluster.ann.with(({ state }) => state.lock(signal))).swarm.command]).toEqual([
      "data",
      "belt restart",
    ]);
    await rolling;
    cluster.destroy("node9");
    await cluster.minutes(3);
    expect(cluster.nodes().filter(({ on }) => on === "node9")).toMatchObject([{ availability: "active" }]);
  });
});
