import { describe, expect, it } from "vitest";
import type { Undoable } from "../../src/ops/rollout/history.ts";
import type { Outcome } from "../../src/state/result.ts";
import { BeltError } from "../../src/util/errors.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";
import { engines } from "../support/world/state.ts";

const signal = new AbortController().signal;
const holdMs = 2_000;
const all = ["mg1", "node1", "node2", "node3"];

async function openUp(): Promise<InWorld> {
  const world = await openInWorld(groupsOf("mg1", "node[1:3]"));
  await world.up();
  world.news();
  return world;
}

const upgrade = (world: InWorld, what: "engine" | "hosts"): Promise<Outcome> =>
  world.with((cluster) => cluster.machines.upgrade(all, { ...accepting, what, holdMs }, signal));
const toUndo = (world: InWorld): Promise<Undoable> =>
  world.with(async (cluster) => cluster.state.undoable(await cluster.observe({ swarm: false }, signal)));
const undo = async (world: InWorld): Promise<Outcome> => {
  const { machines } = await toUndo(world);
  return await world.with((cluster) =>
    cluster.machines.upgrade(machines, { ...accepting, what: "undo", holdMs }, signal),
  );
};
const breakApt = (world: InWorld, name: string, isAptBroken: boolean): void =>
  world.change(({ machines }) => ({ machines: { ...machines, [name]: { ...mustHave(machines, name), isAptBroken } } }));

/** What Ctrl-C does to a command. */
function interruption(): { readonly signal: AbortSignal; readonly abort: () => void } {
  const controller = new AbortController();
  const abort = (): void => controller.abort(new BeltError("interrupted", "interrupted"));
  return { signal: controller.signal, abort };
}

