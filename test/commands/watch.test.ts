import { readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { identityToRecipient } from "age-encryption";
import { describe, expect, it } from "vitest";
import { openBackup } from "../../src/ops/backup/open-backup.ts";
import { newIdentity } from "../../src/state/seal.ts";
import { groupsOf } from "../support/in-world.ts";
import { hostnameOf } from "../support/unlike.ts";
import { openWatched } from "../support/watched-world.ts";

const { signal } = new AbortController();
const small = groupsOf("mg1", "node[1:3]");
const replacing = small.replace("role: worker", "role: worker, heal: replace");
const database = {
  on: "node1",
  service: "db",
  constraints: [`node.hostname==${hostnameOf("node1")}`],
  volumes: ["pgdata"],
};
const hang = { isEngineOff: true, isSilent: true };
const nodeOf = (cluster, name) => cluster.nodes().filter(({ on }) => on === name);

describe("a machine that is gone", () => {
  it("is recreated with its labels by one of two watchers, and another operator logs in", async () => {
    await using cluster = await openWatched(small);
    await cluster.ann.with((one) =>
      one.nodes.change(["node1"], { change: { kind: "label", set: { disk: "ssd" }, drop: [] } }, signal),
    );
    await using first = cluster.ann.watch();
    await cluster.minutes(2);
    expect([cluster.news(), cluster.ann.reports]).toEqual([[], []]);
    cluster.destroy("node1");
    await cluster.minutes(2);
    expect(cluster.news()).toEqual(["create node1", "join node1", "leave node1"]);
    expect(nodeOf(cluster, "node1")).toMatchObject([
      { status: "ready", availability: "active", labels: { disk: "ssd" } },
    ]);
    expect(await cluster.bob.with(async (one) => (await one.machines.connect("node1", signal)).name)).toBe("node1");

    await using second = cluster.bob.watch();
    await cluster.minutes(1);
    cluster.destroy("node1");
    await cluster.minutes(3);
    await Promise.all([first.end(), second.end()]);
    expect(cluster.news()).toEqual(["create node1", "join node1", "leave node1"]);
    expect(cluster.alerts.slice(0, 2)).toEqual([
      "begins: node1 is gone; it is being recreated",
      "ends: node1 is gone; it is being recreated",
    ]);
  });

  it("gets a drained successor if it held data", async () => {
    await using cluster = await openWatched(small);
    cluster.change(() => ({ tasks: [database] }));
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    const availabilities = new Set();
    cluster.faults.onCall = () => availabilities.add(nodeOf(cluster, "node1")[1]?.availability);
    cluster.destroy("node1");
    await cluster.minutes(5);
    expect(nodeOf(cluster, "node1")).toMatchObject([{ status: "ready", availability: "drain" }]);
    expect([...availabilities]).toEqual([undefined, "drain"]);
    expect(cluster.alerts).toContainEqual(expect.stringMatching(/^begins: node1 was lost.*belt swarm activate node1$/));
  });

  it("is taken out of the managers before its successor joins", async () => {
    await using cluster = await openWatched(groupsOf("mg[1:3]", "node1"));
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.destroy("mg1");
    await cluster.minutes(5);
    expect(cluster.news()).toEqual(["demote mg1", "create mg1", "join mg1", "leave mg1"]);
    expect(cluster.nodes().filter(({ manager }) => manager?.reachability === "reachable")).toHaveLength(3);
  });

  it("is tried three times if no successor joins, also by a watcher that starts anew", async () => {
    await using cluster = await openWatched(small);
    await using first = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.faults.onCall = (moment, call) => {
      if (moment === "before" && call === "POST /swarm/join on node1") throw new Error("the image is broken");
    };
    cluster.destroy("node1");
    await cluster.minutes(8);
    await first.end();
    await using _ = cluster.bob.watch();
    await cluster.minutes(45);
    expect([...cluster.ann.reports, ...cluster.bob.reports].filter((one) => one.startsWith("repairs"))).toHaveLength(3);
    expect(cluster.news()).toEqual(["create node1"]);
    expect(cluster.alerts).toContainEqual(expect.stringMatching(/^begins: node1 .*gave up after 3 repair attempts/));
    cluster.faults.onCall = () => {};
    await cluster.ann.with((one) => one.watch.resume(signal));
    await cluster.minutes(7);
    expect(cluster.news()).toEqual(["join node1", "leave node1"]);
  });

  it("is made once if its watcher dies after the request and another takes over", async () => {
    await using cluster = await openWatched(small);
    await using first = cluster.ann.watch();
    await cluster.minutes(2);
    let isDead = false;
    cluster.faults.onCall = (moment, call, operator) => {
      isDead ||= moment === "after" && call === "create node1";
      if (isDead && operator === "ann") throw new Error("no power");
    };
    cluster.destroy("node1");
    await cluster.minutes(1);
    await first.end();
    await using _ = cluster.bob.watch();
    await cluster.minutes(8);
    expect(cluster.news()).toEqual(["create node1", "join node1", "leave node1"]);
  });
});

describe("a node that is down", () => {
  it("is left alone for a reboot", async () => {
    await using cluster = await openWatched(replacing);
    await using _ = cluster.ann.watch();
    cluster.set("node1", { isEngineOff: true });
    await cluster.minutes(1.5);
    cluster.set("node1", { isEngineOff: false });
    await cluster.minutes(7);
    expect([cluster.news(), cluster.alerts]).toEqual([[], []]);
  });

  it.for([
    ["by default", small, [], ["restart node1", "restart node1"]],
    ["with heal: replace", replacing, [], ["remove node1", "create node1", "join node1", "leave node1"]],
    ["with data", replacing, [database], ["restart node1", "restart node1"]],
  ])("is restarted after five minutes, and destroyed only if allowed: %s", async ([, groups, tasks, later]) => {
    await using cluster = await openWatched(groups);
    cluster.change(() => ({ tasks: [...tasks, { on: "node1", service: "web" }] }));
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.set("node1", hang);
    await cluster.minutes(5);
    expect(cluster.news()).toEqual([]);
    await cluster.minutes(1);
    expect(cluster.news()).toEqual(["restart node1"]);
    await cluster.minutes(30);
    expect(cluster.news()).toEqual(later);
    expect(cluster.alerts.some((one) => one.includes("may hold data"))).toBe(tasks.length > 0);
    const replaced = "node1 is down; it is being replaced";
    const isReplaced = later.includes("remove node1");
    expect(cluster.alerts.filter((one) => /^ends: node1|being replaced/.test(one))).toEqual(
      isReplaced
        ? [
            `begins: ${replaced}. Found: the engine on node1 does not run: docker.service was stopped`,
            "ends: node1 is gone; it is being recreated",
          ]
        : [],
    );
  });

  it("is not destroyed if its disk has a volume that a removed service has left", async () => {
    await using cluster = await openWatched(replacing);
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.set("node1", { isEngineOff: true, damage: "no start", volumes: [{ Name: "left", Driver: "local" }] });
    await cluster.minutes(35);
    expect(new Set(cluster.news())).toEqual(new Set(["restart node1"]));
    expect(cluster.alerts).toContainEqual(expect.stringMatching(/may hold data/));
  });

  it("is left to the others by a watcher that runs on it", async () => {
    await using cluster = await openWatched(replacing);
    await using _ = cluster.ann.watch({ runsOn: "node1" });
    cluster.set("node1", hang);
    await cluster.minutes(8);
    expect([cluster.news(), cluster.alerts]).toEqual([
      [],
      [
        expect.stringMatching(
          /^begins: node1 is down; this watcher cannot repair the machine that it runs on\. Found: node1 does not answer; .*cause not found/,
        ),
      ],
    ]);
  });

  it("is not destroyed if it started a task after the watcher last saw it", async () => {
    await using cluster = await openWatched(replacing);
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.change(() => ({ tasks: [database] }));
    cluster.set("node1", hang);
    await cluster.minutes(20);
    expect(new Set(cluster.news())).toEqual(new Set(["restart node1"]));
  });

  it("is held with one alert while much of its group is, and its time begins anew after that", async () => {
    await using cluster = await openWatched(groupsOf("mg1", "node[1:10]"));
    await using _ = cluster.ann.watch();
    const six = [1, 2, 3, 4, 5, 6].map((number) => `node${number}`);
    for (const name of six) cluster.set(name, hang);
    await cluster.minutes(12);
    expect(cluster.alerts).toEqual([expect.stringMatching(/^begins: 6 of the 10 machines in group workers/)]);
    for (const name of six.slice(1)) cluster.set(name, { isEngineOff: false, isSilent: false });
    await cluster.minutes(4);
    expect(cluster.news()).toEqual([]);
    await cluster.minutes(2);
    expect(cluster.news()).toEqual(["restart node1"]);
  });

  it("is left alone if an operator stopped or drained it", async () => {
    await using cluster = await openWatched(groupsOf("mg1", "node[1:10]"));
    await using _ = cluster.ann.watch();
    await cluster.minutes(3);
    await cluster.bob.with((one) => one.machines.power(["node1"], { action: "stop" }, signal));
    await cluster.bob.with((one) => one.nodes.change(["node2"], { change: { kind: "drain" } }, signal));
    cluster.set("node2", hang);
    cluster.news();
    await cluster.minutes(8);
    expect([cluster.news(), cluster.alerts]).toEqual([[], []]);
  });
});

describe("nothing is changed", () => {
  it("by a watcher that is cut off in the middle of a repair", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    let isCut = false;
    cluster.faults.onCall = (moment, call) => {
      isCut ||= moment === "after" && call === "share";
      if (isCut && call.endsWith("mg1")) throw new Error("no route");
    };
    cluster.destroy("node1");
    await cluster.minutes(12);
    expect([isCut, cluster.news()]).toEqual([true, []]);
  });

  it.for([
    ["lists nothing", () => []],
    ["refuses", () => Promise.reject(new Error("401"))],
  ])("while the provider %s", async ([, list]) => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    let lists = 0;
    cluster.faults.list = () => ++lists && list();
    cluster.set("node1", hang);
    await cluster.minutes(15);
    expect(cluster.news()).toEqual([]);
    expect(lists).toBeLessThan(6);
    expect(cluster.alerts).toContainEqual(
      expect.stringMatching(/^begins: (could not get the list|the provider lists no)/),
    );
  });

  it("for a machine that the provider forgets while its node answers, also not by belt up", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    cluster.faults.list = (all) => all.filter(({ name }) => name !== "node1");
    const calls = new Set();
    cluster.faults.onCall = (_moment, call) => calls.add(call);
    await cluster.minutes(8);
    await expect(cluster.bob.up()).rejects.toMatchObject({ code: "guard.unseen" });
    expect(calls).not.toContain("create node1");
  });

  it("without a quorum, and the alert names belt recover", async () => {
    await using cluster = await openWatched(groupsOf("mg[1:3]", "node1"));
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    for (const name of ["mg1", "mg2"]) cluster.destroy(name);
    await cluster.minutes(10);
    expect([cluster.news(), cluster.alerts]).toEqual([[], [expect.stringMatching(/^begins: .*belt recover/)]]);
  });

  it("for what a watcher saw before it was suspended", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    cluster.set("node1", hang);
    await cluster.minutes(4);
    cluster.ann.suspension = cluster.minutes(5);
    await cluster.minutes(9);
    expect(cluster.news()).toEqual([]);
    await cluster.minutes(2);
    expect(cluster.news()).toEqual(["restart node1"]);
  });

  it.for([120_000, -120_000])("during another's rollout, by a watcher whose clock is off by %d ms", async (skewMs) => {
    await using cluster = await openWatched(groupsOf("mg1", "node[1:10]"));
    cluster.ann.skewMs = skewMs;
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.faults.onCall = () => cluster.world().ledger.includes("restart node2") && cluster.destroy("node9");
    const rolling = cluster.bob.with((one) => one.machines.restart(["node2", "node3"], { holdMs: 300_000 }, signal));
    await cluster.minutes(1);
    cluster.faults.onCall = () => {};
    expect(await rolling).toMatchObject({ kind: "done" });
    await cluster.minutes(2);
    expect(cluster.news().filter((one) => /^(restart|create)/.test(one))).toEqual([
      "restart node2",
      "restart node3",
      "create node9",
    ]);
  });

  it("after a down: no address of the cluster is dialed any more, and the watcher ends", async () => {
    await using cluster = await openWatched(small);
    await using watcher = cluster.ann.watch();
    await cluster.minutes(1);
    await cluster.bob.with((one) => one.down({}, signal));
    cluster.news();
    await cluster.minutes(3);
    const calls = new Set();
    cluster.faults.onCall = (_moment, call) => calls.add(call);
    await cluster.minutes(10);
    expect([cluster.news(), [...calls]]).toEqual([[], ["list"]]);
    await watcher.ended;
    expect(cluster.alerts.at(-1)).toBe("ends: the cluster was removed, so the watcher exits");
  });

  it("without a leader and with an empty list, but stays to watch", async () => {
    await using cluster = await openWatched(groupsOf("mg[1:3]", "node1"));
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    cluster.faults.list = () => [];
    for (const name of ["mg1", "mg2"]) cluster.set(name, { isEngineOff: true });
    await cluster.minutes(20);
    cluster.faults.list = (all) => all;
    for (const name of ["mg1", "mg2"]) cluster.set(name, { isEngineOff: false });
    expect([cluster.news(), cluster.alerts.join()]).toEqual([[], expect.not.stringContaining("was removed")]);
    cluster.destroy("node1");
    await cluster.minutes(15);
    expect(cluster.news()).toContain("create node1");
  });

  it("during a pause, or in a dry run", async () => {
    await using cluster = await openWatched(small);
    cluster.destroy("node1");
    await using dry = cluster.ann.watch({ dryRun: true });
    await cluster.minutes(2);
    await dry.end();
    expect(cluster.ann.reports).toEqual(["repairs: would create node1: node1 is gone"]);
    await cluster.bob.with((one) => one.watch.pause(signal));
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    expect(cluster.news()).toEqual([]);
    await cluster.bob.with((one) => one.watch.resume(signal));
    await cluster.minutes(1);
    expect(cluster.news()).toContain("create node1");
  });

  it("after a down that could remove only the workers", async () => {
    await using cluster = await openWatched(small);
    await using _ = cluster.ann.watch();
    cluster.faults.onCall = (moment, call) => {
      if (moment === "before" && call === "remove mg1") throw new Error("refused");
    };
    await cluster.bob.with((one) => one.down({}, signal)).catch(() => {});
    await cluster.minutes(8);
    expect(cluster.news()).toEqual(["remove node1", "remove node2", "remove node3"]);
  });
});

