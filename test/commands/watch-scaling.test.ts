import { expect, it } from "vitest";
import { openWatched } from "../support/watched-world.ts";

const { signal } = new AbortController();
const groups = `groups:
  managers: { role: manager, machines: mg1, availability: drain }
  workers: { role: worker, machines: node1, extra: "node[2:6]" }
`;

const machineNews = (cluster) => cluster.news().filter((entry) => /^(create|remove) /.test(entry));

it("adds what waiting tasks need at once, keeps it through swings and an up, and removes it one by one", async () => {
  await using cluster = await openWatched(groups);
  await using _ = cluster.ann.watch();
  cluster.replicate(16);
  await cluster.minutes(3);
  expect(cluster.ann.reports.filter((one) => one.startsWith("repairs"))).toEqual([
    "repairs: create node[2:4]: 12 tasks wait for a node",
  ]);
  expect(machineNews(cluster)).toHaveLength(3);
  expect(cluster.world().tasks.filter(({ on }) => on !== "")).toHaveLength(16);

  expect(await cluster.bob.with((one) => one.plan({}, signal))).toMatchObject({ changes: [], prices: [{ hourly: 5 }] });
  await cluster.bob.up({ allowRemove: true });
  for (const replicas of [2, 16, 2, 16]) {
    cluster.replicate(replicas);
    await cluster.minutes(5);
  }
  expect(machineNews(cluster)).toEqual([]);

  cluster.replicate(2);
  await cluster.minutes(9);
  expect(machineNews(cluster)).toEqual([]);
  await cluster.minutes(8);
  expect(machineNews(cluster).sort()).toEqual(["remove node2", "remove node3", "remove node4"]);
  expect(cluster.world().tasks.map(({ on }) => on)).toEqual(["node1", "node1"]);
  expect(cluster.ann.reports.filter((one) => one.startsWith("error"))).toEqual([]);
});

it.for([
  ["a task fits no group", "", [1, 8], [], "no unused extra machine"],
  ["the price limit is reached", "limits: { maxHourlyPrice: 3 }\n", [16, 1], ["create node2"], "maxHourlyPrice"],
  ["the most machines exist", "limits: { maxMachines: 3 }\n", [16, 1], ["create node2"], "maxMachines"],
])("says once why it adds no machine if %s", async ([, limits, [replicas, cpus], made, reason]) => {
  await using cluster = await openWatched(`${limits}${groups}`);
  await using _ = cluster.ann.watch();
  cluster.replicate(replicas, cpus);
  await cluster.minutes(6);
  expect(machineNews(cluster)).toEqual(made);
  expect(cluster.alerts.filter((one) => one.includes("no machine is added"))).toEqual([
    expect.stringMatching(new RegExp(`^begins: .*${reason}`)),
  ]);
});

it("adds no more machines while a new one rejects the tasks", async () => {
  await using cluster = await openWatched(groups);
  await using _ = cluster.ann.watch();
  cluster.replicate(8);
  await cluster.minutes(2);
  expect(machineNews(cluster)).toEqual(["create node2"]);
  const { id } = cluster.nodes().find(({ on }) => on === "node2");
  const error = "pull access denied";
  cluster.changeSwarm(({ tasks }) => ({
    behaviors: [{ nodeId: id, error, startMs: 1e15 }],
    tasks: tasks.map((task) => (task.nodeId === id ? { ...task, state: "rejected", error } : task)),
  }));
  cluster.replicate(16);
  await cluster.minutes(6);
  expect(machineNews(cluster)).toEqual([]);
  expect(cluster.alerts).toContainEqual(
    "begins: no machine is added for web: available nodes reject its tasks; belt ps shows why",
  );
});

