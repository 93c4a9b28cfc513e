import { describe, expect, it, vi } from "vitest";
import { PictureSource } from "../../src/core/health/picture-source.ts";
import { volumePath } from "../support/world/storage.ts";
import "../../src/core/health/last-change.ts"; // virtual time does not wait for code that is being loaded
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";
import { withHost, withSwarm } from "../support/swarm/state.ts";

const { signal } = new AbortController();
const onWorkers = ["node.role==worker"];
const exit1 = "task: non-zero exit (1)";

async function open(
  tasks = [{ on: "node1", service: "api", constraints: onWorkers }],
  own = {},
  text = groupsOf("mg1", "node[1:3]"),
) {
  const world = await openInWorld(text, { hasPower: true }, memoryStore(), own);
  await world.up();
  world.change(() => ({ tasks }));
  await world.wait(60_000);
  world.news();
  const swarm = () => Object.values(world.world().swarms)[0];
  const change = (some) => world.change((now) => withSwarm(now, Object.keys(now.swarms)[0], some));
  const node = (name) => swarm().nodes.find(({ on }) => on === name);
  return {
    ...world,
    node,
    swarm,
    changeSwarm: change,
    /** Lets time pass, in the swarm too. */
    pass: async (ms) => {
      await world.wait(ms);
      world.change(() => ({ nowMs: world.now() }));
    },
    /** The service's tasks on these machines exit after a while. */
    crash: (service, names, runMs = 1000) =>
      change({
        behaviors: names.map((name) => ({ serviceId: `id-${service}`, nodeId: node(name).id, crash: exit1, runMs })),
      }),
    monitor: (seconds) => {
      const { spec, version } = swarm().services["id-api"];
      change({ services: { "id-api": { version, spec: { ...spec, UpdateConfig: { Monitor: seconds * 1e9 } } } } });
    },
    notes: () => world.events.flatMap((event) => (event.event === "note" ? event.message : [])).join("\n"),
    evacuate: (force = false) =>
      world.with((one) => one.nodes.evacuate(["node1"], { force, deadlineMs: 60_000 }, signal)),
    restart: (names, options = {}) => world.with((one) => one.machines.restart(names, options, signal)),
    conditions: () => world.with(async (one) => one.health(await one.observe({ swarm: true }, signal), {}, signal)),
  };
}

/** A command throws, or reports a machine's failure. */
const errorOf = (command) =>
  command.then(
    ({ failures }) => failures[0]?.error,
    (error) => error,
  );

describe("a moved task that exits after a second", () => {
  const nodeChange = (kind) => (one) => one.nodes.change(["node1"], { change: { kind } }, signal);
  it.for([
    ["evacuate", (one) => one.nodes.evacuate(["node1"], { force: false, deadlineMs: 60_000 }, signal)],
    ["swarm drain", nodeChange("drain")],
    ["swarm leave", nodeChange("leave")],
    ["rm", (one) => one.machines.remove(["node1"], accepting, signal)],
    ["upgrade engine", (one) => one.machines.upgrade(["node1"], { ...accepting, what: "engine" }, signal)],
  ])("fails %s, which opens the node again and leaves its machine alone", async ([command, run]) => {
    // The scheduler prefers the emptiest node. Among equals, the order in which they joined would decide.
    const others = ["node2", "node3"].map((on) => ({ on, service: "web" }));
    await using world = await open([{ on: "node1", service: "api", constraints: onWorkers }, ...others]);
    world.crash("api", ["node2", "node3"]);
    const { code, message } = await errorOf(world.with(run));
    expect(code, message).toBe("change.harmful");
    expect(message).toBe(
      `after belt ${command} changed node1, api runs 0 of 1 tasks: ${exit1}\nbelt has taken back the drain of node1, and that has mended it`,
    );
    expect(world.node("node1").availability).toBe("active");
    expect(world.news().filter((entry) => /^(install|leave|remove) /.test(entry))).toEqual([]);
    expect((await world.with((one) => one.plan({}, signal))).changes).toEqual([]);
  });

  it.for([
    ["--force", {}, true],
    ["--allow-outage", { allowOutage: true }, false],
  ])("is only reported with %s", async ([_, own, force]) => {
    await using world = await open(undefined, own);
    world.crash("api", ["node2", "node3"]);
    expect((await world.evacuate(force)).kind).toBe("done");
    expect(world.node("node1").availability).toBe("drain");
    expect(world.notes()).toContain("now api runs 0 of 1 tasks");
  });

  it("halts a restart before the next machine, and is no evidence against the first", async () => {
    await using world = await open();
    world.crash("api", ["node2", "node3"]);
    world.watch(() => {
      if (!world.world().ledger.includes("restart node1")) return;
      world.watch(() => {});
      world.crash("api", ["node1", "node2", "node3"]);
    });
    const { message } = await errorOf(world.restart(["node1", "node2"]));
    expect(message).toBe(`node1 is back, but api runs 0 of 1 tasks: ${exit1}`);
    expect(world.news().filter((entry) => entry.startsWith("restart "))).toEqual(["restart node1"]);
  });
});

