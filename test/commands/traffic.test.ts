import { describe, expect, it } from "vitest";
import "../../src/core/traffic/traffic.ts"; // virtual time does not wait for code that is being loaded
import "../../src/core/resources/dns/index.ts";
import { BeltError } from "../../src/util/errors.ts";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";
import { openWatched } from "../support/watched-world.ts";
import { worldHook } from "../support/world/balancer.ts";

const { signal } = new AbortController();
const hooks = "hooks: { beforeDrain: hook, afterReturn: hook, timeout: 1m }\n";
const balancer = "balancer: { groups: [workers], ports: [80] }\n";
const dns = (records: string, ttl = 60) =>
  `dns: { provider: world, zone: shop.test, ttl: ${ttl}, records: { ${records} } }\n`;
const groups = groupsOf("mg1", "node[1:2]");

/** A service on port 80 whose tasks run on these nodes. */
function serving(nodes, { mode = "ingress", isGlobal = false } = {}) {
  const spec = {
    Name: "web",
    Labels: {},
    Mode: isGlobal ? { Global: {} } : { Replicated: { Replicas: nodes.length } },
    TaskTemplate: { ContainerSpec: {}, Placement: { Constraints: ["node.role==worker"] } },
    EndpointSpec: { Ports: [{ Protocol: "tcp", PublishedPort: 80, TargetPort: 80, PublishMode: mode }] },
  };
  return () => ({ services: { "id-web": { version: 1, spec } }, tasks: nodes.map((on) => ({ on, service: "web" })) });
}

/** What concerns traffic, and what stops tasks or machines. Tasks begin to move when their node is paused. */
function stepsIn(ledger: readonly string[]): string {
  const meant =
    /^(target|healthy|quiet|dns|beforeDrain|afterReturn|pause|drain|restart|stop|start|resize|install|join|remove) /;
  return ledger.filter((entry) => meant.test(entry)).join(", ");
}

async function open(text = hooks + balancer + groups, service = serving(["node1", "node2"]), own = {}) {
  const run = async (_argv, options) => worldHook(world.folder, options);
  const traits = { balances: true, hasPower: true, resizeRestarts: true };
  const world = await openInWorld(text, traits, memoryStore(), { run, ...own });
  expect((await world.up()).kind).toBe("done");
  world.change(service);
  await world.wait(10_000);
  await world.up(); // it reads the targets' health
  world.news();
  const firstEvent = world.events.length;
  return {
    ...world,
    steps: () => stepsIn(world.news()),
    set: (traffic) => world.change(() => ({ traffic })),
    notes: () => world.events.slice(firstEvent).flatMap((event) => (event.event === "note" ? event.message : [])),
    targets: () => Object.values(world.world().balancer.targets).flatMap(({ name, isIn }) => (isIn ? name : [])),
    restart: (names, options = {}, until = signal) => world.with((one) => one.machines.restart(names, options, until)),
    power: (action, ...names) => world.with((one) => one.machines.power(names, { ...accepting, action }, signal)),
    node: (kind, name, options = {}) =>
      world.with((one) => one.nodes.change([name], { change: { kind, set: {}, drop: [] }, ...options }, signal)),
    evacuate: (name, force = false) =>
      world.with((one) => one.nodes.evacuate([name], { ...accepting, force, deadlineMs: 60_000 }, signal)),
    remove: (name, force = false) => world.with((one) => one.machines.remove([name], { ...accepting, force }, signal)),
    scale: (to) =>
      world.with(async (one) => one.scale(await one.planScale([{ group: "workers", to }], signal), accepting, signal)),
    /** The virtual time between two entries of the ledger from now on. */
    stopwatch: () => {
      const [from, times] = [world.world().ledger.length, new Map()];
      world.watch(() => {
        const { ledger, nowMs } = world.world();
        for (const entry of ledger.slice(from)) if (!times.has(entry)) times.set(entry, nowMs);
      });
      return (first, second) => Math.round((times.get(second) - times.get(first)) / 1000);
    },
  };
}

const out = (name, reason) => `beforeDrain ${name} ${reason}, target out ${name}, quiet ${name}`;
const back = (name, reason) => `target in ${name}, healthy ${name}, afterReturn ${name} ${reason}`;
const rolled = (work) =>
  ["node1", "node2"].map((name) => `${out(name, "restart")}, ${work.replaceAll("N", name)}, ${back(name, "restart")}`);
