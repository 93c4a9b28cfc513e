import { describe, expect, it } from "vitest";
import type { Outcome } from "../../src/state/result.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg[1:3]", "node[1:3]");
const names = ["mg1", "mg2", "mg3", "node1", "node2", "node3"];

const upgrade =
  (what: "engine" | "hosts") =>
  (world: InWorld, until = signal) =>
    world.with((cluster) => cluster.machines.upgrade(names, { ...accepting, what }, until));
const up =
  (engine: string) =>
  async (world: InWorld, until = signal) => {
    await world.describe(groups, engine);
    return await world.with((cluster) => cluster.up(accepting, until));
  };

/** What changes machines one after another, the entry in the world's ledger for each, and the command that goes on. */
const rolls: readonly (readonly [
  title: string,
  entry: string,
  run: (world: InWorld, until?: AbortSignal) => Promise<Outcome>,
  next: RegExp,
])[] = [
  ["upgrade engine", "install", upgrade("engine"), /^belt upgrade engine 'mg\[1:3\],node\[1:3\]'$/],
  ["upgrade hosts", "upgrade", upgrade("hosts"), /^belt upgrade hosts 'mg\[1:3\],node\[1:3\]'$/],
  ["up with another engine.version", "install", up(', version: "26.1.9"'), /^belt up/],
  ["up with another engine.daemon", "restart", up(", daemon: { debug: true }"), /^belt up/],
];

function changedIn(world: InWorld, entry: string): readonly string[] {
  return world.world().ledger.flatMap((one) => (one.startsWith(`${entry} `) ? one.slice(entry.length + 1) : []));
}

function setBroken(world: InWorld, isBroken: boolean): void {
  world.change(({ tasks }) => ({ tasks: tasks.map((task) => ({ ...task, isBroken })) }));
}

/** Starts a service whose containers end from the first change on, and run again after the second one to that machine. */
function breakAfterFirst(world: InWorld, entry: string): void {
  world.change(() => ({ tasks: ["node1", "node2"].map((on) => ({ on, service: "web" })) }));
  let seen = 0;
  world.watch(() => {
    const changed = changedIn(world, entry);
    if (changed.length === seen) return;
    seen = changed.length;
    if (seen === 1) setBroken(world, true);
    if (seen === 2 && changed[0] === changed[1]) setBroken(world, false);
  });
}

describe.each(rolls)("%s", (_, entry, run, next) => {
  it("stops at a machine after which a service lacks tasks, and goes on once the service runs again", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    const changed = () => changedIn(world, entry);
    breakAfterFirst(world, entry);

    const stopped = await run(world);
    const [canary = "", ...others] = changed();
    expect([canary.slice(0, 4), others]).toEqual(["node", []]);
    expect(stopped.failures.find(({ machine }) => machine === canary)?.error).toMatchObject({
      message: `${canary} is back, but web runs 0 of 2 tasks: its task is starting`,
      hint: "No further machine is changed until that is fixed. See why with `belt docker service ps web`.",
    });
    expect(stopped.next).toMatch(next);
    expect(stopped.back).toBe(entry === "upgrade" ? undefined : "belt rollout undo");

    const again = await run(world).then(
      ({ failures }) => failures.map(({ error }) => error),
      (error: unknown) => [error],
    );
    expect(again[0]).toMatchObject({
      code: "guard.unhealthy",
      message: `web runs 0 of 2 tasks since ${canary} was changed`,
    });
    expect(changed()).toEqual([canary]);
    const { left = [], ...status } = (await world.with((cluster) => cluster.state.rollout(signal))) ?? {};
    expect(status).toMatchObject({
      state: "failed",
      done: [],
      failed: [{ machine: canary, code: "timeout" }],
      undo: entry === "upgrade" ? undefined : { machines: [canary] },
    });
    expect([canary, ...left].toSorted()).toEqual(names);

    setBroken(world, false);
    expect((await run(world)).kind).toBe("done");
    expect(changed().toSorted()).toEqual(names);
    expect((await run(world)).kind).toBe("unchanged");
    expect(await world.with((cluster) => cluster.state.rollout(signal))).toMatchObject({
      state: "done",
      failed: [],
      left: [],
      undo: undefined,
    });
  });

  it("goes to no other machine after an interruption while a service lacks tasks", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    world.change(() => ({ tasks: ["node1", "node2"].map((on) => ({ on, service: "web" })) }));
    const interrupt = new AbortController();
    let looks = 0;
    world.watch(() => {
      if (changedIn(world, entry).length === 0) return;
      if (looks === 0) setBroken(world, true);
      looks += 1;
      if (looks === 100) interrupt.abort();
    });
    await expect(run(world, interrupt.signal)).rejects.toThrow();
    const [canary = "", ...others] = changedIn(world, entry);
    expect(others).toEqual([]);
    await run(world).catch(() => {});
    expect(new Set(changedIn(world, entry))).toEqual(new Set([canary]));
  });
});

