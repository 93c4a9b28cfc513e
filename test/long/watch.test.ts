import { existsSync } from "node:fs";
import { cp } from "node:fs/promises";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, it } from "vitest";
import { removeAtProvider } from "../support/remove-at-provider.ts";
import { leastWhile } from "../support/replicas.ts";
import { endingOf, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { image, importImage, openWatchedRig } from "../support/watched-rig.ts";

const patiently = { timeout: 150_000, interval: 1000 };

it("belt watch restarts an engine that is down, recreates one that is gone, and leaves a stopped one alone", async () => {
  await using cluster = await openWatchedRig(
    "watched",
    "restartAfter: 10s",
    `  managers: { role: manager, machines: mg1, availability: drain }
  workers: { role: worker, machines: node1, labels: { disk: ssd } }
  others: { role: worker, machines: node2 }`,
  );
  const { rig, alerts, port } = cluster;
  expect(endingOf(await rig.up())).toBe("unchanged");
  expect((await rig.belt("watch", "status")).code).toBe(6);
  expect((await rig.belt("stop", "node2", "--yes")).code).toBe(0);
  const metrics = `127.0.0.2:${port}`;
  const watcher = rig.start("watch", "--metrics", metrics);
  try {
    const worker = async () => (await rig.list()).find(({ name }) => name === "node1");
    await expect.poll(async () => (await rig.belt("watch", "status")).code, patiently).toBe(0);
    const { id } = await worker();

    await (await rig.machine("node1")).script("systemctl stop docker.socket docker");
    await expect.poll(() => alerts, patiently).toHaveLength(2);
    expect(await worker()).toMatchObject({ id, node: { status: "ready" } });

    await removeAtProvider(cluster.cwd, rig.name, "node1");
    await expect.poll(() => alerts, patiently).toHaveLength(4);
    expect(await worker()).toMatchObject({ id: expect.not.stringMatching(id), node: { status: "ready" } });
    const nodes =
      "docker node inspect -f '{{.Description.Hostname}} {{.Spec.Availability}} {{.Status.State}}' $(docker node ls -q) | sort";
    expect(await (await rig.machine("mg1")).script(nodes)).toBe(
      "mg1 drain ready\nnode1 active ready\nnode2 active down\n",
    );
    expect(alerts).toEqual([
      expect.stringMatching(/^node1 is down; its engine is being restarted\. Found: .*docker.service was stopped/),
      "resolved: node1 had its engine restarted, and a test container ran on it",
      "node1 is gone; it is being recreated",
      "resolved: node1 was recreated, and a test container ran on it",
    ]);
    const text = await (await fetch(`http://${metrics}/metrics`)).text();
    expect(text).toMatch(/^belt_watch_repairs_total\{.*\} 2$/m);
    expect(text).toMatch(/^belt_watch_machines\{.*group="others",state="held"\} 1$/m);
  } finally {
    watcher.interrupt();
    const { code, stdout } = await watcher.ended;
    expect.soft([code, stdout]).toEqual([130, expect.not.stringContaining("error")]);
  }
});

it("belt watch keeps a machine with data, and holds while a firewall cuts most workers off", async () => {
  await using cluster = await openWatchedRig(
    "kept",
    "restartAfter: 10s, replaceAfter: 10s",
    `  managers: { role: manager, machines: mg1, availability: drain }
  workers: { role: worker, machines: "node[1:3]", heal: replace }`,
  );
  const { rig, alerts, ids } = cluster;
  const [manager, first, ...others] = await Promise.all(["mg1", "node1", "node2", "node3"].map(rig.machine));
  await first.script("docker volume create db && echo kept >/var/lib/docker/volumes/db/_data/file");
  const before = await ids();
  const watcher = rig.start("watch");
  await expect
    .poll(() => manager.script(`docker node inspect node1 node2 node3`), patiently)
    .toMatch(/(data-seen.*){3}/s);

  const cut = (verb) =>
    Promise.all(others.map((one) => one.script(`iptables ${verb} OUTPUT -p tcp --dport 2377 -j DROP`)));
  await cut("-I");
  await expect.poll(() => alerts, patiently).toEqual([expect.stringMatching(/^2 of the 3 machines in group workers/)]);
  await delay(25_000); // more than the time until a restart, and one more round
  await cut("-D");
  await expect.poll(() => alerts, patiently).toHaveLength(2);
  expect((await rig.belt("watch", "status")).stdout).not.toContain("tried");

  await first.script("systemctl mask --quiet --now docker.socket docker");
  // Each of the three attempts alone gets 90 s.
  await expect.poll(() => alerts.at(-1), { ...patiently, timeout: 480_000 }).toMatch(/gave up after 3 repair attempts/);
  expect(alerts).toContainEqual(expect.stringMatching(/^node1 .* may hold data\. Found: .* masked/));
  watcher.interrupt();
  expect((await watcher.ended).stdout).not.toMatch(/repairs +(replace|restart node[23])/);
  expect(await ids()).toEqual(before);
  expect(await first.script("cat /var/lib/docker/volumes/db/_data/file")).toBe("kept\n");
});

it("a second watcher completes the manager that a killed one has requested", async () => {
  await using cluster = await openWatchedRig(
    "taken",
    "restartAfter: 10s",
    `  managers: { role: manager, machines: "mg[1:3]" }`,
  );
  const { rig, ids } = cluster;
  await using other = await temporaryFolder();
  await cp(cluster.cwd, other.path, { recursive: true });
  const survivor = await rig.machine("mg2");
  const members = async () => (await survivor.queryEngine("/nodes")).filter(({ ManagerStatus }) => ManagerStatus);
  const first = rig.start("watch");
  await expect.poll(async () => (await rig.belt("watch", "status")).code, patiently).toBe(0);
  await removeAtProvider(cluster.cwd, rig.name, "mg1");
  const record = path.join(await rig.folder(), "machines/mg1/machine.json");
  await expect.poll(() => existsSync(record), { ...patiently, interval: 20 }).toBe(true);
  const seen = await rig.machine("mg1");
  await seen.run("true");
  first.kill();
  await first.ended;
  expect(await members()).toHaveLength(2);
  const requested = await ids();

  const second = startBelt(other.path, ["watch", "--trust-folder"]);
  try {
    const states = async () => (await members()).map(({ ManagerStatus }) => ManagerStatus.Reachability);
    await expect.poll(states, { ...patiently, timeout: 300_000 }).toEqual(["reachable", "reachable", "reachable"]);
    await expect.poll(() => survivor.queryEngine("/nodes"), patiently).toHaveLength(3);
    expect(await ids()).toEqual(requested);
    expect((await rig.belt("ssh", "mg1", "hostname")).stdout).toContain("mg1");
  } finally {
    second.interrupt();
    await second.ended;
  }
});

it("belt watch adds the workers that waiting tasks need at once, sits out a swing, and removes them one by one", async () => {
  await using cluster = await openWatchedRig(
    "grown",
    "growAfter: 10s, shrinkAfter: 1m",
    `  managers: { role: manager, machines: mg1, availability: drain }
  workers: { role: worker, machines: node1, extra: "node[2:5]", host: { hooks: { beforeJoin: "${importImage}" } } }`,
  );
  const { rig, ids } = cluster;
  const manager = await rig.machine("mg1");
  const [{ Description }] = await manager.queryEngine("/nodes");
  const quarter = Math.floor(Description.Resources.MemoryBytes / 4.1);
  const watcher = rig.start("watch");
  await manager.script(
    `docker service create -d --no-resolve-image --name web --replicas 16 --reserve-memory ${quarter} --stop-grace-period 0s ${image} /bin/sleep 3600`,
  );
  const running = async () => (await manager.queryEngine("/services?status=true"))[0].ServiceStatus.RunningTasks;
  await expect.poll(running, patiently).toBe(16);
  const grown = await ids();
  expect(Object.keys(grown)).toEqual(["mg1", "node1", "node2", "node3", "node4"]);

  await manager.script("docker service scale -d web=2");
  await delay(30_000); // half of shrinkAfter
  await manager.script("docker service scale -d web=16");
  await expect.poll(running, patiently).toBe(16);
  expect(await ids()).toEqual(grown);

  await manager.script("docker service scale -d web=2");
  const machines = await Promise.all(Object.keys(grown).map(rig.machine));
  const { least } = await leastWhile(machines, "web", async () => {
    await expect
      .poll(async () => Object.keys(await ids()), { ...patiently, timeout: 400_000 })
      .toEqual(["mg1", "node1"]);
    await expect.poll(() => manager.queryEngine("/nodes"), patiently).toHaveLength(2);
  });
  expect(least).toBe(2);
  watcher.interrupt();
  const { stdout } = await watcher.ended;
  const repairs = stdout.match(/(?<=(repairs|error) +)\S+ \S+/g);
  expect(repairs.sort(), stdout).toEqual(["create node[2:4]:", "remove node2:", "remove node3:", "remove node4:"]);
});

it("belt watch starts HAProxy, and recreates its only machine", async () => {
  await using cluster = await openWatchedRig(
    "edge",
    "restartAfter: 10s",
    `  managers: { role: manager, machines: mg1 }
  edge: { role: none, machines: lb1 }
balancer: { on: edge, groups: [managers], ports: [80] }`,
  );
  const { rig, alerts } = cluster;
  await (await rig.machine("lb1")).script("systemctl stop haproxy");
  await rig.belt("watch", "--once");
  expect(alerts).toEqual(["HAProxy does not run on lb1", "resolved: HAProxy on lb1 was started, and runs"]);
  await removeAtProvider(cluster.cwd, rig.name, "lb1");
  rig.start("watch");
  await expect.poll(() => alerts).toContain("resolved: lb1 was recreated, and HAProxy runs on it");
  expect((await rig.belt("plan")).stdout).toContain("No changes");
});