const joined = (name) => `join ${name}, ${back(name, "join")}`;
const removed = (name) => `${out(name, "remove")}, pause ${name}, drain ${name}, target gone ${name}, remove ${name}`;
const both = ["node1", "node2"];
const applying = (text, engine?) => async (world) => {
  await world.describe(hooks + balancer + text, engine);
  return await world.up(true);
};

describe("a machine is out before its tasks stop, and healthy before the next one goes", () => {
  const global = serving(both, { mode: "host", isGlobal: true });
  it.for([
    ["restart", (world) => world.restart(both), rolled("pause N, restart N")],
    ["restart of a global service", (world) => world.restart(both), rolled("restart N"), global],
    [
      "restart of a global service on the routing mesh",
      (world) => world.restart(both),
      rolled("drain N, restart N"),
      serving(both, { isGlobal: true }),
    ],
    [
      "upgrade engine",
      (world) => world.with((one) => one.machines.upgrade(both, { ...accepting, what: "engine" }, signal)),
      rolled("pause N, drain N, install N"),
    ],
    [
      "resize",
      (world) => world.with((one) => one.machines.resize(both, { ...accepting, size: "2gb" }, signal)),
      rolled("pause N, drain N, resize N"),
    ],
    [
      "up with other engine settings",
      applying(groups, ", daemon: { debug: true }"),
      [...rolled("pause N, restart N"), "beforeDrain mg1 restart, restart mg1, afterReturn mg1 restart"],
    ],
    [
      "stop and start",
      (world) => world.power("stop", "node1").then(() => world.power("start", "node1")),
      [out("node1", "stop"), "drain node1, stop node1, start node1", back("node1", "stop")],
    ],
    [
      "evacuate and activate",
      (world) => world.evacuate("node1").then(() => world.node("activate", "node1")),
      [out("node1", "drain"), "pause node1, drain node1", back("node1", "drain")],
    ],
    ["swarm drain", (world) => world.node("drain", "node1"), [out("node1", "drain"), "pause node1, drain node1"]],
    [
      "swarm leave and join",
      async (world) => {
        await world.node("leave", "node1");
        return await world.with((one) => one.nodes.join(["node1"], { leader: "mg1", role: "worker" }, signal));
      },
      [out("node1", "drain"), "pause node1, drain node1, join node1", back("node1", "drain")],
    ],
    ["rm", (world) => world.remove("node1"), [removed("node1")]],
    ["scale", (world) => world.scale({ names: ["node2", "node3"] }), [joined("node3"), removed("node1")]],
    [
      "a replacement",
      applying(groups.replace("role: worker", "role: worker, size: 2gb")),
      [joined("workers-spare"), ...both.flatMap((name) => [removed(name), joined(name)]), removed("workers-spare")],
      global,
    ],
  ])("%s", async ([, command, expected, service]) => {
    await using world = await open(undefined, service);
    expect((await command(world)).kind).toBe("done");
    const steps = expected.join(", ");
    // No task of a global service moves.
    expect(world.steps()).toBe(service ? steps.replace(/pause \S+ /g, "") : steps);
    expect(world.events.at(-1)).toMatchObject({ event: "finished", outcome: "done" });
    expect(world.notes().filter((note) => /anyway|fail|cannot/.test(note))).toEqual([]);
  });
});

it("takes a node out while up drains it, and announces its return when the file activates it", async () => {
  const text = (availability) =>
    `${hooks}${balancer.replace("workers", "workers, more")}${groups}  more: { role: worker, machines: node3, availability: ${availability} }\n`;
  await using world = await open(text("active"));
  await world.describe(text("drain"));
  await world.up();
  // A group that is drained as a whole still relays the routing mesh.
  expect(world.steps()).toBe(`${out("node3", "drain")}, drain node3, target in node3, healthy node3`);
  await world.describe(text("active"));
  await world.up();
  expect(world.steps()).toBe("afterReturn node3 drain");
});

it("takes workers that restart at once out together, and waits for their connections once", async () => {
  await using world = await open(balancer + groupsOf("mg1", "node[1:3]"));
  await world.restart(both, { atOnce: true });
  expect(world.steps()).toMatch(/^target out node1, target out node2, quiet node1, quiet node2, drain /);
  expect(world.targets()).toHaveLength(3);
});