it.for([
  ["fails an upgrade if its successor crashes", "upgrade", ["node1"], "change.harmful", false],
  ["passes an upgrade if its successor runs", "upgrade", [], undefined, false],
  ["fails the restart that repairs the node if its successor crashes", "restart", ["node1"], "change.harmful", false],
  ["is only named after that restart if it had not proven itself", "restart", ["node1"], undefined, true],
  ["is not named after a restart if its successor runs", "restart", [], undefined, false],
])("a task that ran on while its node was down %s", async ([_, command, crashesOn, code, isNamed]) => {
  await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
  if (isNamed) world.monitor(120);
  world.changeSwarm({ missed: [world.node("node1").id] });
  await world.wait(30_000);
  world.watch(() => {
    if (!world.world().ledger.some((entry) => /^(install|restart) node1/.test(entry))) return;
    world.watch(() => {});
    world.changeSwarm({ missed: [] });
    world.crash("api", crashesOn);
  });
  const error = await errorOf(
    world.with((one) => one.machines[command](["node1"], { ...accepting, what: "engine" }, signal)),
  );
  expect(error?.code, error?.message).toBe(code);
  expect(world.node("node1").status).toBe("ready");
  expect(/api may have served on node1 until this command/.test(world.notes()), world.notes()).toBe(isNamed);
  expect(world.notes()).not.toContain("already lacked");
});

describe.for([
  ["restart", (one) => one.machines.restart(["node1"], {}, signal)],
  ["rm", (one) => one.machines.remove(["node1"], accepting, signal)],
])("%s of a down node whose task ran on", ([command, change]) => {
  const run = (world) => errorOf(world.with(change));

  it("fails if that was the last good task, although its successors were crashing before", async () => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node[1:2]"));
    world.changeSwarm({ missed: [world.node("node1").id] });
    world.crash("api", ["node1", "node2"]);
    // Between two crashes.
    do await world.pass(31_000);
    while (world.swarm().tasks.filter(({ state }) => state === "running").length > 1);
    expect((await run(world))?.message).toContain(`after belt ${command} changed node1, api runs 0 of 1 tasks`);
    expect(world.news()).not.toContain("remove node1");
  });

  it("passes if a successor runs elsewhere", async () => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node[1:2]"));
    world.changeSwarm({ missed: [world.node("node1").id] });
    await world.pass(60_000);
    expect(await run(world)).toBeUndefined();
    expect(world.notes()).not.toContain("api");
  });
});

it("watches a task for its update_config.monitor", async () => {
  await using world = await open();
  world.monitor(20);
  world.crash("api", ["node2", "node3"], 15_000);
  expect((await errorOf(world.evacuate())).code).toBe("change.harmful");
});

it("a later crash shows as a crash loop with the change before it, until a task outlives the others", async () => {
  await using world = await open();
  world.crash("api", ["node2", "node3"], 40_000);
  expect((await world.evacuate()).kind).toBe("done");
  await world.wait(150_000);
  expect(await world.conditions()).toMatchObject([
    {
      code: "services.crash-loop",
      kind: "warning",
      what: expect.stringContaining("last change before that: belt evacuate"),
    },
  ]);
  world.crash("api", []);
  await world.wait(60_000);
  expect(await world.conditions()).toEqual([]);
});

describe("a crash loop is", () => {
  const isReported = async (world) => (await world.conditions()).some(({ code }) => code === "services.crash-loop");
  /** Ends the task of api with an error after it has run for so many seconds, and waits for its successor. */
  async function endAfter(world, seconds, error, isRestart = true) {
    await world.pass(seconds * 1000);
    if (isRestart) world.changeSwarm({ registeredAt: { [world.node("node1").id]: world.now() - 2000 } });
    changeTask(world, "node1", { state: "failed", error, sinceMs: world.now() });
    await world.pass(8000);
  }
  const [terminated, lost] = ["task: non-zero exit (143)", "task: non-zero exit (255)"];

  it.for([
    ["not three restarts of the engine or the machine", 300, [terminated, "No such container: api.1.x", lost], false],
    ["three crashes that are as far apart", 300, [exit1, "task: non-zero exit (137)", exit1], true],
    ["three failed health checks", 300, Array(3).fill(`${terminated}: dockerexec: unhealthy container`), true],
    ["a program that keeps exiting with 255 soon after its start", 20, [lost, lost, lost], true],
  ])("%s", async ([_, seconds, errors, isLoop]) => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
    for (const error of errors) await endAfter(world, seconds, error);
    expect(await isReported(world)).toBe(isLoop);
  });

  it("a program that seldom exits as if it were stopped, on a node that stays connected", async () => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
    for (const error of [terminated, lost, terminated]) await endAfter(world, 300, error, false);
    expect(await isReported(world)).toBe(true);
  });

  it("not revived by a later restart", async () => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
    for (let count = 0; count < 3; count++) await endAfter(world, 20, exit1);
    expect(await isReported(world)).toBe(true);
    await endAfter(world, 600, terminated);
    expect(await isReported(world)).toBe(false);
  });
});

