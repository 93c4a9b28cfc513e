import { describe, expect, it } from "vitest";
import { compact } from "../../src/state/journal/compact.ts";
import { JournalFold } from "../../src/state/journal/state.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { withSwarm } from "../support/swarm/state.ts";
import { started } from "../support/world/power.ts";
import type { WorldMachine } from "../support/world/state.ts";
import { volumePath } from "../support/world/storage.ts";

const signal = new AbortController().signal;
const workers = ["node1", "node2", "node3"];
const everything = ["mg1", ...workers];
const web = { on: "node2", service: "web" };
const db = { on: "node2", service: "db", volumes: ["pgdata"] };
const done = { kind: "done" };
const unknown = { code: "guard.data", message: expect.stringContaining("unknown whether node2 holds data") };

async function open(tasks: readonly object[], more = ""): Promise<InWorld> {
  const all = await openInWorld(groupsOf("mg1", "node[1:3]") + more, { hasPower: true });
  await all.up();
  all.change(() => ({ tasks }));
  return all;
}

const power = (all: InWorld, action: "start" | "stop", names: readonly string[], more = {}) =>
  all.with((cluster) => cluster.machines.power(names, { ...accepting, action, ...more }, signal));
const remove = (all: InWorld, name: string, more = {}) =>
  all.with((cluster) => cluster.machines.remove([name], { ...accepting, ...more }, signal));

function changeMachine(all: InWorld, name: string, change: (before: WorldMachine) => Partial<WorldMachine>): void {
  all.change(({ machines }) => ({
    machines: { ...machines, [name]: { ...machines[name], ...change(machines[name]) } },
  }));
}

/** Flips the switch at the provider, without belt. */
function flip(all: InWorld, name: string, to: "on" | "off"): void {
  changeMachine(all, name, ({ machine }) => ({
    machine: to === "on" ? started(machine, all.world()) : { ...machine, state: { kind: "stopped" } },
  }));
}

/** Where a service's tasks are once the swarm has had its time. */
async function placesOf(all: InWorld, name: string): Promise<readonly string[]> {
  await all.wait(120_000);
  all.change(({ nowMs }) => ({ nowMs: nowMs + 120_000 }));
  return all
    .world()
    .tasks.flatMap(({ on, service }) => (service === name ? on : []))
    .sort();
}