it("leaves a target out of a batch that would have all of them", async () => {
  const rollout = "rollout: { canary: 0, maxUnavailable: 2 }\n";
  await using world = await open(rollout + balancer + groups, serving(["mg1"]));
  const fewest = new Set();
  world.watch(() => fewest.add(world.targets().length));
  await world.restart(both);
  expect(fewest).toEqual(new Set([1, 2]));
  expect(world.notes().join()).not.toContain("requests will fail");
});

it("neither drains for rebalance, nor waits in down", async () => {
  await using world = await open(undefined, serving(["node1", "node1"]));
  expect((await world.with((one) => one.nodes.rebalance({ services: [], ...accepting }, signal))).kind).toBe("done");
  expect(world.steps()).toBe("pause node1");
  await world.with((one) => one.down({}, signal));
  expect(world.steps()).toMatch(/^(remove \w+(, )?){3}$/);
});

describe("waits", () => {
  it("for connections no longer than balancer.drain", async () => {
    await using world = await open();
    world.set({ connectionsMs: 3_600_000 });
    const between = world.stopwatch();
    await world.evacuate("node1");
    expect(between("target out node1", "pause node1")).toBe(30);
    expect(world.notes()).toContain("2 connections are still open after 30 s (balancer.drain); continuing anyway");
  });

  it("the whole time, and as long as checks take, if the balancer tells nothing", async () => {
    await using world = await open(balancer + groups);
    world.set({ isBlind: true });
    const between = world.stopwatch();
    await world.restart(both);
    expect([between("target out node1", "pause node1"), between("target in node1", "target out node2")]).toEqual([
      30, 30,
    ]);
  });

  it("five minutes for a target's health, and then halts the rollout", async () => {
    await using world = await open(`rollout: { pauseOnFailure: false }\n${hooks}${balancer}${groups}`);
    world.watch((call) => call === "balancer out" && world.set({ failing: ["node1"] }));
    const { failures } = await world.restart(both);
    expect(failures.map(({ error }) => error.message)).toEqual([
      "the balancer did not see node1 as healthy on port 80 within 300 s: connection refused",
    ]);
    expect(world.steps()).toBe(`${out("node1", "restart")}, pause node1, restart node1, target in node1`);
  });

  it("only as long as checks take for an unhealthy target that returns beside the command's own", async () => {
    await using world = await open(balancer + groupsOf("mg1", "node[1:3]"));
    await world.power("stop", "node1");
    world.change(({ balancer: now }) => ({
      balancer: {
        ...now,
        targets: Object.fromEntries(Object.entries(now.targets).filter(([, one]) => one.name !== "node2")),
      },
    }));
    world.set({ failing: ["node2"] });
    await world.power("start", "node1");
    expect(world.notes()).toContainEqual(expect.stringContaining("node2 as healthy on port 80 within 30 s"));
    expect(JSON.stringify(world.events)).not.toMatch(/\(\d{3} s of at most 300 s\)/);
  });

  it("for a new machine, and removes no old one if it stays unhealthy", async () => {
    await using world = await open(balancer + groups);
    world.set({ failing: ["node3"] });
    expect((await world.scale({ names: ["node2", "node3"] })).failures).toMatchObject([{ machine: "node3" }]);
    expect(world.steps()).toBe("join node3, target in node3");
  });

  it("not for a port in host mode whose task has moved away", async () => {
    await using world = await open(balancer + groupsOf("mg1", "node[1:3]"), serving(both, { mode: "host" }));
    expect((await world.restart(["node1"])).kind).toBe("done");
    expect(world.world().tasks.map(({ on }) => on)).toEqual(["node2", "node3"]);
  });
});

describe("the last healthy target", () => {
  it("serves until its task runs elsewhere", async () => {
    await using world = await open(balancer + groups, serving(["node1"], { mode: "host" }));
    await world.evacuate("node1");
    expect(world.steps()).toMatch(/^pause node1, healthy node2, target out node1, .*drain node1$/);
    expect(world.notes().join()).not.toContain("requests will fail");
  });

  it("stays a target if there is no other, and the loss is announced", async () => {
    await using world = await open(balancer + groupsOf("mg1", "node1"), serving(["node1"]));
    expect((await world.restart(["node1"])).kind).toBe("done");
    expect(world.steps()).not.toContain("target out");
    expect(world.notes()).toContain("no target besides node1 is healthy on port 80: requests will fail until one is");
  });
});

