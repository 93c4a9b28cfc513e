import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { oneOf, seed, seeded } from "../support/seeded.ts";
import { isLed } from "../support/swarm/raft.ts";
import { openWatched } from "../support/watched-world.ts";

const { signal } = new AbortController();
const days = Number(process.env["BELT_TEST_DAYS"] ?? 30);
const managers = ["mg1", "mg2", "mg3"];
const floor = [...managers, "node1", "node2", "node3", "node4", "node5"];
/** Each machine costs 1, so two of the four extras are affordable. */
const mostMachines = 10;
const file = `limits: { maxHourlyPrice: ${mostMachines} }
groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain, heal: replace }
  workers: { role: worker, machines: "node[1:5]", extra: "node[6:9]", heal: replace }
`;

it("two watchers and an operator keep a cluster whole through a month of faults", {
  timeout: 3 * 3_600_000,
}, async () => {
  const random = seeded(seed);
  await using cluster = await openWatched(file);
  const { ann, bob } = cluster;
  const cleo = await cluster.another("cleo");
  const machines = () => cluster.world().machines;
  const swarm = () => Object.values(cluster.world().swarms)[0];
  const story: string[] = [];
  const harm: string[] = [];
  const done = new Set();
  /** Whose calls fail, and after how many more calls somebody's begin to. */
  const outage = { of: new Set(), next: undefined, calls: 0 };
  cluster.faults.onCall = (moment, call, operator) => {
    if (outage.next === operator && !call.startsWith("GET") && outage.calls-- === 0) outage.of.add(operator);
    if (outage.of.has(operator)) throw new Error("no route");
    const [, verb, name] = /^(create|remove) (\S+)$/.exec(call) ?? [];
    if (verb && moment === "before" && machines()[name]?.volumes) harm.push(`${call}, which has data`);
    if (verb === "create" && moment === "before" && machines()[name]) harm.push(`${call} again`);
    if (verb && Object.keys(machines()).length > mostMachines) harm.push(`${call} above the price limit`);
    if (moment === "after" && !call.startsWith("GET") && !isAbleToLead()) harm.push(`${call} without a quorum`);
  };
  const isAbleToLead = () => {
    const members = cluster.nodes().filter(({ manager }) => manager);
    const hosts = Object.values(machines()).filter((one) => !one.isEngineOff && one.machine.state.kind === "running");
    return 2 * members.filter(({ id }) => hosts.some(({ local }) => local?.nodeId === id)).length > members.length;
  };
  const load = (Replicas) => cluster.replicate(Replicas);
  const operate = (work) => cleo.with(work).catch(() => {}); // the lock may be taken
  const worker = () =>
    oneOf(
      random,
      Object.keys(machines()).filter((name) => !managers.includes(name)),
    );
  const watchers = new Map([ann, bob].map((one) => [one.name, one.watch()]));

  let isManagerHit = false;
  const hitManager = (hit) => {
    if (!isManagerHit) hit(oneOf(random, managers));
    isManagerHit = true;
  };
  const faults = {
    "a worker is deleted": () => cluster.destroy(worker()),
    "a worker hangs": () => cluster.set(worker(), { isEngineOff: true, isSilent: true }),
    "a worker loses its power": () => {
      const name = worker();
      cluster.set(name, { machine: { ...machines()[name].machine, state: { kind: "stopped" } } });
    },
    "a manager is deleted": () => hitManager(cluster.destroy),
    "a manager hangs": () => hitManager((name) => cluster.set(name, { isEngineOff: true, isSilent: true })),
    "a worker gets data, and hangs later": async () => {
      const name = oneOf(random, floor.slice(3));
      if (!machines()[name] || machines()[name].isEngineOff || outage.of.size > 1) return;
      cluster.set(name, { volumes: [{ Name: "data", Driver: "local", Mountpoint: "/srv/data" }] });
      cluster.set(name, { isEngineOff: true });
    },
    "the provider refuses": () => {
      cluster.faults.list = () => Promise.reject(new Error("429"));
    },
    "the provider lists nothing": () => {
      cluster.faults.list = () => [];
    },
    "the provider forgets a machine": () => {
      const name = worker();
      const isWell = () => machines()[name]?.machine.state.kind === "running" && !machines()[name].isEngineOff;
      cluster.faults.list = (all) => all.filter((one) => one.name !== name || !isWell());
    },
    "a watcher is cut off in its next repair": () => {
      Object.assign(outage, { next: oneOf(random, ["ann", "bob"]), calls: Math.floor(random() * 30) });
      cluster.destroy(worker());
    },
    "a watcher is suspended": () => {
      oneOf(random, [ann, bob]).suspension = cluster.minutes(5);
    },
    "the load rises": () => load(21 + Math.floor(random() * 20)),
    "the load falls": () => load(4),
    "the operator applies the file": () => cleo.up({ allowRemove: true }).catch(() => {}),
    "the operator stops a worker": () => operate((one) => one.machines.power(["node5"], { action: "stop" }, signal)),
    "the operator restarts the workers": () => operate((one) => one.machines.restart(["node2", "node3"], {}, signal)),
  };

  /** Quiet hours take most of the time, so the watchers make fewer rounds in them. */
  const rest = async (minutes) => {
    for (const one of [ann, bob]) one.roundMs = 55_000;
    await cluster.minutes(minutes);
    for (const one of [ann, bob]) one.roundMs = 10_000;
  };

  /** Ends the faults. People do only what the watcher leaves to them: machines with data, stopped ones, groups with too many down, and repairs that it gave up. */
  const calm = async () => {
    for (const name of outage.of) {
      await watchers.get(name).end();
      watchers.set(name, { ann, bob }[name].watch());
    }
    Object.assign(outage, { of: new Set(), next: undefined });
    cluster.faults.list = (all) => all;
    load(4);
    await cluster.minutes(45);
    for (const [name, { isEngineOff, volumes }] of Object.entries(machines())) {
      if (isEngineOff) cluster.set(name, { isEngineOff: false, isSilent: false });
      if (volumes) cluster.set(name, { volumes: undefined });
    }
    await cluster.minutes(15);
    await operate((one) => one.watch.resume(signal));
    const isHeld = cluster.nodes().filter(({ status }) => status === "down").length > 1;
    for (const { hostname, labels, availability, role, status } of cluster.nodes()) {
      if ("belt.stopped" in labels || (isHeld && status === "down"))
        await operate((one) => one.machines.power([hostname], { action: "start" }, signal));
      if (role === "worker" && availability !== "active" && floor.includes(hostname))
        await operate((one) => one.nodes.change([hostname], { change: { kind: "activate" } }, signal));
    }
    await cluster.minutes(20);
    await rest(40);
  };

  const heaps: number[] = [];
  try {
    load(4);
    for (let day = 1; day <= days; day += 1) {
      for (let quarter = 0; quarter < 4; quarter += 1) {
        const endMs = cluster.nowMs() + 6 * 3_600_000;
        isManagerHit = false;
        for (let left = 1 + Math.floor(random() * 4); left > 0; left -= 1) {
          const [what, happen] = oneOf(random, Object.entries(faults));
          story.push(what);
          await happen();
          await cluster.minutes(random() * 20);
        }
        await calm();
        const news = cluster.news();
        for (const entry of news) done.add(entry.replace(/\d+$/, ""));
        const told = [`seed ${seed}, day ${day}`, ...story, ...news, ...ann.reports, ...bob.reports].join("\n");
        const nodes = cluster.nodes().map(({ hostname, status, availability }) => [hostname, status, availability]);
        expect(
          { harm, machines: Object.keys(machines()).sort(), nodes: nodes.sort(), isLed: isLed(swarm()) },
          told,
        ).toEqual({
          harm: [],
          machines: floor,
          nodes: floor.map((name) => [name, "ready", managers.includes(name) ? "drain" : "active"]),
          isLed: true,
        });
        expect(await cleo.with((one) => one.watch.status(signal)), told).toMatchObject({ alerts: [], tries: [] });
        for (const list of [story, ann.reports, bob.reports, cluster.alerts]) list.length = 0;
        await rest(Math.max(0, endMs - cluster.nowMs()) / 60_000);
      }
      heaps.push(heapBytes());
      console.log(`day ${day}: ${(heaps.at(-1) / 2 ** 20).toFixed(1)} MiB of heap`);
    }
  } finally {
    await Promise.all([...watchers.values()].map(({ end }) => end()));
  }
  expect([...done]).toEqual(expect.arrayContaining(["create mg", "create node", "remove node", "restart node"]));
  // The simulated world is in the same heap, which varies by a third from day to day.
  const third = Math.ceil(days / 3);
  expect(Math.min(...heaps.slice(-third))).toBeLessThan(1.2 * Math.min(...heaps.slice(0, third)));
});

function heapBytes() {
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  return process.memoryUsage().heapUsed;
}