describe("removing a stopped machine", () => {
  it.for([0, 120_000])("works %i ms after belt stop found no data on it", async (ms) => {
    await using all = await open([web]);
    await power(all, "stop", ["node2", "node3"]);
    await all.wait(ms);
    await power(all, "stop", ["node2"]);
    expect(await remove(all, "node2")).toMatchObject(done);
    const scaled = await all.with(async (cluster) => {
      const plan = await cluster.planScale([{ group: "workers", to: { names: ["node1"] } }], signal);
      expect(plan.bound).toEqual([]);
      return await cluster.scale(plan, { ...accepting, writesFile: false }, signal);
    });
    expect(scaled).toMatchObject(done);
    expect(Object.keys(all.world().machines).sort()).toEqual(["mg1", "node1"]);
  });

  it("works after the journal was compacted, until a start that was compacted too", async () => {
    await using all = await open([web]);
    const stopsAfterCompaction = async () => {
      await power(all, "stop", ["node1"]);
      await power(all, "start", ["node1"]);
      const records = await all.with(async (cluster) => cluster.state.journal());
      const kept = compact(records, 0);
      expect(kept.length).toBeLessThan(records.length);
      return [...new JournalFold(kept).state.emptyStops.keys()];
    };
    await power(all, "stop", ["node2"]);
    expect(await stopsAfterCompaction()).toEqual(["node2"]);
    await power(all, "start", ["node2"]);
    expect(await stopsAfterCompaction()).toEqual([]);
  });

  it("works for a machine outside the swarm", async () => {
    await using all = await open([], "  boxes: { role: bare, machines: box1 }\n");
    await power(all, "stop", ["box1"]);
    expect(await remove(all, "box1")).toMatchObject(done);
  });

  const stop = (all: InWorld) => power(all, "stop", ["node2"], { allowDataLoss: true });
  it.for<[string, (all: InWorld) => Promise<unknown>]>([
    ["went off unasked", async (all) => flip(all, "node2", "off")],
    [
      "did not answer",
      async (all) => {
        changeMachine(all, "node2", () => ({ isSilent: true }));
        await stop(all);
      },
    ],
    [
      "had an empty volume that its task may fill as it stops",
      async (all) => {
        all.change(() => ({ tasks: [db] }));
        changeMachine(all, "node2", () => ({ paths: { [volumePath("pgdata")]: {} } }));
        await stop(all);
      },
    ],
  ])("is refused if it %s", async ([, arrange]) => {
    await using all = await open([web]);
    await arrange(all);
    await expect(remove(all, "node2")).rejects.toMatchObject(unknown);
  });

  it.for<[string, (all: InWorld) => Promise<unknown>]>([
    ["belt start", (all) => power(all, "start", ["node2"])],
    ["belt up", (all) => all.up()],
    [
      "the provider, as a later command saw",
      async (all) => {
        flip(all, "node2", "on");
        await power(all, "stop", ["node3"]);
      },
    ],
    [
      "the provider, as its tasks show",
      async (all) => {
        flip(all, "node2", "on");
        all.change(() => ({ tasks: [db] }));
      },
    ],
    [
      "another operator or a watcher, who removed its mark",
      async (all) =>
        all.change(({ swarms }) => {
          const [[id, swarm]] = Object.entries(swarms);
          const nodes = swarm.nodes.map(({ labels: { "belt.stopped": _, ...labels }, ...node }) => ({
            ...node,
            labels,
          }));
          return { swarms: { [id]: { ...swarm, nodes } } };
        }),
    ],
  ])("is refused once it was started by %s, and went off again", async ([, start]) => {
    await using all = await open([web]);
    await stop(all);
    await start(all);
    flip(all, "node2", "off");
    await expect(remove(all, "node2")).rejects.toMatchObject(unknown);
  });
});

it("removes a machine of create --no-wait that has never answered", async () => {
  await using all = await open([]);
  await all.with((cluster) =>
    cluster.machines.create(["box1"], { size: undefined, bare: false, noWait: true }, signal),
  );
  changeMachine(all, "box1", () => ({ isSilent: true }));
  expect(await remove(all, "box1")).toMatchObject(done);
});

