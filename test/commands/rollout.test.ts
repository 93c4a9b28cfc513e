import { describe, expect, it } from "vitest";
import { exitCodeOf } from "../../src/cli/exit-code.ts";
import { renderError } from "../../src/cli/render/error.ts";
import type { RolloutStatus } from "../../src/ops/rollout/status.ts";
import type { UnfinishedRollout } from "../../src/state/journal/rollouts.ts";
import type { Outcome } from "../../src/state/result.ts";
import { compressNames } from "../../src/util/ranges/ranges.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";
import { engines } from "../support/world/state.ts";

const signal = new AbortController().signal;
const names = ["mg1", "node1", "node2", "node3"];

const upgrade = (world: InWorld, ...some: readonly string[]): Promise<Outcome> =>
  world.with((cluster) => cluster.machines.upgrade(some, { ...accepting, what: "engine", holdMs: 2_000 }, signal));
const status = (world: InWorld): Promise<RolloutStatus | undefined> =>
  world.with((cluster) => cluster.state.rollout(signal));

/** What `belt status` says of it, which asks for nothing else. */
async function unfinishedIn(world: InWorld): Promise<UnfinishedRollout | undefined> {
  return await world.with(async (cluster) => {
    const observed = await cluster.observe({ swarm: false }, signal);
    const before = world.world().looks;
    const told = await cluster.state.unfinishedRollout(observed);
    expect(world.world().looks).toEqual(before);
    return told;
  });
}

/** A cluster whose swarm keeps belt's lock. */
async function openUp(groups: string): Promise<InWorld> {
  const world = await openInWorld(groups);
  world.change(() => ({ hasSwarmLabels: true }));
  await world.up();
  return world;
}

/** Does something once, when a node is drained for its upgrade. */
function onceDrained(world: InWorld, name: string, work: () => void): void {
  let isOver = false;
  world.watch(() => {
    if (isOver || !world.world().ledger.includes(`drain ${name}`)) return;
    isOver = true;
    work();
  });
}