it("follows the applied file, which no older one replaces unasked, and only the newest stays", async () => {
  await using cluster = await openWatched(small);
  await using _ = cluster.ann.watch();
  await cluster.bob.describe(`watch: {}\n${groupsOf("mg1", "node[1:2]")}`);
  await cluster.bob.up({ allowRemove: true });
  cluster.news();
  await cluster.minutes(8);
  await expect(cluster.ann.up()).rejects.toMatchObject({ code: "guard.changed" });
  expect(cluster.news()).toEqual([]);
  const { findings } = await cluster.ann.with((one) => one.plan({}, signal));
  expect(findings.at(-1)).toMatchObject({
    kind: "warning",
    what: expect.stringMatching(/^tester on bob applied a different/),
  });
  const other = await cluster.ann.with((one) => one.watch.otherRevision(signal));
  expect(other).toMatchObject({ by: "tester on bob", text: expect.stringContaining("node[1:2]") });
  await cluster.ann.up({ replacesRevision: other.digest });
  const configs = () => Object.values(Object.values(cluster.world().swarms)[0].configs);
  expect(configs()).toHaveLength(2);
  expect(configs().filter(({ spec }) => atob(spec.Data).includes("node["))).toEqual([]);
  await cluster.ann.describe(small);
  await cluster.ann.up();
  expect(configs()).toEqual([]);
});