it("refuses to drop a label that a service needs, and puts it back if the guard was lifted", async () => {
  const withLabel = groupsOf("mg1", "node1").replace("role: worker", "role: worker, labels: { disk: ssd }");
  await using world = await open(
    [{ on: "node1", service: "db", constraints: ["node.labels.disk==ssd"] }],
    {},
    withLabel,
  );
  await world.describe(groupsOf("mg1", "node1"));
  const up = (allowDataLoss) => world.with((one) => one.up({ ...accepting, allowDataLoss }, signal));
  expect((await errorOf(up(false))).message).toContain("db would stop: no node would satisfy node.labels.disk==ssd");
  expect(await world.conditions()).toEqual([]);
  expect((await errorOf(up(true))).message).toMatch(
    /db runs 0 of 1 tasks: no suitable node.*\nbelt has taken back the change of labels on node1, and that has mended it/,
  );
  await world.describe(withLabel);
  expect((await world.up()).kind).toBe("unchanged");
});

it("takes a service's only node away with --allow-outage", async () => {
  await using world = await open(undefined, { allowOutage: true }, groupsOf("mg[1:2]", "node1"));
  await world.with((one) => one.nodes.change(["node1"], { ...accepting, change: { kind: "promote" } }, signal));
  expect(world.node("node1").role).toBe("manager");
});

it("names the command that gives a service's only node its role back", async () => {
  await using world = await open(undefined, {}, groupsOf("mg[1:2]", "node1"));
  const change = (kind) =>
    world.with((one) => one.nodes.change(["node1"], { ...accepting, allowDataLoss: true, change: { kind } }, signal));
  expect((await errorOf(change("promote"))).hint).toBe("belt swarm demote node1");
  expect((await change("demote")).kind).toBe("done");
  await world.wait(10_000);
  expect(await world.conditions()).toEqual([]);
});

describe("a change that would send a service away from its data", () => {
  const db = { on: "node1", service: "db", volumes: ["rows"], constraints: ["node.labels.old!=yes", ...onWorkers] };
  const label = { kind: "label", set: { old: "yes" }, drop: [] };
  const apply = (world, change, options = {}) =>
    world.with((one) => one.nodes.change(["node1"], { ...accepting, change, ...options }, signal));

  it.for([label, { kind: "promote" }])("is refused for $kind, unless the loss is allowed", async (change) => {
    await using world = await open([db], {}, groupsOf("mg[1:2]", "node[1:3]"));
    expect((await errorOf(apply(world, change))).message).toMatch(
      /^db would no longer fit on node1, and could start on node\[2:3] without volume rows/,
    );
    expect(world.news()).toEqual([]);
    await apply(world, change, { allowDataLoss: true });
    expect(world.notes()).toMatch(/db has moved to \w+, but its data has stayed on node1/);
    expect(await world.conditions()).toMatchObject([{ code: "backup.volumes-unset", kind: "warning" }]);
  });

  it("is refused by up", async () => {
    await using world = await open([{ ...db, constraints: ["node.labels.old!=yes"] }]);
    await world.describe(groupsOf("mg1", "node[1:3]").replace("role: worker", 'role: worker, labels: { old: "yes" }'));
    expect((await errorOf(world.up())).message).toContain("could start on mg1 without volume rows");
  });

  it("passes if the next node has a copy, unless that has another last write", async () => {
    await using world = await open(
      [db, { on: "node2", service: "copier", volumes: ["rows"] }],
      {},
      groupsOf("mg1", "node[1:2]"),
    );
    const write = (name, written) =>
      world.change((now) => withHost(now, name, { paths: { [volumePath("rows")]: { kiB: 1024, written } } }));
    write("node1", 1_800_000_000);
    expect((await errorOf(apply(world, label))).code).toBe("guard.data");
    write("node2", 1_800_000_060);
    expect((await errorOf(apply(world, label))).code).toBe("guard.data");
    write("node2", 1_800_000_000);
    expect(await errorOf(apply(world, label))).toBeUndefined();
  });
});

it("a task that fits on no other node ends as announced", async () => {
  await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
  expect((await world.evacuate()).kind).toBe("done");
  expect(world.notes()).toMatch(/api runs 0 of 1 tasks: no suitable node.*as requested/);
});

/** Lets time pass until a task runs on the machine, or none does. */
async function awaitTask(world, name, runs) {
  const isThere = ({ nodeId, state }) => nodeId === world.node(name).id && state === "running";
  for (let steps = 0; world.swarm().tasks.some(isThere) !== runs; steps++) {
    expect(steps).toBeLessThan(500);
    await world.pass(500);
  }
}

/** A global service that runs well on node1, and keeps crashing on node2. */
async function openWithBadNode(seconds) {
  const tasks = ["node1", "node2"].map((on) => ({ on, service: "api", constraints: onWorkers }));
  const world = await open(tasks, {}, groupsOf("mg1", "node[1:2]"));
  const { spec, version } = world.swarm().services["id-api"];
  world.changeSwarm({
    services: { "id-api": { version, spec: { ...spec, Mode: { Global: {} } } } },
    tasks: world.swarm().tasks.map((task) => ({ ...task, slot: 0 })),
  });
  world.crash("api", ["node2"], seconds * 1000);
  await world.pass(100_000);
  return world;
}