describe("DNS records of a group", () => {
  it.for([
    [60, 60],
    [3600, 300],
  ])(
    "with a TTL of %i s lose a machine %i s before its tasks move, and get its new address",
    async ([ttl, seconds]) => {
      await using world = await open(dns("www: workers", ttl) + groups);
      const between = world.stopwatch();
      await world.restart(["node1"]);
      expect(world.steps()).toBe("dns www: node2, pause node1, restart node1, dns www: node1 node2");
      expect(between("dns www: node2", "pause node1")).toBe(seconds);
    },
  );

  it("have machines outside the swarm take turns", async () => {
    await using world = await open(`${dns("www: edge")}${groups}  edge: { role: none, machines: "lb[1:2]" }\n`);
    await world.restart(["lb1", "lb2"]);
    expect(world.steps()).toBe(
      "dns www: lb2, restart lb1, dns www: lb1 lb2, dns www: lb1, restart lb2, dns www: lb1 lb2",
    );
  });

  it("keep their only address without a wait, until its machine is removed", async () => {
    await using world = await open(dns("db: node1") + groups);
    await world.remove("node1");
    expect(world.steps()).toBe("pause node1, drain node1, dns db: , remove node1");
    expect(world.notes().filter((note) => /DNS:|dns.ttl/.test(note))).toEqual([
      "stays in DNS: its records have no other address",
    ]);
  });
});

describe("hooks", () => {
  it("get the machine in their environment, and run for every new machine", async () => {
    const calls = [];
    const run = async (argv, { env }) => {
      calls.push({ argv, ...Object.fromEntries(Object.entries(env).filter(([key]) => key.startsWith("BELT_HOOK"))) });
      return { code: 0, stdout: "", stderr: "" };
    };
    await using world = await open(hooks + groups, undefined, { run });
    expect(calls.map((call) => `${call.BELT_HOOK_MACHINE} ${call.BELT_HOOK_REASON}`)).toEqual([
      "mg1 join",
      "node1 join",
      "node2 join",
    ]);
    const { publicAddress, privateAddress } = world.world().machines["node1"].machine;
    await world.power("stop", "node1");
    expect(calls.slice(3)).toEqual([
      {
        argv: ["sh", "-c", "hook"],
        BELT_HOOK: "beforeDrain",
        BELT_HOOK_CLUSTER: "sweep",
        BELT_HOOK_COMMAND: "stop",
        BELT_HOOK_REASON: "stop",
        BELT_HOOK_MACHINE: "node1",
        BELT_HOOK_GROUP: "workers",
        BELT_HOOK_PUBLIC_ADDRESS: publicAddress,
        BELT_HOOK_PRIVATE_ADDRESS: privateAddress,
      },
    ]);
  });

  it.for([
    ["restart", (world) => world.restart(both)],
    ["stop", (world) => world.power("stop", "node1")],
    ["remove", (world) => world.remove("node1")],
    ["drain", (world) => world.evacuate("node1")],
  ])("stop a %s if beforeDrain fails, and afterReturn undoes its work", async ([reason, command]) => {
    await using world = await open();
    world.set({ failingHook: "beforeDrain node1" });
    const error = await command(world).then(
      ({ failures }) => failures[0].error,
      (thrown) => thrown,
    );
    expect(error).toMatchObject({
      code: "hook.failed",
      message: "hooks.beforeDrain for node1 exited with code 3: the monitor says no",
    });
    expect(world.news().filter((entry) => !entry.startsWith("healthy"))).toEqual([
      `beforeDrain node1 ${reason}`,
      `afterReturn node1 ${reason}`,
    ]);
  });

  it("end at their timeout, which --force only warns of", async () => {
    const run = (_argv, { signal: until }) =>
      new Promise((_, reject) => until.addEventListener("abort", () => reject(until.reason)));
    await using world = await open(`hooks: { beforeDrain: hook, timeout: 1m }\n${groups}`, undefined, { run });
    const late = "hooks.beforeDrain for node1 did not end within 60 s";
    expect((await world.restart(["node1"])).failures[0].error).toMatchObject({ code: "hook.failed", message: late });
    expect(world.steps()).toBe("");
    expect((await world.remove("node1", true)).kind).toBe("done");
    expect(world.notes()).toContain(`${late}; continuing anyway`);
  });

  it("halt a rollout if afterReturn fails, and the next command runs it again", async () => {
    await using world = await open();
    world.set({ failingHook: "afterReturn node1" });
    expect((await world.restart(both)).failures).toMatchObject([{ machine: "node1", error: { code: "hook.failed" } }]);
    expect(world.steps()).toBe(rolled("pause N, restart N")[0]);
    world.set({});
    await world.up();
    await world.up();
    expect(world.steps()).toBe("afterReturn node1 restart");
  });

  it("do not announce the return of an evacuated node that is restarted", async () => {
    await using world = await open();
    await world.evacuate("node1");
    world.news();
    await world.restart(["node1"]);
    expect(world.steps()).toBe("beforeDrain node1 restart, restart node1");
  });
});