describe("a rollout", () => {
  it("stops after its machine when another terminal asks for that, and goes on with the rest", async () => {
    await using world = await openUp(groupsOf("mg1", "node[1:6]"));
    expect(await status(world)).toBeUndefined();
    const during = Promise.withResolvers<RolloutStatus | undefined>();
    onceDrained(world, "node1", () => {
      const asked = world.with(async (cluster) => {
        await cluster.state.pauseRollout(signal);
        return await cluster.state.rollout(signal);
      });
      asked.then(during.resolve, during.reject);
    });
    const by = "tester on operator";
    const all = ["mg1", "node1", "node2", "node3", "node4", "node5", "node6"];
    const stopped = await upgrade(world, ...all).catch((error: unknown) => error);
    expect(world.events.findLast(({ event }) => event === "finished")).toMatchObject({ outcome: "partial" });
    expect(await during.promise).toMatchObject({ command: "belt upgrade engine", user: "tester" });
    const { done = [], left = [], ...paused } = (await status(world)) ?? {};
    expect(done[0]).toBe("node1");
    expect([...done, ...left].toSorted()).toEqual(all);
    const rest = compressNames(left);
    expect(stopped).toMatchObject({
      code: "partial",
      hint: "Resume with: belt rollout resume",
      message: `the rollout was paused after ${compressNames(done)}, as requested by ${by}; still to do: ${rest}`,
    });
    const next = ["upgrade", "engine", rest, "--hold", "2s"];
    expect(paused).toMatchObject({ state: "paused", underWay: [], stop: { by }, next });
    expect(await upgrade(world, ...left)).toMatchObject({ kind: "done" });
    expect(await status(world)).toMatchObject({ state: "done", done: [...done, ...left], left: [] });
  });

  it("tells the machine that failed, and is done once the others are found up to date", async () => {
    await using world = await openUp(groupsOf("mg1", "node[1:3]"));
    const breakApt = (isAptBroken: boolean): void =>
      world.change(({ machines }) => ({
        machines: { ...machines, node2: { ...mustHave(machines, "node2"), isAptBroken } },
      }));
    breakApt(true);
    await upgrade(world, ...names);
    expect(await status(world)).toMatchObject({
      state: "failed",
      done: ["node1"],
      failed: [{ machine: "node2", code: "engine.install" }],
      left: ["node3", "mg1"],
      undo: { command: "belt upgrade engine", machines: ["node1", "node2"] },
      stop: { machine: "node2", code: "engine.install" },
    });
    expect(await unfinishedIn(world)).toMatchObject({
      state: "failed",
      machines: ["node2", "node3", "mg1"],
      failed: ["node2"],
    });
    breakApt(false);
    await upgrade(world, "node2", "node3");
    expect(await status(world)).toMatchObject({
      state: "interrupted",
      done: ["node1", "node2", "node3"],
      left: ["mg1"],
    });
    world.change(({ machines }) => ({
      machines: { ...machines, mg1: { ...mustHave(machines, "mg1"), engine: engines[1] } },
    }));
    expect(await upgrade(world, ...names)).toMatchObject({ kind: "unchanged" });
    expect(await status(world)).toMatchObject({ state: "done", done: ["node1", "node2", "node3", "mg1"] });
    expect(await unfinishedIn(world)).toBeUndefined();
    await expect(world.with((cluster) => cluster.state.pauseRollout(signal))).rejects.toMatchObject({
      message: "no rollout of sweep is under way",
    });
  });

  it("is not taken for granted by a pause that reaches no manager", async () => {
    await using world = await openUp(groupsOf("mg1", "node1"));
    world.change(({ machines }) => ({
      machines: { ...machines, mg1: { ...mustHave(machines, "mg1"), isSilent: true } },
    }));
    const { code, hint } = await world.with((cluster) => cluster.state.pauseRollout(signal)).catch((error) => error);
    expect([code, hint.match(/belt [a-z ]+/g)]).toEqual(["swarm.no-leader", ["belt status"]]);
  });

  it("by up goes on with up", async () => {
    await using world = await openUp(groupsOf("mg1", "node[1:2]"));
    onceDrained(world, "node1", () => void world.with((cluster) => cluster.state.pauseRollout(signal)));
    await world.describe(groupsOf("mg1", "node[1:2]"), ', version: "26.1.9"');
    await expect(world.up()).rejects.toMatchObject({ code: "partial" });
    expect(await status(world)).toMatchObject({ state: "paused", next: ["up", "cluster.yml"] });
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect(await status(world)).toMatchObject({ state: "done", done: ["node1", "node2", "mg1"] });
  });

  it("by up waits for the window of the file: says when it opens, and goes on in it", async () => {
    const groups = groupsOf("mg1", "node[1:2]");
    await using world = await openUp(groups);
    const hour = 3_600_000;
    const opens = new Date(Date.now() + 6 * hour).toISOString();
    const clock = opens.slice(11, 16);
    const window = `rollout: { hold: 5s, window: "${clock}-${new Date(Date.now() + 7 * hour).toISOString().slice(11, 16)}" }\n`;
    await world.describe(`${window}${groups}`, ", daemon: { debug: true }");
    world.news();
    const early = await world.up().catch((error: unknown) => error);
    expect([exitCodeOf(early), world.news()]).toEqual([3, []]);
    expect(renderError(early, { paint: (_, text) => text, debug: false })).toMatch(
      new RegExp(
        `^belt: the rollout was paused before the first machine, as requested by the cluster file \\(window ${clock}-.* UTC\\); still to do: mg1,node\\[1:2\\]\n` +
          `next: The window opens at ${opens.slice(0, 16).replace("T", " ")} UTC\\. Resume then with: belt rollout resume\\.`,
      ),
    );
    expect(await status(world)).toMatchObject({ state: "paused", done: [], next: ["up", "cluster.yml"] });
    await world.wait(6.5 * hour);
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect(world.news().filter((entry) => entry.startsWith("restart "))).toHaveLength(3);
    expect(await status(world)).toMatchObject({ state: "done", left: [] });
  });

  it("by up to a pinned engine waits for the window, and everything else is done", async () => {
    await using world = await openUp(groupsOf("mg1", "node1"));
    const hour = 3_600_000;
    const [opens, closes] = [6, 7].map((hours) => new Date(Date.now() + hours * hour).toISOString().slice(11, 16));
    await world.describe(
      `rollout: { hold: 5s, window: "${opens}-${closes}" }\n${groupsOf("mg1", "node[1:2]")}`,
      ', version: "26.1.9"',
    );
    await expect(world.up()).rejects.toMatchObject({
      code: "partial",
      message: expect.stringMatching(
        /^the rollout was paused before the first machine, as requested by the cluster file .*; still to do: mg1,node1$/,
      ),
    });
    const [, newer] = engines;
    const installed = () =>
      Object.values(world.world().machines)
        .map(({ machine, engine }) => [machine.name, engine])
        .sort();
    expect(installed()).toEqual([
      ["mg1", undefined],
      ["node1", undefined],
      ["node2", newer],
    ]);
    const { state, left = [] } = (await status(world)) ?? {};
    expect([state, left.toSorted()]).toEqual(["paused", ["mg1", "node1"]]);
    await world.wait(6.5 * hour);
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect(installed()).toEqual(["mg1", "node1", "node2"].map((name) => [name, newer]));
  });

  it("by up for new settings stops between two engines, too", async () => {
    await using world = await openUp(groupsOf("mg1", "node[1:3]"));
    world.change(() => ({ tasks: [{ on: "mg1", service: "web" }] })); // so that there is something to watch
    let isOver = false;
    world.watch(() => {
      if (isOver || !world.world().ledger.some((entry) => entry.startsWith("restart node"))) return;
      isOver = true;
      void world.with((cluster) => cluster.state.pauseRollout(signal));
    });
    await world.describe(groupsOf("mg1", "node[1:3]"), ", daemon: { debug: true }");
    const before = world.events.length;
    await expect(world.up()).rejects.toMatchObject({
      code: "partial",
      message: expect.stringMatching(
        /^the rollout was paused after .*node\d.*, as requested by tester on operator; still to do: .*mg1/,
      ),
    });
    const restarted = () => world.news().filter((entry) => entry.startsWith("restart "));
    const first = restarted();
    expect(first.length).toBeLessThan(4);
    const { done = [], left = [], ...paused } = (await status(world)) ?? {};
    expect(paused).toMatchObject({ command: "belt up", state: "paused", underWay: [], next: ["up", "cluster.yml"] });
    expect([done.length, [...done, ...left].toSorted()]).toEqual([first.length, names]);
    const changed = world.events
      .slice(before)
      .flatMap((event) => (event.event === "phase-finished" && event.effect === "changed" ? [event.machine] : []));
    expect([...new Set(changed)].toSorted()).toEqual(done.toSorted());
    expect(await unfinishedIn(world)).toMatchObject({ state: "paused", next: "belt rollout resume" });
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect(first.length + restarted().length).toBe(4);
    expect(await status(world)).toMatchObject({ state: "done", left: [] });
  });
});
