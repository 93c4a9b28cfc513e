import { describe, expect, it } from "vitest";
import { folderStore } from "../../src/state/folder-store.ts";
import { BeltError } from "../../src/util/errors.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg1", "node[1:5]");
const workers = ["node1", "node2", "node3", "node4", "node5"];
const tuning = "host: { sysctl: large-swarm }\n";
const debug = ", daemon: { debug: true }";

async function openUp(text = groups): Promise<InWorld> {
  const world = await openInWorld(text, { hasPower: true }, folderStore);
  world.change(() => ({ hasSwarmLabels: true }));
  await world.up();
  world.change(() => ({ tasks: [{ on: "mg1", service: "web" }] }));
  world.news();
  return world;
}

const changed = (world: InWorld, how: string) =>
  world.news().flatMap((entry) => (entry.startsWith(`${how} `) ? entry.slice(how.length + 1) : []));
const status = (world: InWorld) => world.with((cluster) => cluster.state.rollout(signal));
const resume = (world: InWorld) => world.with((cluster) => cluster.resumeRollout(accepting, signal));
const restart = (world: InWorld, names: readonly string[]) =>
  world.with((cluster) => cluster.machines.restart(names, accepting, signal));
const setOn = (world: InWorld, name: string, traits: object) =>
  world.change(({ machines }) => ({ machines: { ...machines, [name]: { ...mustHave(machines, name), ...traits } } }));

/** The names of the machines whose steps were under way together, from the journal. */
async function steps(world: InWorld): Promise<readonly string[][]> {
  const open = new Set<number>();
  const found: string[][] = [];
  for (const record of await world.with(async (cluster) => cluster.state.journal())) {
    if (record.kind === "outcome") open.delete(record.seq);
    if (record.kind !== "intent" || record.operation !== "upgrade") continue;
    if (open.size === 0) found.push([]);
    open.add(record.seq);
    found.at(-1)?.push(record.on);
  }
  return found;
}

function closedWindow(): string {
  const [opens, closes] = [6, 7].map((hours) => new Date(Date.now() + hours * 3_60_000).toISOString().slice(11, 16));
  return `rollout: { window: "${opens}-${closes}" }\n`;
}

describe.each([
  [
    "host settings",
    "tune",
    (world: InWorld, rules: string) => world.describe(rules + groups + tuning).then(() => world.up()),
  ],
  [
    "engine settings",
    "restart",
    (world: InWorld, rules: string) => world.describe(rules + groups, debug).then(() => world.up()),
  ],
  [
    "a restart",
    "restart",
    (world: InWorld, rules: string) => world.describe(rules + groups).then(() => restart(world, workers)),
  ],
])("a rollout of %s", (_, how, change) => {
  it("takes canaries alone, then batches, and holds after each step", async () => {
    await using world = await openUp();
    const { kind, durationMs } = await change(world, "rollout: { canary: 2, batch: 3, hold: 1m }\n");
    const all = await steps(world);
    expect(kind).toBe("done");
    expect(all.slice(0, 3).map(({ length }) => length)).toEqual([1, 1, 3]);
    expect(all.slice(0, 3).flat().toSorted()).toEqual(workers);
    expect(Math.floor(durationMs / 60_000)).toBe(all.length);
    expect(await status(world)).toMatchObject({ state: "done" });
  });

  it("pauses on request, and is resumed", async () => {
    await using world = await openUp();
    let isAsked = false;
    world.watch(() => {
      if (isAsked || !world.world().ledger.some((entry) => entry.startsWith(`${how} `))) return;
      isAsked = true;
      void world.with((cluster) => cluster.state.pauseRollout(signal));
    });
    await expect(change(world, "rollout: { hold: 1m }\n")).rejects.toMatchObject({ code: "partial" });
    const first = changed(world, how);
    expect(first.length).toBeLessThan(workers.length);
    expect(await status(world)).toMatchObject({ state: "paused", done: first });
    expect(await resume(world)).toMatchObject({ kind: "done" });
    expect([...first, ...changed(world, how)].filter((name) => name !== "mg1").toSorted()).toEqual(workers);
  });
});