/** Runs `strike` once the ledger has this entry. */
function upon(world, entry, strike) {
  const earlier = world.world().ledger.length;
  world.watch(() => {
    if (!world.world().ledger.slice(earlier).includes(entry)) return;
    world.watch(() => {});
    strike();
  });
}

const bornAt = (ms) => ({ createdMs: ms - 1000, sinceMs: ms });

/** Changes the task that runs on a machine. */
function changeTask(world, name, some) {
  const isThere = ({ nodeId, state }) => nodeId === world.node(name).id && state === "running";
  world.changeSwarm({ tasks: world.swarm().tasks.map((task) => (isThere(task) ? { ...task, ...some } : task)) });
}

/** Gives api a restart policy, without replacing its tasks. */
function restartTasks(world, RestartPolicy) {
  const { spec, version } = world.swarm().services["id-api"];
  const TaskTemplate = { ...spec.TaskTemplate, RestartPolicy };
  world.changeSwarm({
    services: { "id-api": { version, spec: { ...spec, TaskTemplate } } },
    tasks: world.swarm().tasks.map((task) => ({ ...task, template: TaskTemplate })),
  });
}

/**
 * A task that has run for long on node2 crashes during the hold after a restart. Its successors go to node1, until the scheduler gives
 * that up after so many failures. They crash on the machines that are named.
 */
async function openWithStray(crashesOn, tries) {
  const world = await open([{ on: "node2", service: "api", constraints: onWorkers }], {}, groupsOf("mg1", "node[1:2]"));
  await world.pass(600_000);
  const placeOn = (name) => {
    const nodes = world.swarm().nodes.map((one) => ({ ...one, availability: one.on === name ? "active" : "pause" }));
    world.changeSwarm({ nodes });
  };
  world.watch(() => {
    if (!world.notes().includes("services must stay up")) return;
    world.watch(() => {});
    placeOn("node1");
    world.crash("api", crashesOn);
    changeTask(world, "node2", { state: "failed", error: exit1, sinceMs: world.now() });
    const failed = new Set();
    world.watch(() => {
      for (const { id, state } of world.swarm().tasks) if (state === "failed") failed.add(id);
      if (failed.size <= tries) return;
      world.watch(() => {});
      placeOn("node2");
      const move = (task) => (task.desired === "shutdown" ? task : { ...task, nodeId: world.node("node2").id });
      world.changeSwarm({ tasks: world.swarm().tasks.map(move) });
    });
  });
  return world;
}