describe("a service with data on a stopped machine", () => {
  const specOf = (all: InWorld) => all.world().services["id-db"].spec;

  it.for([
    ["all workers", workers],
    ["the whole cluster", everything],
  ] as const)("waits for its node after a stop of %s, and then has its own spec", async ([, names]) => {
    await using all = await open([db, web]);
    const own = specOf(all);
    expect(await power(all, "stop", names)).toMatchObject(done);
    for (const name of names.filter((one) => one !== "node2")) await power(all, "start", [name]);
    expect(await placesOf(all, "db")).toEqual([""]);
    expect(await placesOf(all, "web")).not.toContain("");
    const message = "db may start only on node2, where its data is. To bring the service back: belt start node2";
    expect(all.events).toContainEqual(expect.objectContaining({ message }));
    expect(await power(all, "start", ["node2"])).toMatchObject(done);
    expect(await placesOf(all, "db")).toEqual(["node2"]);
    expect(all.world().services["id-db"]).toMatchObject({ spec: own, previous: own });
    expect(specOf(all)).toEqual(own);
  });

  it.for<[string, (all: InWorld) => Promise<unknown>]>([
    ["belt up", (all) => all.up()],
    ["belt restart", (all) => all.with((cluster) => cluster.machines.restart(everything, accepting, signal))],
    [
      "the provider",
      async (all) => {
        for (const name of ["node1", "node3", "node2"]) {
          flip(all, name, "on");
          await placesOf(all, "db");
        }
        await all.up();
      },
    ],
  ])("comes back on its data when %s starts the machines", async ([, start]) => {
    await using all = await open([db]);
    const own = specOf(all);
    await power(all, "stop", workers);
    await placesOf(all, "db");
    await start(all);
    expect(await placesOf(all, "db")).toEqual(["node2"]);
    expect(specOf(all)).toEqual(own);
  });

  it.for([
    [everything, false],
    [everything, true],
    [workers, true],
  ] as const)("stays there in a restart of %s (at once: %s) in which its node is the last", async ([names, atOnce]) => {
    await using all = await open([db]);
    const own = specOf(all);
    let isDelayed = false;
    all.watch(() => {
      if (isDelayed || !all.world().ledger.includes("restart node2")) return;
      isDelayed = true;
      changeMachine(all, "node2", () => ({ isEngineOff: true }));
      all.change(({ nowMs }) => ({ nowMs: nowMs + 30_000 }));
      changeMachine(all, "node2", () => ({ isEngineOff: false }));
    });
    const restarted = await all.with((cluster) => cluster.machines.restart(names, { ...accepting, atOnce }, signal));
    expect(restarted).toMatchObject(done);
    expect(await placesOf(all, "db")).toEqual(["node2"]);
    expect(specOf(all)).toEqual(own);
  });

  it.for([
    ["refusal", 20, false],
    ["refusal", 200, true],
    ["error", 200, true],
  ])("stays there if its tasks end with %s for %i s after its node's start", async ([kind, seconds, staysHeld]) => {
    await using all = await open([db]);
    const own = specOf(all);
    await power(all, "stop", workers);
    await power(all, "start", ["node1", "node3"]);
    await placesOf(all, "db");
    all.events.length = 0;
    const [[id, { nodes }]] = Object.entries(all.world().swarms);
    const behave = (behaviors) => all.change((now) => withSwarm(now, id, { behaviors }));
    const why = "cannot create a swarm scoped network when swarm is not active";
    behave([{ nodeId: nodes.find(({ on }) => on === "node2").id, [kind]: why }]);
    const untilMs = all.world().nowMs + seconds * 1000;
    all.watch(() => {
      if (all.world().nowMs < untilMs) return;
      all.watch(() => {});
      behave([]);
    });
    expect(await power(all, "start", ["node2"])).toMatchObject(done);
    expect(all.events.some(({ message }) => message?.includes("belt up removes this temporary"))).toBe(staysHeld);
    await placesOf(all, "db");
    expect(await placesOf(all, "db")).toEqual(["node2"]);
    await all.up();
    expect(specOf(all)).toEqual(own);
  });

  it("stays there if the swarm gives it up, until it has been started again", async () => {
    await using all = await open([db]);
    const [[id, { nodes, services }]] = Object.entries(all.world().swarms);
    const change = (some) => all.change((now) => withSwarm(now, id, some));
    const { spec, version } = services["id-db"];
    const TaskTemplate = { ...spec.TaskTemplate, RestartPolicy: { Condition: "any", MaxAttempts: 2 } };
    const own = { ...spec, TaskTemplate };
    const tasks = all.world().swarms[id].tasks.map((task) => ({ ...task, template: TaskTemplate }));
    change({ services: { "id-db": { version, spec: own } }, tasks });
    await power(all, "stop", workers);
    await power(all, "start", ["node1", "node3"]);
    change({ behaviors: [{ nodeId: nodes.find(({ on }) => on === "node2").id, error: "no such network" }] });
    await power(all, "start", ["node2"]);
    expect(await placesOf(all, "db")).toEqual([]);
    const startMs = all.now();
    await all.up();
    expect(all.now() - startMs).toBeLessThan(60_000);
    expect(all.events.findLast(({ message }) => message?.startsWith("db may start only")).message).toBe(
      "db may start only on node2, where its data is. The swarm has given up on a task. To start the service there: belt docker service update --force db",
    );
    const held = all.world().services["id-db"];
    const forced = { ...held.spec, TaskTemplate: { ...held.spec.TaskTemplate, ForceUpdate: 9 } };
    change({ behaviors: [], services: { "id-db": { version: held.version + 1, spec: forced, update: "due" } } });
    expect(await placesOf(all, "db")).toEqual(["node2"]);
    await all.up();
    expect(specOf(all).TaskTemplate).toEqual({ ...TaskTemplate, ForceUpdate: 9 });
  });

  it("is released by the next command if belt was interrupted before any machine went off", async () => {
    await using all = await open([db]);
    const own = specOf(all);
    const interrupt = new AbortController();
    all.watch(() => all.world().ledger.includes("update service db") && interrupt.abort());
    const stopping = all.with((cluster) =>
      cluster.machines.power(workers, { ...accepting, action: "stop" }, interrupt.signal),
    );
    await expect(stopping).rejects.toThrow();
    expect(specOf(all)).not.toEqual(own);
    await all.up();
    expect(await placesOf(all, "db")).toEqual(["node2"]);
    expect(specOf(all)).toEqual(own);
  });

  it("gets each of its nodes back if it has several replicas", async () => {
    await using all = await open([db, { ...db, on: "node3" }]);
    const own = specOf(all);
    await power(all, "stop", workers);
    await power(all, "start", ["node1", "node3"]);
    expect(await placesOf(all, "db")).toEqual(["", "node3"]);
    await power(all, "start", ["node2"]);
    expect(await placesOf(all, "db")).toEqual(["node2", "node3"]);
    expect(specOf(all)).toEqual(own);
  });

  it("waits also if the workers were stopped one by one, and while other nodes are evacuated", async () => {
    await using all = await open([{ ...db, constraints: ["node.role==worker"] }]);
    for (const name of ["node1", "node3", "node2"]) {
      await power(all, "stop", [name]);
      await placesOf(all, "db");
    }
    await power(all, "start", ["node1", "node3"]);
    await all.with((cluster) => cluster.nodes.evacuate(["node1"], { ...accepting, deadlineMs: 60_000 }, signal));
    expect(await placesOf(all, "db")).toEqual([""]);
  });

  it("starts elsewhere once its machine is removed with consent", async () => {
    await using all = await open([db]);
    const own = specOf(all);
    await power(all, "stop", workers);
    await expect(remove(all, "node2")).rejects.toMatchObject(unknown);
    expect(await remove(all, "node2", { allowDataLoss: true })).toMatchObject(done);
    expect(await placesOf(all, "db")).toEqual(["mg1"]);
    expect(specOf(all)).toEqual(own);
  });

  it("may leave with consent if a node stays, and waits all the same if none does", async () => {
    for (const [names, place] of [
      [workers, "mg1"],
      [everything, "node2"],
    ] as const) {
      await using all = await open([db], "drain: { localVolumes: move }\n");
      await power(all, "stop", names);
      await power(all, "start", ["mg1"]);
      await placesOf(all, "db");
      await power(all, "start", workers);
      expect(await placesOf(all, "db")).toEqual([place]);
    }
  });

  it("is not stopped if its replicas could not find their own volumes again", async () => {
    const bySlot = { ...db, volumes: ["db-{{.Task.Slot}}"] };
    await using all = await open([bySlot, { ...bySlot, on: "node3" }]);
    const paths = { [`'${volumePath("db-{{.Task.Slot}}")}'`]: { kiB: 4 } };
    changeMachine(all, "node2", () => ({ paths }));
    all.news();
    await expect(power(all, "stop", everything)).rejects.toMatchObject({ code: "guard.data" });
    expect(all.news()).toEqual([]);
  });
});