it("a host that does not come back from its reboot stops upgrade hosts, also when it is typed again, until it answers", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  const upgraded = () => world.world().ledger.filter((entry) => entry.startsWith("upgrade "));
  const setSilent = (isSilent: boolean): void =>
    world.change(({ machines }) => ({
      machines: { ...machines, node1: { ...mustHave(machines, "node1"), isSilent } },
    }));
  let isFirst = true;
  world.watch(() => {
    if (!isFirst || !world.world().ledger.includes("reboot node1")) return;
    isFirst = false;
    setSilent(true);
  });

  const { failures, next } = await upgrade("hosts")(world);
  expect(failures).toMatchObject([
    {
      machine: "node1",
      error: {
        message: "node1 did not come back from its reboot within 900 s",
        hint: "See why with: belt console node1",
      },
    },
  ]);
  expect(next).toBe("belt upgrade hosts 'mg[1:3],node[1:3]'");
  await expect(upgrade("hosts")(world)).rejects.toThrow(/^node1 /);
  expect(upgraded()).toEqual(["upgrade node1"]);

  setSilent(false);
  expect((await upgrade("hosts")(world)).kind).toBe("done");
  expect(upgraded()).toHaveLength(names.length);
});

it("a machine that disappears while others are upgraded stops the rest, and is named with a way out", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  let isFirst = true;
  world.watch(() => {
    if (!isFirst || !world.world().ledger.includes("drain node1")) return;
    isFirst = false;
    world.change(({ machines: { node2: _, ...machines } }) => ({ machines }));
  });
  const { failures, next, kind } = await upgrade("hosts")(world);
  expect([kind, failures]).toMatchObject([
    "partial",
    [{ machine: "node2", error: { code: "machine.missing", hint: expect.stringContaining("belt up") } }],
  ]);
  expect(next).toBe("belt upgrade hosts 'mg[1:3],node3'");
  expect(changedIn(world, "upgrade")).toEqual(["node1"]);
});

it("after a setting of the engine that broke a service, the next one goes to that machine first", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  breakAfterFirst(world, "restart");
  await up(", daemon: { debug: true }")(world);
  const [canary = ""] = changedIn(world, "restart");
  expect((await up(', daemon: { log-level: "warn" }')(world)).kind).toBe("done");
  const restarted = changedIn(world, "restart");
  expect(restarted.slice(0, 2)).toEqual([canary, canary]);
  expect(restarted.slice(1).toSorted()).toEqual(names);
});

describe("an engine that starts only with corrected settings is done, even if the others are paused", () => {
  const breakEngines = (world: InWorld, isEngineBroken: boolean): void =>
    world.change(({ machines }) => ({
      machines: Object.fromEntries(Object.entries(machines).map(([name, one]) => [name, { ...one, isEngineBroken }])),
    }));
  const status = (world: InWorld) => world.with((cluster) => cluster.state.rollout(signal));
  /** A cluster whose first engine did not start after a change, and the name of its machine. */
  async function openBroken(): Promise<{ readonly world: InWorld; readonly machine: string }> {
    const world = await openInWorld(groups);
    world.change(() => ({ hasSwarmLabels: true }));
    await world.up();
    breakEngines(world, true);
    expect(await up(", daemon: { debug: true }")(world)).toMatchObject({ back: "belt rollout undo" });
    const [{ machine = "" } = {}] = (await status(world))?.failed ?? [];
    breakEngines(world, false);
    return { world, machine };
  }

  it("before the first one", async () => {
    const { world, machine } = await openBroken();
    await using _ = world;
    const [opens, closes] = [6, 7].map((hours) => new Date(Date.now() + hours * 3_600_000).toISOString().slice(11, 16));
    await world.describe(`rollout: { window: "${opens}-${closes}" }\n${groups}`, ", daemon: { debug: false }");
    await expect(world.up()).rejects.toMatchObject({ code: "partial" });
    const { left = [], ...paused } = (await status(world)) ?? {};
    expect(paused).toMatchObject({ state: "paused", done: [machine], failed: [] });
    expect(left.toSorted()).toEqual(names.filter((name) => name !== machine));
  });

  it("after one of them", async () => {
    const { world, machine } = await openBroken();
    await using _ = world;
    world.change(() => ({ tasks: [{ on: "mg1", service: "web" }] })); // so that there is something to watch
    let isOver = false;
    world.watch(() => {
      if (isOver || changedIn(world, "restart").length === 0) return;
      isOver = true;
      void world.with((cluster) => cluster.state.pauseRollout(signal));
    });
    await expect(up(", daemon: { debug: false }")(world)).rejects.toMatchObject({ code: "partial" });
    const { done = [], left = [], ...paused } = (await status(world)) ?? {};
    expect(paused).toMatchObject({ state: "paused", failed: [] });
    expect(done.toSorted()).toEqual([machine, ...changedIn(world, "restart")].toSorted());
    expect([...done, ...left].toSorted()).toEqual(names);
  });
});