describe("earlier crashes are no excuse", () => {
  /** Makes the tasks of api exit after three seconds on each machine that is restarted from now on. */
  const breakRestarted = (world, onChange = () => {}) => {
    const earlier = world.world().ledger.length;
    let broken = [];
    world.watch(() => {
      onChange();
      const entries = world.world().ledger.slice(earlier);
      const names = entries.flatMap((entry) => /^restart (\w+)/.exec(entry)?.[1] ?? []);
      if (names.length === broken.length) return;
      broken = names;
      world.crash("api", broken, 3000);
    });
  };

  it("if they began on a machine that the same command had changed", async () => {
    await using world = await open([{ on: "node2", service: "api", constraints: onWorkers }]);
    // A real scheduler gives up the nodes where a task keeps failing, so that api finds refuge on the last one.
    const giveUp = (node) => (/node[12]/.test(node.on) ? { ...node, availability: "pause" } : node);
    breakRestarted(world, () => {
      const { tasks, nodes } = world.swarm();
      const hasFailedTwice = tasks.filter(({ state }) => state === "failed").length >= 2;
      if (
        hasFailedTwice &&
        world.node("node1").availability === "active" &&
        world.world().ledger.includes("activate node2")
      )
        world.changeSwarm({ nodes: nodes.map(giveUp) });
    });
    const error = await errorOf(world.restart(["node1", "node2", "node3"]));
    expect(world.news()).toContain("restart node3");
    expect(error?.message ?? world.notes()).toMatch(/^tasks of api fail on node3 since it was changed/);
  });

  it.for([0, 2, 4, 6, 8])("for the next command to go on, at second %i of the loop", async (second) => {
    await using world = await open([{ on: "node1", service: "api", constraints: ["node.id==node1-id"] }]);
    breakRestarted(world);
    expect((await errorOf(world.restart(["node1"]))).message).toMatch(/^tasks of api fail on node1/);
    world.watch(() => {});
    await world.pass(second * 1000);
    world.news();
    expect(await errorOf(world.restart(["node2"]))).toMatchObject({ code: "guard.unhealthy" });
    expect(world.news()).toEqual([]);
    world.crash("api", []);
    await awaitTask(world, "node1", true);
    expect(await errorOf(world.restart(["node2"]))).toBeUndefined();
  });

  it("and the way to test the machine again needs no power switch", async () => {
    await using world = await open([{ on: "node1", service: "api", constraints: ["node.id==node1-id"] }]);
    breakRestarted(world);
    await errorOf(world.restart(["node1"]));
    world.watch(() => {});
    const { message } = await errorOf(world.restart(["node2"]));
    expect(message).toContain("to test the machine again: belt restart --engine node1");
    world.crash("api", []);
    expect(await errorOf(world.restart(["node1"], { engineOnly: true }))).toBeUndefined();
    expect(await errorOf(world.restart(["node2"]))).toBeUndefined();
  });

  it.for([
    [20, 30],
    [50, 60],
  ])("for the next command to go on, if tasks last %i s and the hold was %i s", async ([seconds, hold]) => {
    await using world = await open([{ on: "node1", service: "api", constraints: ["node.id==node1-id"] }]);
    upon(world, "restart node1", () => world.crash("api", ["node1"], seconds * 1000));
    expect((await errorOf(world.restart(["node1"], { holdMs: hold * 1000 }))).message).toMatch(/api/);
    for (const runs of [false, true]) await awaitTask(world, "node1", runs);
    world.news();
    expect(await errorOf(world.restart(["node2"]))).toMatchObject({ code: "guard.unhealthy" });
    expect(world.news()).toEqual([]);
    world.crash("api", []);
    await awaitTask(world, "node1", true);
    expect(await errorOf(world.restart(["node2"]))).toBeUndefined();
  });

  it("for a replica that has run well for only a few seconds", async () => {
    await using world = await openWithBadNode(2);
    changeTask(world, "node1", bornAt(world.now() - 10_000));
    upon(world, "restart node1", () => world.crash("api", ["node1", "node2"], 2000));
    const error = await errorOf(world.restart(["node1"]));
    expect(error?.message ?? world.notes()).toMatch(/^tasks of api fail on node1 since it was changed/);
  });

  it.for([
    ["evacuate", "drain node1", /^after belt evacuate changed node1, api runs/],
    ["restart", "restart node1", /^node1 is back, but api runs/],
  ])("for a failed %s, if another replica crashes once meanwhile", async ([command, entry, text]) => {
    const on = (name) => ({ on: name, service: "api", constraints: onWorkers });
    await using world = await open([on("node1"), on("node3")]);
    upon(world, entry, () => {
      world.changeSwarm({ behaviors: [{ serviceId: "id-api", slot: 1, crash: exit1, runMs: 1000 }] });
      changeTask(world, "node3", { state: "failed", error: exit1, sinceMs: world.now() });
    });
    const error = await errorOf(command === "restart" ? world.restart(["node1"]) : world.evacuate());
    expect(error?.message ?? world.notes()).toMatch(text);
  });

  it("for a failed evacuation, if another replica crashes and is not replaced", async () => {
    await using world = await open(["node1", "node3"].map((on) => ({ on, service: "api", constraints: onWorkers })));
    restartTasks(world, { Condition: "on-failure", MaxAttempts: 3 });
    world.crash("api", ["node2"]);
    upon(world, "drain node1", () =>
      changeTask(world, "node3", { state: "failed", attempts: 3, error: exit1, sinceMs: world.now() }),
    );
    const error = await errorOf(world.evacuate());
    expect(error?.message ?? world.notes()).toMatch(/^after belt evacuate changed node1, api runs/);
  });

  it.for([
    ["stay there", Number.POSITIVE_INFINITY, /^node1 is back, but api runs 0 of 1 tasks/],
    ["run well elsewhere in the end", 5, /^tasks of api fail on node1 since it was changed/],
  ])("for the successors of a crashed task that fail only on the changed machine, and %s", async ([_, tries, text]) => {
    await using world = await openWithStray(["node1"], tries);
    const error = await errorOf(world.restart(["node1"], { holdMs: 30_000 }));
    expect(error?.message ?? world.notes()).toMatch(text);
  });

  it("if the service has run for minutes since", async () => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
    world.crash("api", ["node1"], 1_200_000);
    await world.wait(3_000_000);
    breakRestarted(world);
    const error = await errorOf(world.restart(["node1"]));
    expect(error?.message ?? world.notes()).toMatch(/^tasks of api fail on node1 since it was changed/);
  });

  it.for([
    ["a new leader", (world) => ({ ledFrom: world.now() })],
    ["their node's return", (world) => ({ registeredAt: { [world.node("node2").id]: world.now() } })],
  ])("if they are long past, and Docker has stamped them anew after %s", async ([_, restamped]) => {
    await using world = await open(
      [{ on: "node1", service: "api", constraints: onWorkers }],
      {},
      groupsOf("mg1", "node[1:2]"),
    );
    const placeOn = (name) =>
      world.changeSwarm({
        nodes: world
          .swarm()
          .nodes.map((node) => ({ ...node, availability: [name, "mg1"].includes(node.on) ? "active" : "pause" })),
      });
    placeOn("node1");
    world.crash("api", ["node1", "node2"], 20_000);
    for (const runs of [false, true, false, true]) await awaitTask(world, "node1", runs);
    placeOn("node2");
    await awaitTask(world, "node2", true);
    placeOn("node1");
    world.crash("api", ["node2"], 20_000);
    await awaitTask(world, "node1", true);
    await world.pass(600_000);
    world.changeSwarm(restamped(world));
    expect((await world.conditions()).map(({ code }) => code)).not.toContain("services.crash-loop");
    breakRestarted(world);
    const error = await errorOf(world.restart(["node1"]));
    expect(error?.message ?? world.notes()).toMatch(/^tasks of api fail on node1 since it was changed/);
  });

  it.for([0, 2])("if a task that had run for long crashed seconds ago, and %i did so before it", async (earlier) => {
    await using world = await open(undefined, {}, groupsOf("mg1", "node1"));
    world.crash("api", ["node1"], 120_000);
    for (let count = 0; count <= earlier; count++)
      for (const runs of [false, true]) await awaitTask(world, "node1", runs);
    await world.pass(3500);
    breakRestarted(world);
    const error = await errorOf(world.restart(["node1"]));
    expect(error?.message ?? world.notes()).toMatch(/^tasks of api fail on node1 since it was changed/);
  });

  it("if the command has cut short the successor of a task that had run for long", async () => {
    await using world = await open(
      [{ on: "node2", service: "api", constraints: onWorkers }],
      {},
      groupsOf("mg1", "node[1:2]"),
    );
    const pause = (name) =>
      world.changeSwarm({
        nodes: world.swarm().nodes.map((node) => ({ ...node, availability: node.on === name ? "pause" : "active" })),
      });
    pause("node1");
    world.crash("api", ["node2"], 120_000);
    for (const runs of [false, true]) await awaitTask(world, "node2", runs);
    pause("node2");
    await awaitTask(world, "node1", true);
    pause("");
    breakRestarted(world);
    const error = await errorOf(world.restart(["node1", "node2"]));
    expect(error?.message ?? world.notes()).toMatch(/^node2 is back, but api runs 0 of 1 tasks/);
  });

  it.for([
    [2, "runs", /^tasks of api fail on node1 since it was changed/],
    [20, "runs", /^tasks of api fail on node1 since it was changed/],
    [20, "is down", /api runs 0 of 1 tasks/],
  ])("for the replicas that ran well, if another crashes every %i s and %s now", async ([seconds, state, text]) => {
    await using world = await openWithBadNode(seconds);
    await awaitTask(world, "node2", state === "runs");
    const { behaviors } = world.swarm();
    world.watch(() => {
      if (!world.world().ledger.includes("restart node1")) return;
      world.watch(() => {});
      world.changeSwarm({
        behaviors: [...behaviors, { ...behaviors[0], nodeId: world.node("node1").id, runMs: 3000 }],
      });
    });
    const error = await errorOf(world.restart(["node1"]));
    expect(error?.message ?? world.notes()).toMatch(text);
  });
});