it("a watcher in a folder of another depth has the files that the applied file names", async () => {
  await using cluster = await openWatched(small);
  const deep = await cluster.another("far/below");
  const motd = path.join(cluster.ann.cwd, "motd");
  await writeFile(motd, "hello");
  await cluster.ann.describe(`watch: {}\nhost: { files: [{ path: /etc/motd, from: ${motd} }] }\n${small}`);
  await cluster.ann.up();
  await using _ = deep.watch();
  await cluster.minutes(2);
  cluster.destroy("node1");
  await cluster.minutes(2);
  expect(atob(cluster.world().machines.node1.files["/etc/motd"])).toBe("hello");
});

it("a file without watch is refused while a watcher is installed", async () => {
  await using cluster = await openWatched(small);
  const installed = await cluster.another("mg1", "root");
  await installed.with((one) => one.watch.run({ once: true }, signal));
  await cluster.ann.describe(small);
  await expect(cluster.ann.up()).rejects.toMatchObject({
    code: "guard.watcher",
    hint: "Uninstall the watcher first: belt watch uninstall mg1",
  });
});

it("an idle watcher asks the provider every two minutes", async () => {
  await using cluster = await openWatched(small);
  await using _ = cluster.ann.watch();
  await cluster.minutes(1);
  const before = cluster.world().looks.list;
  await cluster.minutes(60);
  expect(cluster.world().looks.list - before).toBeOneOf([30, 31]);
});