describe("settings of the host and of the engine together", () => {
  it("reach one machine before the next gets any", async () => {
    await using world = await openUp();
    await world.describe(groups + tuning, debug);
    expect(await world.up()).toMatchObject({ kind: "done" });
    const news = world.news().filter((entry) => /^(tune|restart) /.test(entry));
    const order = [...new Set(news.map((entry) => entry.split(" ")[1]))];
    expect(news).toEqual(order.flatMap((name) => [`tune ${name}`, `restart ${name}`]));
    expect([order.length, order.at(-1), (await status(world))?.state]).toEqual([6, "mg1", "done"]);
  });

  it("leave only the restarts for the window", async () => {
    await using world = await openUp();
    await world.describe(closedWindow() + groups + tuning, debug);
    await expect(world.up()).rejects.toMatchObject({ code: "partial" });
    expect(
      world
        .news()
        .filter((entry) => /^(tune|restart) /.test(entry))
        .toSorted(),
    ).toEqual(["mg1", ...workers].map((name) => `tune ${name}`));
    const { state, left } = (await status(world)) ?? {};
    expect([state, left?.toSorted()]).toEqual(["paused", ["mg1", ...workers]]);
  });
});

it("a failed change of host settings offers no undo, which is for engines", async () => {
  await using world = await openUp();
  for (const name of workers) setOn(world, name, { isStubborn: true });
  await world.describe(groups + tuning);
  expect((await world.up()).back).toBeUndefined();
  expect(await status(world)).toMatchObject({ state: "failed", undo: undefined });
});

it("undo says what happens to tasks that start nowhere else", async () => {
  await using world = await openUp();
  const upgrade = (what: "engine" | "undo") =>
    world.with((cluster) => cluster.machines.upgrade(["node1"], { ...accepting, what, holdMs: 0 }, signal));
  await upgrade("engine");
  world.change(() => ({ tasks: [{ on: "node1", service: "api", isBroken: true }] }));
  await upgrade("undo");
  const notes = world.events.flatMap((event) => (event.event === "note" ? event.message : []));
  expect(notes).toContainEqual(
    expect.stringMatching(/^new tasks .*; the old tasks are stopped until their machine is back$/),
  );
  expect(notes.join("\n")).not.toContain("continuing anyway");
});

it("an up of selected changes is resumed with only those", async () => {
  await using world = await openUp();
  await world.describe(closedWindow() + groupsOf("mg1", "node[1:6]"), debug);
  const only = [{ machine: "node2", action: "restart-engine" }] as const;
  await expect(world.with((cluster) => cluster.up({ ...accepting, only }, signal))).rejects.toMatchObject({
    code: "partial",
  });
  expect(await status(world)).toMatchObject({ next: ["rollout", "resume"] });
  await world.with((cluster) => cluster.resumeRollout({ ...accepting, outsideWindow: true }, signal));
  expect(world.news().filter((entry) => /^(create|restart) /.test(entry))).toEqual(["restart node2"]);
  expect(await status(world)).toMatchObject({ state: "done" });
});

it("the plan of an upgrade asks the machine for data, not the spec", async () => {
  await using world = await openUp();
  world.change(() => ({ tasks: [{ on: "node1", service: "db", volumes: ["data"] }] }));
  const plan = await world.with((cluster) => cluster.machines.planUpgrade(["node1"], { what: "engine" }, signal));
  expect(plan.upgrades[0]?.moves).toMatchObject([{ how: "stops-first", why: "it keeps data there: volume data" }]);
});