describe("a target is put back", () => {
  async function interrupted(world, traffic) {
    const stop = new AbortController();
    world.watch((call) => {
      if (call !== "balancer out") return;
      world.set(traffic);
      stop.abort(new BeltError("interrupted", "stopped"));
    });
    await expect(world.restart(both, {}, stop.signal)).rejects.toMatchObject({ code: "interrupted" });
    world.watch(() => {});
    world.set({});
  }

  it("after Ctrl-C", async () => {
    await using world = await open();
    await interrupted(world, {});
    expect(world.steps()).toBe(`beforeDrain node1 restart, target out node1, ${back("node1", "restart")}`);
  });

  it.for([
    ["swarm label", (world) => world.node("label", "mg1"), ""],
    ["up", (world) => world.up(), ""],
    ["restart", (world) => world.restart(["node2"]), rolled("pause N, restart N")[1]],
  ])("by the next %s, if its own command could not", async ([, command, own]) => {
    await using world = await open();
    await interrupted(world, { broken: "balancer" });
    expect([world.targets(), world.steps()]).toEqual([["node2"], "beforeDrain node1 restart, target out node1"]);
    await command(world);
    expect(world.steps()).toBe([back("node1", "restart"), own].filter(Boolean).join(", "));
  });

  it("if the DNS service fails after the drain", async () => {
    await using world = await open(balancer + dns("www: workers") + groups);
    world.watch((call) => call === "balancer out" && world.set({ broken: "dns" }));
    expect((await world.restart(["node1"])).kind).toBe("failed");
    expect(world.steps()).toBe("target out node1, target in node1");
  });
});

describe("a balancer that does not answer", () => {
  it("stops planned work, and names a way out that works", async () => {
    await using world = await open(balancer + groups);
    world.set({ broken: "balancer" });
    expect((await world.restart(["node1"])).failures[0].error).toMatchObject({
      message: "cannot take the traffic off node1: the balancer API does not answer",
      hint: expect.stringMatching(/: belt evacuate node1 --force$/),
    });
    expect(world.steps()).toBe("");
    expect((await world.evacuate("node1", true)).kind).toBe("done");
    expect((await world.restart(["node1"])).kind).toBe("done");
  });

  it("does not stop the restart of a dead node, or a recovery", async () => {
    await using world = await open(balancer + groupsOf("mg[1:3]", "node[1:2]"));
    world.set({ broken: "balancer" });
    world.change(({ machines }) => ({ machines: { ...machines, node1: { ...machines["node1"], isEngineOff: true } } }));
    await world.wait(60_000);
    expect((await world.restart(["node1"])).kind).toBe("done");
    world.change(({ machines: { mg1: _, mg2: __, node1: ___, ...machines } }) => ({ machines }));
    await world.wait(60_000);
    const options = { givenUp: [], verifyMs: 60_000, steadyMs: 0 };
    expect((await world.with((one) => one.recover(options, signal))).failures).toEqual([]);
  });
});