it("the cluster's health misses a watcher that has died", async () => {
  await using cluster = await openWatched(small);
  const health = () =>
    cluster.bob.with(async (one) => one.health(await one.observe({ swarm: true }, signal), {}, signal));
  await using watcher = cluster.ann.watch();
  await cluster.minutes(5);
  expect(await health()).toEqual([]);
  await watcher.end();
  await cluster.minutes(4);
  expect(await health()).toMatchObject([{ name: "watcher", fix: "belt watch" }]);
});

it.for([
  [replacing, "groups.workers.heal: has no effect without a watcher"],
  [`watch: { restartAfter: 1s }\n${small}`, "watch.restartAfter: .* must be ten seconds or more"],
  [`watch: { notify: { webhook: "ftp://a" } }\n${small}`, "watch.notify.webhook: .* must be an http or https URL"],
])("a bad setting is refused with its place: %#", async ([text, message]) => {
  await using cluster = await openWatched(small);
  await cluster.ann.describe(text);
  await expect(cluster.ann.up()).rejects.toThrow(new RegExp(`cluster.yml:\\d+:\\d+.*${message}`));
});

describe("upkeep", () => {
  it("makes the backups that are due, with the applied file", async () => {
    const identity = await newIdentity();
    const recipient = await identityToRecipient(identity.reveal());
    const text = `backup: { to: kept, every: 10m, recipients: [${recipient}] }\n${small}`;
    await using cluster = await openWatched(text);
    await cluster.bob.describe(`watch: {} # applied later\n${text}`);
    await cluster.bob.up();
    await cluster.ann.with((one) => one.watch.run({ once: true }, signal));
    await cluster.ann.with((one) => one.watch.run({ once: true }, signal));
    const folder = path.join(cluster.ann.cwd, "kept");
    const [name, ...others] = await readdir(folder);
    const { clusterFile } = await openBackup(await readFile(path.join(folder, name), "utf8"), { identity });
    expect([clusterFile, others]).toEqual([expect.stringContaining("# applied later"), []]);
    await cluster.minutes(11);
    await cluster.ann.with((one) => one.watch.run({ once: true }, signal));
    expect(await readdir(folder)).toHaveLength(2);
  });

  it("renews the certificates of workers, and leaves that of the only manager to an alert", async () => {
    await using cluster = await openWatched(groupsOf("mg1", "node[1:2]"), "members");
    await cluster.minutes(340 * 24 * 60);
    await using _ = cluster.ann.watch();
    await cluster.minutes(20);
    expect(cluster.ann.reports.filter((one) => /^(upkeep|error)/.test(one))).toEqual([
      "upkeep: renew the certificate of node2: done",
      "upkeep: renew the certificate of node1: done",
    ]);
    expect(cluster.alerts.findLast((one) => one.startsWith("begins"))).toMatch(/certificate on mg1 expires/);
  });
});