describe("what a rollout refuses", () => {
  it.for<[string, string, (world: InWorld) => Promise<void>]>([
    [
      "a machine that an earlier change left unhealthy",
      "guard.unhealthy",
      async (world) => {
        const withHook = (more: string) =>
          `${groups}  odd: { role: worker, machines: odd1, host: { hooks: { healthy: "true" } } }\n`.replace(
            '"node[1:5]"',
            `"node[1:5]"${more}`,
          );
        await world.describe(withHook(""));
        await world.up();
        setOn(world, "odd1", { isStubborn: true });
        await restart(world, ["odd1"]);
        await world.describe(withHook(", host: { sysctl: large-swarm }"));
      },
    ],
    [
      "too many unavailable workers",
      "guard.unhealthy",
      async (world) => {
        await world.with((cluster) =>
          cluster.nodes.change(["node5"], { ...accepting, change: { kind: "drain" } }, signal),
        );
        await world.describe(`rollout: { maxUnavailable: 1 }\n${groups}`, debug);
      },
    ],
    [
      "a replacement outside of the window",
      "guard.window",
      (world) => world.describe(closedWindow() + groups.replace('"node[1:5]"', '"node[1:5]", size: 2gb')),
    ],
  ])("is in the plan, which records nothing: %s", async ([, code, prepare]) => {
    await using world = await openUp();
    await prepare(world);
    world.news();
    const journal = () => world.with(async (cluster) => cluster.state.journal());
    const before = await journal();
    const plan = await world.with((cluster) => cluster.plan({ overrides: { allowRemove: true } }, signal));
    expect(plan.blockers?.map((one) => one.code)).toEqual([code]);
    const ofDoctor = world.with(async (cluster) =>
      cluster.blockers(await cluster.observe({ swarm: true }, signal), signal),
    );
    expect(await ofDoctor).toContainEqual(plan.blockers?.[0]);
    expect(await journal()).toEqual(before);
    await expect(world.up(true)).rejects.toMatchObject(plan.blockers?.[0] ?? {});
    expect(world.news().filter((entry) => /^(tune|restart|create) /.test(entry))).toEqual([]);
  });
});

it("up says that a manager is locked, and how to unlock it", async () => {
  await using world = await openUp(groupsOf("mg1", "node1"));
  setOn(world, "mg1", {
    local: { ...mustHave(world.world().machines, "mg1").local, state: "locked", isManager: false },
  });
  const { failures } = await world.up();
  const error = {
    message: expect.stringContaining("mg1 is locked"),
    hint: expect.stringContaining("docker swarm unlock"),
  };
  expect(failures).toMatchObject([
    { machine: "mg1", error },
    { machine: "node1", error },
  ]);
});

it("a restart of all machines ends once every node is ready", async () => {
  await using world = await openUp(groupsOf("mg1", "node[1:2]"));
  const nodes = () => Object.values(world.world().swarms).flatMap((swarm) => swarm.nodes);
  let isBack = false;
  world.watch(() => {
    if (isBack || !world.world().ledger.includes("restart mg1")) return;
    isBack = true; // a leader that has just started has heard from no worker
    world.change(({ swarms, nowMs }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => [
          id,
          {
            ...swarm,
            ledFrom: nowMs,
            nodes: swarm.nodes.map((node) => (node.manager ? node : { ...node, status: "unknown" as const })),
          },
        ]),
      ),
    }));
  });
  expect(await restart(world, ["mg1", "node1", "node2"])).toMatchObject({ kind: "done" });
  expect(nodes().map(({ status }) => status)).toEqual(["ready", "ready", "ready"]);
});

describe("a rollout of host settings that is interrupted", () => {
  async function interrupted(world: InWorld) {
    const interrupt = new AbortController();
    world.watch(() => {
      if (world.world().ledger.filter((entry) => entry.startsWith("tune ")).length === 2)
        interrupt.abort(new BeltError("interrupted", "interrupted"));
    });
    await expect(world.with((cluster) => cluster.up(accepting, interrupt.signal))).rejects.toThrow();
    world.watch(() => {});
  }

  it("is no machine's failure", async () => {
    await using world = await openUp();
    await world.describe(groups + tuning);
    await interrupted(world);
    const records = await world.with(async (cluster) => cluster.state.journal());
    expect(records.filter(({ kind }) => kind === "failure")).toEqual([]);
  });

  it("does not let undo take back the finished rollout before it", async () => {
    await using world = await openUp();
    await world.describe(groups, debug);
    await world.up();
    await world.describe(groups + tuning, debug);
    await interrupted(world);
    const undo = world.with((cluster) => cluster.machines.upgrade(workers, { ...accepting, what: "undo" }, signal));
    await expect(undo).rejects.toMatchObject({ message: expect.stringContaining("only host settings") });
  });
});