describe("replicas that ran for long, and whose successors crash on every machine after the hold", () => {
  const workers = ["node1", "node2", "node3", "node4", "node5"];
  async function openDoomed(count, seconds, ageMs = 600_000) {
    const tasks = workers.slice(0, count).map((on) => ({ on, service: "api", constraints: onWorkers }));
    const world = await open(tasks, {}, groupsOf("mg1", "node[1:5]"));
    await world.pass(ageMs);
    const spares = world.swarm().tasks.map(({ id }) => id);
    world.changeSwarm({ behaviors: [{ serviceId: "id-api", crash: exit1, runMs: seconds * 1000, spares }] });
    return world;
  }

  it.for([
    [1, 10, 5],
    [1, 25, 5],
    [1, 15, 1],
    [3, 25, 5],
  ])("stop a rollout: %i of them, after %i s, with a task history of %i", async ([count, seconds, history]) => {
    await using world = await openDoomed(count, seconds);
    world.changeSwarm({ spec: { ...world.swarm().spec, Orchestration: { TaskHistoryRetentionLimit: history } } });
    const error = await errorOf(world.restart(workers, { holdMs: 8000 }));
    expect(error?.message ?? world.notes()).toMatch(/^node\d is back, but (api runs|the new tasks of api have not)/);
    expect(world.news()).not.toContain("restart node5");
    expect(world.notes()).not.toContain("ended by itself");
  });

  it.for([5, 290])(
    "only delay it if the next task, which starts %i s later, outlives the one that crashed",
    async (delay) => {
      await using world = await openDoomed(1, 25);
      restartTasks(world, { Condition: "any", Delay: delay * 1e9 });
      world.watch(() => {
        if (!world.swarm().tasks.some(({ state }) => state === "failed")) return;
        world.watch(() => {});
        world.crash("api", []);
      });
      expect(await errorOf(world.restart(workers, { holdMs: 8000 }))).toBeUndefined();
      expect(world.notes()).toContain("the new tasks of api have not stayed up for 38 s after a crash");
      expect(world.notes()).not.toContain("too early to tell");
    },
  );

  it("stop it if that late task crashes too", async () => {
    await using world = await openDoomed(1, 25);
    restartTasks(world, { Condition: "any", Delay: 290e9 });
    const error = await errorOf(world.restart(workers, { holdMs: 8000 }));
    expect(error?.message).toMatch(/^node\d is back, but api runs 0 of 1 tasks: .*exit \(1\)/);
  });

  describe("and after more than two minutes", () => {
    async function restartAround(ageMs) {
      await using world = await openDoomed(1, 150, ageMs);
      const error = await errorOf(world.restart(workers, { holdMs: 100_000 }));
      return { error, notes: world.notes() };
    }

    it("stop a rollout at the second crash", async () => {
      const { error, notes } = await restartAround(86_400_000);
      expect(error?.message ?? notes).toMatch(
        /api runs 0 of 1|the new tasks of api have not stayed up for 22\d s after/,
      );
    });

    it("are named at its end if the first task had not run much longer", async () => {
      const { error, notes } = await restartAround(120_000);
      expect(error).toBeUndefined();
      expect(notes).toMatch(/a task of api that this command started has crashed after 15\d s, .* belt ps api/);
    });
  });
});