describe("undoing a rollout", () => {
  it("brings back the engines that it had changed, one at a time, and nothing else; a second time there is nothing to do", async () => {
    await using world = await openUp();
    breakApt(world, "node3", true);
    expect(await upgrade(world, "engine")).toMatchObject({ kind: "partial" });
    const { machines } = world.world();
    expect(all.map((name) => mustHave(machines, name).engine)).toEqual([undefined, engines[1], engines[1], undefined]);
    world.news();
    expect(await undo(world)).toMatchObject({ kind: "done" });
    expect(world.news()).toEqual(
      ["node1", "node2"].flatMap((name) =>
        ["drain", "install", "restore", "activate"].map((step) => `${step} ${name}`),
      ),
    );
    expect(Object.values(world.world().machines).map(({ engine }) => engine ?? engines[0])).toEqual(
      all.map(() => engines[0]),
    );
    expect(await undo(world)).toMatchObject({ kind: "unchanged" });
    expect(world.news()).toEqual([]);
  });

  it("stops at a failure and goes on with the same command, from what there was at first", async () => {
    await using world = await openUp();
    await upgrade(world, "engine");
    breakApt(world, "node2", true);
    expect(await undo(world)).toMatchObject({ kind: "partial", next: "belt rollout undo --hold 2s" });
    expect(await world.with((cluster) => cluster.state.rollout(signal))).toMatchObject({
      command: "belt rollout undo",
      state: "failed",
      done: ["node1"],
      next: ["rollout", "undo", "--hold", "2s"],
    });
    breakApt(world, "node2", false);
    expect(await undo(world)).toMatchObject({ kind: "done" });
    expect(Object.values(world.world().machines).map(({ engine }) => engine)).toEqual(all.map(() => engines[0]));
  });

  it("also brings back what an interrupted rollout before the last one had changed, to what was before both", async () => {
    await using world = await openUp();
    const enginesAndFiles = () =>
      Object.values(world.world().machines).map(({ engine, files }) => [engine ?? engines[0], files]);
    const before = enginesAndFiles();
    await world.describe(groupsOf("mg1", "node[1:3]"), ", daemon: { debug: true }");
    const { signal: outer, abort } = interruption();
    world.watch(() => world.world().ledger.includes("restart mg1") && abort());
    await expect(
      world.with((cluster) => cluster.up({ ...accepting, allowRemove: false }, outer)),
    ).rejects.toMatchObject({ code: "interrupted" });
    world.watch(() => {});
    breakApt(world, "node2", true);
    expect(await upgrade(world, "engine")).toMatchObject({ kind: "partial" });
    const status = () => world.with((cluster) => cluster.state.rollout(signal));
    expect(await status()).toMatchObject({
      command: "belt upgrade engine",
      state: "failed",
      done: ["node1"],
      failed: [{ machine: "node2" }],
      undo: { command: "belt up", machines: expect.arrayContaining(all) },
    });
    breakApt(world, "node2", false);
    expect(await undo(world)).toMatchObject({ kind: "done" });
    expect(enginesAndFiles()).toEqual(before);
    expect(await status()).toMatchObject({ command: "belt rollout undo", state: "done", undo: undefined });
    expect(await world.with((cluster) => cluster.state.interrupted())).toBeUndefined();
  });

  it("goes no further back than to the end of the last rollout that was finished", async () => {
    await using world = await openUp();
    const files = () => Object.values(world.world().machines).map((machine) => machine.files);
    await world.describe(groupsOf("mg1", "node[1:3]"), ", daemon: { debug: true }");
    await world.up();
    const good = files();
    await world.wait(1000);
    await world.describe(groupsOf("mg1", "node[1:3]"), ', daemon: { log-level: "warn" }');
    await world.up();
    expect(files()).not.toEqual(good);
    expect(await undo(world)).toMatchObject({ kind: "done" });
    expect(files()).toEqual(good);
  });

  it("brings back the settings that up had changed, and the plan then shows them again", async () => {
    await using world = await openUp();
    const files = () => Object.values(world.world().machines).map((machine) => machine.files);
    const before = files();
    const nodes = () => Object.values(world.world().swarms).flatMap((swarm) => swarm.nodes.map(({ labels }) => labels));
    const labels = nodes();
    await world.describe(groupsOf("mg1", "node[1:3]"), ", daemon: { debug: true }");
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect(await world.with((cluster) => cluster.state.rollout(signal))).toMatchObject({
      command: "belt up",
      state: "done",
      left: [],
      done: expect.arrayContaining(all),
    });
    expect(files()).not.toEqual(before);
    expect(await undo(world)).toMatchObject({ kind: "done" });
    expect([files(), nodes()]).toEqual([before, labels]);
    const { changes } = await world.with((cluster) => cluster.plan({}, signal));
    expect(changes.map(({ action, machine }) => `${action} ${machine}`).toSorted()).toEqual(
      all.map((name) => `restart-engine ${name}`),
    );
  });

  it("begins with the engines that do not run, without a drain", async () => {
    await using world = await openUp();
    await upgrade(world, "engine");
    world.change(({ machines }) => ({
      machines: { ...machines, node2: { ...mustHave(machines, "node2"), configured: false } },
    }));
    world.news();
    expect(await undo(world)).toMatchObject({ kind: "done" });
    const news = world.news();
    expect(news.slice(0, 3)).toEqual(["install node2", "restore node2", "drain node1"]);
    expect(news.filter((entry) => entry.endsWith("node2"))).toEqual(["install node2", "restore node2"]);
    expect(Object.values(world.world().machines).map(({ engine }) => engine)).toEqual(all.map(() => engines[0]));
  });

  it.for(["mg3", "node2"])("begins with %s if its engine runs, but is cut off from the swarm", async (name) => {
    const groups = groupsOf("mg[1:3]", "node[1:2]");
    await using world = await openInWorld(groups);
    await world.up();
    await world.describe(groups, ", daemon: { debug: true }");
    await world.up();
    const { local, swarmId } = mustHave(world.world().machines, name);
    const set = (change: object): void =>
      world.change(({ machines }) => ({
        machines: { ...machines, [name]: { ...mustHave(machines, name), ...change } },
      }));
    set({ swarmId: undefined, local: { ...local, state: "pending", isManager: false } });
    await world.wait(30_000);
    world.watch(() => world.world().ledger.at(-1) === `restore ${name}` && set({ local, swarmId }));
    const { machines } = await toUndo(world);
    const { guard } = await world.with((cluster) => cluster.machines.planUpgrade(machines, { what: "undo" }, signal));
    expect(guard.verdict).toBe("ask");
    world.news();
    expect(await undo(world)).toMatchObject({ kind: "done" });
    const news = world.news();
    expect([news[0], news.includes(`drain ${name}`)]).toEqual([`restore ${name}`, false]);
    expect(news.filter((entry) => entry.startsWith("restore"))).toHaveLength(5);
  });

  it("is refused if it only replaced machines, with what to put back into the file", async () => {
    await using world = await openUp();
    const grown = groupsOf("mg1", "node[1:3]").replace(/(workers.*?) \}/, "$1, size: 2gb }");
    await world.describe(grown);
    expect(await world.up(true)).toMatchObject({ kind: "done" });
    const hint =
      "To recreate the machines as they were, put this back into the cluster file: size 1gb for node[1:3]. Then run: belt up --allow-remove";
    await expect(undo(world)).rejects.toMatchObject({
      code: "usage.invalid",
      hint,
      message: "`belt up` cannot be undone: node[1:3] were replaced by new machines",
    });
    for (const name of ["node1", "node2", "node3"])
      world.change(({ machines }) => {
        const own = mustHave(machines, name);
        return { machines: { ...machines, [name]: { ...own, machine: { ...own.machine, size: "1gb" } } } };
      });
    await expect(undo(world)).rejects.toMatchObject({
      hint: "Nothing is left to revert: the new machines already match the old ones.",
    });
  });

  it("asks to put nothing back once replaced machines are what they were before", async () => {
    await using world = await openUp();
    const before = groupsOf("mg1", "node[1:3]");
    await world.describe(before.replace(/(workers.*?) \}/, "$1, size: 2gb }"));
    const { signal: outer, abort } = interruption();
    world.watch(() => world.world().ledger.includes("drain node2") && abort());
    const grow = world.with((cluster) => cluster.up({ ...accepting, allowRemove: true }, outer));
    await expect(grow).rejects.toMatchObject({ code: "interrupted" });
    world.watch(() => {});
    await expect(toUndo(world)).rejects.toMatchObject({ hint: expect.stringContaining("size 1gb for node1.") });
    await world.describe(before);
    expect(await world.up(true)).toMatchObject({ kind: "done" });
    await expect(toUndo(world)).rejects.toMatchObject({
      hint: "Nothing is left to revert: the new machines already match the old ones.",
    });
  });

  it("ends well for a broken engine whose host somebody has tried to upgrade since", async () => {
    await using world = await openUp();
    const files = () => world.world().machines.node1.files;
    const before = files();
    const stick = (stuck) =>
      world.change(({ machines }) => ({ machines: { ...machines, node1: { ...machines.node1, stuck } } }));
    const { ledger } = world.world();
    world.watch(() => {
      const news = world.world().ledger.slice(ledger.length);
      const stuck = news.includes("restart node1") && !news.includes("restore node1") ? "dockerd" : undefined;
      if (world.world().machines.node1.stuck !== stuck) stick(stuck);
    });
    await world.describe(groupsOf("mg1", "node[1:3]"), ", daemon: { debug: true }");
    expect((await world.up()).failures[0]).toMatchObject({ machine: "node1" });
    const hosts = await world.with((one) => one.machines.upgrade(["node1"], { ...accepting, what: "hosts" }, signal));
    expect(hosts.back).toBe("belt rollout undo");
    expect(await undo(world)).toMatchObject({ kind: "done" });
    expect(files()).toEqual(before);
  });

  it("is refused for the packages of hosts, and if there was none", async () => {
    await using world = await openUp();
    await expect(undo(world)).rejects.toMatchObject({ code: "usage.invalid" });
    await upgrade(world, "hosts");
    await expect(undo(world)).rejects.toMatchObject({
      code: "usage.invalid",
      message: "`belt upgrade hosts` cannot be undone: belt does not downgrade host packages or kernels",
    });
  });
});