it("belt scale sets the floor, and an extra with data stays, with an alert", async () => {
  await using cluster = await openWatched(groups);
  await using _ = cluster.ann.watch();
  cluster.replicate(8);
  await cluster.minutes(2);
  expect(machineNews(cluster)).toEqual(["create node2"]);
  const scaled = (count) => cluster.bob.with((one) => one.planScale([{ group: "workers", to: { count } }], signal));
  expect(await scaled(1)).toMatchObject({ coming: [], going: [] });
  expect(await scaled(3)).toMatchObject({ coming: ["node3"], going: [] });

  cluster.set("node2", { volumes: [{ Name: "left", Driver: "local", Mountpoint: "/srv/left" }] });
  cluster.replicate(2);
  await cluster.minutes(15);
  expect(machineNews(cluster)).toEqual([]);
  expect(cluster.alerts).toContainEqual(expect.stringMatching(/^begins: the extra machine node2 .* holds data/));
  cluster.set("node2", { volumes: [] });
  await cluster.minutes(7);
  expect(machineNews(cluster)).toEqual(["remove node2"]);
});

it.for([
  ["drain", "the same watcher"],
  ["drain", "the next watcher"],
  ["pause", "the next watcher"],
])("if tasks wait once an extra is set to %s, %s returns it to service", async ([availability, who]) => {
  await using cluster = await openWatched(groups.replace("node[2:6]", "node2"));
  await using first = cluster.ann.watch();
  cluster.replicate(8);
  await cluster.minutes(2);
  expect(machineNews(cluster)).toEqual(["create node2"]);
  cluster.replicate(2);
  let isBack = false;
  cluster.faults.onCall = (_moment, _call, operator) => {
    if (!isBack && cluster.nodes().some((node) => node.on === "node2" && node.availability === availability)) {
      isBack = true;
      cluster.replicate(8);
    }
    if (isBack && operator === "ann" && who === "the next watcher") throw new Error("cut off");
  };
  await cluster.minutes(12);
  if (who === "the next watcher") await first.end();
  await using _ = cluster.bob.watch();
  await cluster.minutes(8);
  expect(isBack).toBe(true);
  expect(machineNews(cluster)).toEqual([]);
  expect(cluster.placesOf("web").filter((on) => on === "node2")).toHaveLength(4);
  expect([...cluster.ann.reports, ...cluster.bob.reports]).toContain(
    "waits: node2 is back in service: tasks of web wait for a node",
  );
  expect(await cluster.bob.with((one) => one.watch.status(signal))).toMatchObject({ alerts: [] });
});

it("removes an extra of which only a global service reserves much", async () => {
  await using cluster = await openWatched(groups);
  await using _ = cluster.ann.watch();
  cluster.serve("web", 8, { cpus: 1 });
  await cluster.minutes(2);
  expect(machineNews(cluster)).toEqual(["create node2"]);
  cluster.serve("web", 0);
  cluster.serve("agent", 0, { cpus: 3 });
  cluster.changeSwarm(({ services }) => {
    const { version, spec } = services["id-agent"];
    return { services: { ...services, "id-agent": { version, spec: { ...spec, Mode: { Global: {} } } } } };
  });
  await cluster.minutes(1);
  expect(cluster.placesOf("agent")).toContain("node2");
  await cluster.minutes(14);
  expect(machineNews(cluster)).toEqual(["remove node2"]);
});

it("does not recreate an extra that was removed right after it was added", async () => {
  await using cluster = await openWatched(groups);
  const first = cluster.ann.watch();
  cluster.replicate(8);
  while (!cluster.ann.reports.some((one) => one.includes("node2 was added"))) await cluster.minutes(0.02);
  await first.end();
  cluster.replicate(2);
  await cluster.bob.with((one) => one.machines.remove(["node2"], {}, signal));
  expect(machineNews(cluster)).toEqual(["create node2", "remove node2"]);
  await using _ = cluster.ann.watch();
  await cluster.minutes(8);
  expect(machineNews(cluster)).toEqual([]);
});

it("belt plan names services without reservations, and an extra of another group is refused", async () => {
  await using cluster = await openWatched(groups);
  cluster.replicate(2, 0);
  const { findings } = await cluster.ann.with((one) => one.plan({}, signal));
  expect(findings).toContainEqual(expect.objectContaining({ name: "watch", what: expect.stringMatching(/: web$/) }));
  await cluster.ann.describe(`watch: {}\n${groups.replace("node[2:6]", "mg1")}`);
  await expect(cluster.ann.up()).rejects.toThrow(/workers.extra: mg1 is already in another group/);
});