describe("no command fails for", () => {
  const two = [
    { on: "node1", service: "api", constraints: onWorkers },
    { on: "mg1", service: "cron", constraints: ["node.role==manager"] },
  ];

  it.for([0, 1, 2, 3, 4, 5, 6, 7])("a service that was crashing already, at second %i of its cycle", async (second) => {
    await using world = await open();
    world.crash("api", ["node1", "node2", "node3"], 2000);
    await world.wait(30_000 + second * 1000);
    expect(await errorOf(world.restart(["node1", "node2", "node3"]))).toBeUndefined();
  });

  it.for([
    [20, 0],
    [45, 0],
    [100, 120],
  ])("a service that was crashing every %i s already, with a hold of %i s", async ([seconds, hold]) => {
    await using world = await open();
    world.crash("api", ["node1", "node2", "node3"], seconds * 1000);
    await world.wait(3500 * (seconds + 6));
    expect(await errorOf(world.restart(["node1", "node2", "node3"], { holdMs: hold * 1000 }))).toBeUndefined();
  });

  it.for([0, 2, 4, 6].flatMap((second) => [2, 20].map((seconds) => [seconds, second])))(
    "a replica that was crashing every %i s beside one that ran well, at second %i",
    async ([seconds, second]) => {
      await using world = await openWithBadNode(seconds);
      await world.wait(second * 1000);
      for (const names of [["node1", "node2"], ["node2"], ["node1"]])
        expect(await errorOf(world.restart(names))).toBeUndefined();
    },
  );

  it.for([0, 15, 30, 45, 60])("replicas that were crashing with a long restart delay, at second %i", async (second) => {
    await using world = await open(["node1", "node2"].map((on) => ({ on, service: "api", constraints: onWorkers })));
    const { spec, version } = world.swarm().services["id-api"];
    const TaskTemplate = { ...spec.TaskTemplate, RestartPolicy: { Condition: "any", Delay: 60e9 } };
    world.changeSwarm({ services: { "id-api": { version, spec: { ...spec, TaskTemplate } } } });
    world.crash("api", ["node1"], 3000);
    await world.wait(30_000);
    world.crash("api", ["node1", "node2", "node3"], 3000);
    await world.wait(300_000 + second * 1000);
    expect(await errorOf(world.restart(["node1", "node2", "node3"]))).toBeUndefined();
  });

  it.for([5, 60])("a service that begins to crash everywhere, with a restart delay of %i s", async (delay) => {
    await using world = await open(["node1", "node3"].map((on) => ({ on, service: "api", constraints: onWorkers })));
    restartTasks(world, { Condition: "any", Delay: delay * 1e9 });
    upon(world, "drain node1", () => {
      world.crash("api", ["node1", "node2", "node3"]);
      changeTask(world, "node3", { state: "failed", error: exit1, sinceMs: world.now() });
    });
    expect(await errorOf(world.evacuate())).toBeUndefined();
    expect(world.notes()).toContain("a task ended by itself on node3");
  });

  it("a service that begins to crash everywhere, and is tried on the changed machine first", async () => {
    await using world = await openWithStray(["node1", "node2"], 5);
    expect(await errorOf(world.restart(["node1"], { holdMs: 30_000 }))).toBeUndefined();
    expect(world.notes()).toContain("a task ended by itself on node2");
  });

  it("a crashed task whose successor runs well on the changed machine", async () => {
    await using world = await openWithStray([], 5);
    expect(await errorOf(world.restart(["node1"], { holdMs: 30_000 }))).toBeUndefined();
  });

  it("one crash of a replica on another machine", async () => {
    await using world = await open(["node1", "node3"].map((on) => ({ on, service: "api", constraints: onWorkers })));
    upon(world, "drain node1", () =>
      changeTask(world, "node3", { state: "failed", error: exit1, sinceMs: world.now() }),
    );
    expect(await errorOf(world.evacuate())).toBeUndefined();
  });

  it.for([...[1, 2, 4, 6, 8, 12].map((second) => [8, 0, second]), [20, 30, 17], [20, 30, 31]])(
    "new replicas that all crash after %i s, with a hold of %i s, at second %i",
    async ([seconds, hold, second]) => {
      await using world = await open(["node1", "node3"].map((on) => ({ on, service: "api", constraints: onWorkers })));
      changeTask(world, "node1", bornAt(world.now()));
      changeTask(world, "node3", bornAt(world.now() - 3000));
      world.crash("api", ["node1", "node2", "node3"], seconds * 1000);
      await world.pass(second * 1000);
      expect(await errorOf(world.restart(["node1", "node2", "node3"], { holdMs: hold * 1000 }))).toBeUndefined();
    },
  );

  it("a service that also crashes on another machine, in a swarm that keeps no ended tasks", async () => {
    await using world = await open(["node1", "node3"].map((on) => ({ on, service: "api", constraints: onWorkers })));
    world.changeSwarm({ spec: { ...world.swarm().spec, Orchestration: { TaskHistoryRetentionLimit: 1 } } });
    world.watch(() => {
      if (!world.world().ledger.includes("drain node1")) return;
      world.watch(() => {});
      world.crash("api", ["node1", "node2", "node3"]);
    });
    expect(await errorOf(world.evacuate())).toBeUndefined();
    expect(world.notes()).toContain("a task ended by itself on node3");
  });

  it.for([
    [
      "a service that begins to crash on another machine",
      (world) => world.crash("cron", ["mg1"]),
      "cron runs 0 of 1 tasks",
    ],
    [
      "another machine that dies",
      (world) => world.change((now) => withHost(now, "node3", { isEngineOff: true })),
      "node3 is down",
    ],
  ])("%s, which is mentioned", async ([_, strike, text]) => {
    await using world = await open(two);
    if (text.includes("down")) world.monitor(40);
    world.watch(() => {
      if (!world.world().ledger.includes("drain node1")) return;
      world.watch(() => {});
      strike(world);
    });
    expect(await errorOf(world.evacuate())).toBeUndefined();
    expect(world.notes()).toContain(text);
  });
});