describe("the watcher", () => {
  const hang = { isEngineOff: true, isSilent: true };
  async function watched(text) {
    const cluster = await openWatched(text);
    cluster.change(serving(["node2"]));
    await cluster.minutes(1);
    await cluster.ann.up();
    cluster.news();
    return cluster;
  }

  it("takes a node out while it is down, and takes no lock while nothing differs", async () => {
    await using cluster = await watched(balancer + dns("www: workers") + groups);
    await using _ = cluster.ann.watch();
    const locks = new Set();
    cluster.faults.onCall = () => locks.add(Object.values(cluster.world().swarms)[0].labels["belt.lock"]);
    await cluster.minutes(11);
    expect(locks.size).toBe(1);
    cluster.set("node1", hang);
    await cluster.minutes(2);
    expect(stepsIn(cluster.news())).toBe("target out node1, dns www: node2, quiet node1");
    cluster.set("node1", { isEngineOff: false, isSilent: false });
    await cluster.minutes(2);
    expect(stepsIn(cluster.news())).toMatch(/target in node1, dns www: node1 node2, healthy node1$/);
  });

  it("heals a machine although a hook fails and the balancer does not answer", async () => {
    await using cluster = await watched(
      hooks + balancer + groups.replace("role: worker", "role: worker, heal: replace"),
    );
    await using _ = cluster.ann.watch();
    await cluster.minutes(2);
    cluster.change(() => ({ traffic: { broken: "balancer", failingHook: "beforeDrain node1" } }));
    cluster.faults.onCall = () => {
      const own = cluster.world().machines["node1"];
      if (own?.machine.id === first && !own.isEngineOff) cluster.set("node1", hang);
    };
    const first = cluster.world().machines["node1"].machine.id;
    await cluster.minutes(25);
    expect(stepsIn(cluster.news())).toBe(
      "beforeDrain node1 restart, restart node1, beforeDrain node1 remove, remove node1, join node1",
    );
    cluster.change(() => ({ traffic: {} }));
    await cluster.minutes(6);
    expect(stepsIn(cluster.news())).toBe(`target gone node1, ${back("node1", "join")}`);
  });

  it("adds an extra once it has joined, and drains it before it goes", async () => {
    const scaling = groups.replace('2]"', '2]", extra: node3');
    await using cluster = await watched(hooks + balancer + scaling);
    await using _ = cluster.ann.watch();
    cluster.serve("batch", 3, { cpus: 4, constraints: ["node.role==worker"] });
    await cluster.minutes(3);
    expect(stepsIn(cluster.news())).toBe(joined("node3"));
    cluster.serve("batch", 0);
    await cluster.minutes(15);
    expect(stepsIn(cluster.news())).toBe(removed("node3").replace("pause node3, ", ""));
  });
});

describe("a group that takes another's place", () => {
  const text = (group, machines) =>
    (balancer + dns("www: workers") + groupsOf("mg1", machines)).replaceAll("workers", group);
  const global = serving(["node1"], { mode: "host", isGlobal: true });

  it("is healthy before the old one is drained, which goes only after the TTL", async () => {
    await using world = await open(text("workers", "node1"), global);
    await world.describe(text("green", "node2"));
    const between = world.stopwatch();
    expect((await world.up(true)).kind).toBe("done");
    expect(world.steps()).toMatch(/healthy node2, target out node1, dns www: node2, quiet node1, .*drain node1/);
    expect(between("dns www: node2", "drain node1")).toBeGreaterThanOrEqual(60);
  });

  it("leaves the old one serving while it fails its checks, however often up runs", async () => {
    await using world = await open(text("workers", "node1"), global);
    await world.describe(text("green", "node2"));
    world.set({ failing: ["node2"] });
    expect((await world.up(true)).kind).toBe("partial");
    await expect(world.up(true)).rejects.toMatchObject({ code: "guard.unhealthy" });
    expect(world.targets()).toContain("node1");
  });

  it("is a risk and a warning in the plan if it is empty", async () => {
    await using world = await open(balancer + groups);
    await world.describe(`${balancer.replace("workers", "green")}${groups}  green: { role: worker, machines: "" }\n`);
    const plan = await world.with((one) => one.plan({ checked: true, inspect: true }, signal));
    expect(plan.changes).toMatchObject([{ reason: "stop sending traffic to the group workers", risk: "cuts-traffic" }]);
    expect(JSON.stringify(plan)).toContain("the balancer has no target");
  });
});

it("keeps a machine whose address is in a record that belt may not change", async () => {
  await using world = await open(dns("www: workers") + groups);
  world.change(({ records }) => ({ records: records.map((set) => ({ ...set, isSpecial: set.type === "A" })) }));
  const { failures } = await world.remove("node2").catch((error) => ({ failures: [{ error }] }));
  expect(failures[0].error.message).toContain("has settings that belt did not make");
  expect(world.steps()).toBe("");
});

it("replaces the only manager and all workers with machines of other names", async () => {
  await using world = await open(balancer + groups);
  await world.describe(balancer + groupsOf("mg2", "node3"));
  expect(await world.up(true)).toMatchObject({ kind: "done", failures: [] });
  expect(Object.keys(world.world().machines).sort()).toEqual(["mg2", "node3"]);
  expect(world.targets()).toEqual(["node3"]);
});
