import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, vi } from "vitest";
import { accepting } from "./in-world.ts";
import { oneOf, seeded } from "./seeded.ts";
import { isLed } from "./swarm/raft.ts";
import { outside } from "./swarm/state.ts";
import { watchInvariants } from "./watch-invariants.ts";
import { openWatched } from "./watched-world.ts";

const { signal } = new AbortController();
const managers = ["mg1", "mg2", "mg3"];
const floor = [...managers, "node1", "node2", "node3", "node4", "node5", "store1"];
/** Each machine costs 1, so three of the extras are affordable. */
const mostMachines = 12;
const file = `limits: { maxHourlyPrice: ${mostMachines} }
groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain, heal: replace }
  workers: { role: worker, machines: "node[1:5]", extra: "node[6:9]", heal: replace, labels: { tier: web } }
  stores: { role: worker, machines: store1, extra: store2, heal: replace, labels: { tier: data } }
`;

const watch = "notify: { command: tell, webhook: 'http://localhost:1/hook' }";

/**
 * Two watchers and an operator on a cluster that meets a few faults every six hours, drawn from all kinds at once. The invariants are
 * checked at every call, and after each period the cluster must be whole. Resolves with the kinds of changes that were made.
 *
 * @param options `first` names faults that come one after the other at the start, before those that are drawn.
 */