it.for(["services", "managers"])(
  "removes no machine after a drain if the %s were not seen, unless an outage is allowed",
  async (unseen) => {
    for (const allowOutage of [false, true]) {
      await using world = await open(undefined, { allowOutage });
      const { baseline } = PictureSource.prototype;
      using _ = vi.spyOn(PictureSource.prototype, "baseline").mockImplementation(async function (...given) {
        const [seen, services] = [await baseline.apply(this, given), { judged: [], tasks: new Map() }];
        if (unseen === "services") return { ...seen, services: { ...services, error: "no answer" } };
        return { ...seen, services, observed: { ...seen.observed, nodes: undefined, swarmError: "no answer" } };
      });
      const error = await errorOf(world.with((one) => one.machines.remove(["node1"], accepting, signal)));
      expect([error?.code, "node1" in world.world().machines]).toEqual(
        allowOutage ? [undefined, false] : ["guard.unhealthy", true],
      );
    }
  },
);

it("names the missing tasks after another folder's command was killed", async () => {
  await using world = await open();
  world.crash("api", ["node1", "node2", "node3"], 0);
  let labels = null;
  world.watch(() => {
    if (!labels && JSON.stringify(world.swarm().labels).includes("beatMs")) labels = world.swarm().labels;
  });
  await world.evacuate(true);
  world.changeSwarm({ labels });
  await world.wait(600_000);
  await world.up();
  expect(world.notes()).toContain("tasks of api are missing. An interrupted command");
});

it("says that backups are not checked while the cluster file is broken", async () => {
  await using world = await open([{ on: "node1", service: "db", volumes: ["rows"] }]);
  await world.write("groups: [");
  const found = await world.withNamed(async (one) =>
    one.health(await one.observe({ swarm: true }, signal), {}, signal),
  );
  expect(found).toMatchObject([{ code: "backup.unchecked", kind: "warning" }]);
});

it.for([
  [["node1"], {}, "guard.unhealthy"],
  [["node2"], {}, undefined],
  [["node1"], { allowOutage: true }, undefined],
  [["mg1", "node1", "node2", "node3"], {}, undefined],
])("without a manager, a restart of %j with %j ends with %s", async ([names, own, code]) => {
  await using world = await open(undefined, own);
  world.change((now) => withHost(now, "mg1", { isEngineOff: true }));
  const error = await errorOf(world.restart(names, accepting));
  expect(error?.code, error?.message).toBe(code);
  expect((error?.message ?? world.notes()).includes("node1 (api) cannot start again")).toBe(names.includes("node1"));
});

it("a command without changes takes no picture", async () => {
  await using world = await open();
  const calls = [];
  world.watch((call) => calls.push(call));
  expect((await world.up()).kind).toBe("unchanged");
  expect(calls.join()).toContain("/nodes");
  expect(calls.join()).not.toContain("/tasks");
});