export async function simulateWatching(
  seed: number,
  periods: number,
  { afterPeriod = (_count: number) => {}, first = [] as RegExp[] } = {},
) {
  const random = seeded(seed);
  await using cluster = await openWatched(file, "off", watch);
  const hook = { isBroken: false, got: [] };
  vi.stubGlobal("fetch", async (_url, { body }) => {
    if (!hook.isBroken) hook.got.push(JSON.parse(body));
    return new Response("", { status: hook.isBroken ? 500 : 200 });
  });
  const { ann, bob } = cluster;
  const cleo = await cluster.another("cleo");
  const machines = () => cluster.world().machines;
  const swarm = () => Object.values(cluster.world().swarms)[0];
  const story: string[] = [];
  const { harm, check } = watchInvariants(cluster, mostMachines);
  const done = new Set();
  /** Whose calls fail, and after how many more calls somebody's begin to. */
  const outage = { of: new Set(), next: undefined, calls: 0 };
  cluster.faults.onCall = (moment, call, operator) => {
    if (outage.next === operator && !call.startsWith("GET") && outage.calls-- === 0) outage.of.add(operator);
    if (outage.of.has(operator)) throw new Error("no route");
    check(moment, call, operator);
  };
  const load = (replicas) => cluster.serve("web", replicas, { cpus: 1, constraints: ["node.labels.tier==web"] });
  /** A database, and a service that makes its group grow. */
  const serveData = (replicas) => {
    const constraints = ["node.labels.tier==data"];
    cluster.serve("db", replicas, { constraints, volume: "rows" });
    cluster.serve("cache", replicas, { constraints });
  };
  const describe = (engine = "") => cleo.describe(`watch: { ${watch} }\n${file}`, engine);
  let needsUp = false;
  const operate = (work) => cleo.with(work).catch(() => {}); // the lock may be taken
  /** A stack whose tasks reserve a processor each. With many, the deploy has to wait for an extra. */
  const deploy = async (replicas) => {
    const resources = { reservations: { cpus: "1" } };
    const placement = { constraints: ["node.labels.tier==web"] };
    const services = { web: { image: "localhost:1/app:1", deploy: { replicas, resources, placement } } };
    await writeFile(path.join(cleo.cwd, "shop.yml"), JSON.stringify({ services }));
    isDeployed = true;
    await operate(({ stacks }) => stacks.deploy({ name: "shop", files: ["shop.yml"] }, {}, signal));
  };
  let isDeployed = false;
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
      cluster.powerOff(worker());
    },
    "a manager is deleted": () => hitManager(cluster.destroy),
    "a manager hangs": () => hitManager((name) => cluster.set(name, { isEngineOff: true, isSilent: true })),
    "a worker gets data, and hangs later": async () => {
      const name = oneOf(random, floor.slice(3, -1));
      if (!machines()[name] || machines()[name].isEngineOff || outage.of.size > 1) return;
      cluster.set(name, { volumes: [{ Name: "data", Driver: "local", Mountpoint: "/srv/data" }] });
      cluster.set(name, { isEngineOff: true });
    },
    "the database loses its power": () => machines().store1 && cluster.powerOff("store1"),
    "the database's machine is deleted": () => cluster.destroy("store1"),
    "a worker leaves the swarm": () => {
      needsUp = true;
      if (machines().node4) cluster.set("node4", { local: outside, swarmId: undefined });
    },
    "the operator applies a bad file, and undoes it; then a worker is deleted": async () => {
      needsUp = true;
      await describe("daemon: { log-driver: fluentd }");
      await cleo.up().catch(() => {});
      await describe();
      await operate(async (one) => {
        const { machines: changed } = await one.state.undoable(await one.observe({ swarm: false }, signal));
        const names = changed.filter((name) => machines()[name]);
        await one.machines.upgrade(names, { ...accepting, what: "undo" }, signal);
      });
      cluster.destroy("node3");
    },
    "the disks of the watchers are full": () => {
      cluster.faults.isDiskFull = true;
    },
    "the webhook fails": () => {
      hook.isBroken = true;
    },
    "the command for alerts fails": () => {
      cluster.faults.isCommandBroken = true;
    },
    "the provider refuses": () => {
      cluster.faults.list = () => Promise.reject(new Error("429"));
    },
    "the provider lists nothing": () => {
      cluster.faults.list = () => [];
    },
    "the provider forgets a machine": () => {
      const name = worker();
      // Nothing tells a forgotten machine from a deleted one once its node is down too.
      const isWell = (one = machines()[name]) =>
        one?.machine.state.kind === "running" && !one.isEngineOff && one.local?.nodeId;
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
    "the operator deploys a stack": () => deploy(oneOf(random, [2, 19])),
    "the operator deploys a stack, and rolls it back": async () => {
      await deploy(19);
      await deploy(2);
      await operate(({ stacks }) => stacks.rollback("shop", {}, signal));
    },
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

  /** After enough time, no machine is off that a watcher may start. */
  const checkStarted = async () => {
    const { tries } = await cleo.with((one) => one.watch.status(signal));
    for (const { on, labels, availability, role } of cluster.nodes()) {
      const isLeft = "belt.stopped" in labels || (role === "worker" && availability !== "active");
      const isGivenUp = tries.some(({ machine, restarts }) => machine === on && restarts >= 3);
      const { machine, local } = machines()[on] ?? {};
      if (machine?.state.kind === "stopped" && local?.nodeId && !isLeft && !isGivenUp) harm.push(`${on} is still off`);
    }
  };

  /** Ends the faults. People do only what the watcher leaves to them: machines with data, stopped ones, groups with too many down, and repairs that it gave up. */
  const calm = async () => {
    for (const name of outage.of) {
      await watchers.get(name).end();
      watchers.set(name, { ann, bob }[name].watch());
    }
    Object.assign(outage, { of: new Set(), next: undefined });
    Object.assign(cluster.faults, { list: (all) => all, isDiskFull: false, isCommandBroken: false });
    hook.isBroken = false;
    load(4);
    await cluster.minutes(45);
    await checkStarted();
    serveData(0);
    for (const [name, { isEngineOff, isSilent, volumes }] of Object.entries(machines())) {
      // A watcher may have restarted the engine over a connection that it still had.
      if (isEngineOff || isSilent) cluster.set(name, { isEngineOff: false, isSilent: false });
      if (volumes) cluster.set(name, { volumes: undefined });
    }
    await cluster.minutes(15);
    await operate((one) => one.watch.resume(signal));
    const isHeld = cluster.nodes().filter(({ status }) => status === "down").length > 1;
    for (const { on, labels, status } of cluster.nodes())
      if ("belt.stopped" in labels || (isHeld && status === "down"))
        await operate((one) => one.machines.power([on], { action: "start" }, signal));
    await cluster.minutes(20);
    for (const { on, availability, role } of cluster.nodes())
      if (role === "worker" && availability !== "active" && floor.includes(on))
        await operate((one) => one.nodes.change([on], { change: { kind: "activate" } }, signal));
    if (isDeployed) await deploy(0);
    isDeployed = false;
    if (needsUp) await cleo.up({ allowRemove: true });
    needsUp = false;
    await rest(40);
  };

  try {
    load(4);
    for (let period = 1; period <= periods; period += 1) {
      const endMs = cluster.nowMs() + 6 * 3_600_000;
      isManagerHit = false;
      serveData(1);
      await cluster.minutes(2);
      for (const kind of period === 1 ? first : []) {
        const [what, happen] = Object.entries(faults).find(([one]) => kind.test(one));
        story.push(what);
        await happen();
        await cluster.minutes(8);
        await checkStarted();
      }
      for (let left = 2 + Math.floor(random() * 4); left > 0; left -= 1) {
        const [what, happen] = oneOf(random, Object.entries(faults));
        story.push(what);
        await happen();
        await cluster.minutes(random() * 20);
      }
      await calm();
      const news = cluster.news();
      for (const entry of news) done.add(entry.replace(/\d+$/, ""));
      const told = [`seed ${seed}, period ${period}`, ...story, ...news, ...ann.reports, ...bob.reports].join("\n");
      const nodes = cluster.nodes().map(({ on, status, availability }) => [on, status, availability]);
      const whole = { harm, machines: Object.keys(machines()).sort(), nodes: nodes.sort(), isLed: isLed(swarm()) };
      expect(whole, `${JSON.stringify(whole)}\n${told}`).toEqual({
        harm: [],
        machines: floor.toSorted(),
        nodes: floor.toSorted().map((name) => [name, "ready", managers.includes(name) ? "drain" : "active"]),
        isLed: true,
      });
      const status = await cleo.with((one) => one.watch.status(signal));
      expect(status, told).toMatchObject({ alerts: [], tries: [], undelivered: 0 });
      // A watcher that stops between sending an alert and noting that leaves it to be sent again.
      const mayRepeat = story.some((what) => /cut off|suspended/.test(what));
      const idsOf = (alerts) =>
        (mayRepeat ? [...new Set(alerts.map(({ id }) => id))] : alerts.map(({ id }) => id)).sort();
      expect([idsOf(hook.got), idsOf(cluster.sent)], told).toEqual(Array(2).fill([...new Set(idsOf(hook.got))]));
      for (const list of [story, ann.reports, bob.reports, cluster.alerts, cluster.sent, hook.got]) list.length = 0;
      await afterPeriod(period);
      if (period < periods) await rest(Math.max(0, endMs - cluster.nowMs()) / 60_000);
    }
  } finally {
    await Promise.all([...watchers.values()].map(({ end }) => end()));
    vi.unstubAllGlobals();
  }
  return done;
}
