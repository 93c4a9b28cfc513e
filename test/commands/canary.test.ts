import { readFile, writeFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { folderStore } from "../../src/state/folder-store.ts";
import { readOnly } from "../../src/util/read-only.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { withSwarm } from "../support/swarm/state.ts";
import { mustHave } from "../support/world/host.ts";

const signal = new AbortController().signal;
const fluentd = ", daemon: { log-driver: fluentd }";
const workers = ["node1", "node2", "node3"];

async function openUp(before = ""): Promise<InWorld> {
  const world = await openInWorld(
    `${before}${groupsOf("mg1", "node[1:3]")}`,
    { hasPower: true, resizeRestarts: true },
    folderStore,
  );
  world.change(() => ({ hasSwarmLabels: true }));
  await world.up();
  world.change(() => ({ tasks: workers.map((on) => ({ on, service: "web" })) }));
  world.news();
  return world;
}

const restarted = (world: InWorld) => world.news().flatMap((entry) => /^restart (.*)/.exec(entry)?.[1] ?? []);
const restart = (world: InWorld, names = workers, until = signal) =>
  world.with((cluster) => cluster.machines.restart(names, accepting, until));
const undo = (world: InWorld, names: readonly string[]) =>
  world.with((cluster) => cluster.machines.upgrade(names, { ...accepting, what: "undo" }, signal));
const status = (world: InWorld) => world.with((cluster) => cluster.state.rollout(signal));
const resume = (world: InWorld) => world.with((cluster) => cluster.resumeRollout({}, signal));

/** A cluster whose canary runs no containers, and the canary's name. */
async function openBroken(before = "") {
  const world = await openUp(before);
  await world.describe(`${before}${groupsOf("mg1", "node[1:3]")}`, fluentd);
  const { failures } = await world.with((cluster) => cluster.up({ ...accepting, outsideWindow: true }, signal));
  const [canary = "", ...others] = restarted(world);
  expect(others).toEqual([]);
  expect(failures.find(({ machine }) => machine === canary)?.error.message).toMatch(
    /^no container runs on node\d: .*logging driver/,
  );
  return { world, canary, others: workers.filter((name) => name !== canary) };
}

/** A window that is closed now. */
function closedWindow(): string {
  const [opens, closes] = [6, 7].map((hours) => new Date(Date.now() + hours * 3_600_000).toISOString().slice(11, 16));
  return `rollout: { window: "${opens}-${closes}" }\n`;
}

/** Makes the journal another operator's, who has seen none of the rollouts. */
async function asAnotherOperator(world: InWorld): Promise<void> {
  const file = `${await world.with(async ({ folder }) => folder)}/journal`;
  const lines = (await readFile(file, "utf8")).split("\n");
  await writeFile(file, lines.filter((line) => !/"kind":"(rollouts?|lacking|paused)"/.test(line)).join("\n"));
}

it("an engine that runs no containers blocks every later rollout until it is undone, at any time of day", async () => {
  const { world, canary, others } = await openBroken(closedWindow());
  await using _ = world;
  const blocked = {
    code: "guard.unhealthy",
    message: expect.stringContaining(`${canary} has not been healthy`),
    hint: expect.stringContaining("belt rollout undo"),
  };
  await expect(restart(world, others)).rejects.toMatchObject(blocked);
  await expect(
    world.with((cluster) => cluster.machines.resize(others, { ...accepting, size: "2gb" }, signal)),
  ).rejects.toMatchObject(blocked);
  world.change(({ tasks }) => ({ tasks: [...tasks, { on: canary, service: "dead", isBroken: true }] }));
  expect(await undo(world, [canary])).toMatchObject({ kind: "done" });
  expect(world.news().filter((entry) => !entry.startsWith("update "))).toEqual([
    `restore ${canary}`,
    `activate ${canary}`,
  ]);
  expect(await restart(world, others)).toMatchObject({ kind: "done" });
});

it("a dry run is blocked by an unhealthy machine too, in every operator's folder", async () => {
  const { world, others } = await openBroken();
  await using _ = world;
  const stop = new AbortController();
  const dryRun = () =>
    world.with((cluster) => readOnly(stop, () => cluster.machines.restart(others, accepting, stop.signal)));
  await expect(dryRun()).rejects.toMatchObject({ code: "guard.unhealthy" });
  await asAnotherOperator(world);
  await expect(dryRun()).rejects.toMatchObject({ code: "guard.unhealthy" });
});

/** The codes with which a bootstrap fails, first in a dry run and then for real. */
async function bootstrapFailures(world: InWorld, names: readonly string[]) {
  const stop = new AbortController();
  const bootstrap = async (cluster) =>
    (await cluster.machines.bootstrap(names, {}, stop.signal)).failures.map(({ error }) => error.code);
  return [await world.with((cluster) => readOnly(stop, () => bootstrap(cluster))), await world.with(bootstrap)];
}

it("so is the dry run of a command that would give the settings to another engine", async () => {
  const { world, canary, others } = await openBroken();
  await using _ = world;
  const blocked = [["guard.unhealthy"], ["guard.unhealthy"]];
  expect(await bootstrapFailures(world, [canary, ...others.slice(0, 1)])).toEqual(blocked);
  await asAnotherOperator(world);
  expect(await bootstrapFailures(world, others.slice(0, 1))).toEqual(blocked);
});

it("a dry run that would restart a manager for new settings meets the quorum guard", async () => {
  const groups = groupsOf("mg[1:2]", "node1");
  await using world = await openInWorld(groups, {}, folderStore);
  await world.up();
  await world.describe(groups, ", daemon: { debug: true }");
  expect(await bootstrapFailures(world, ["mg1"])).toEqual([["guard.no-spare"], ["guard.no-spare"]]);
});

it("undo needs no manager", async () => {
  const { world, canary } = await openBroken();
  await using _ = world;
  world.change(({ machines }) => ({
    machines: { ...machines, mg1: { ...mustHave(machines, "mg1"), isSilent: true } },
  }));
  expect(await undo(world, [canary])).toMatchObject({ kind: "done" });
  expect(world.news()).toEqual([`restore ${canary}`]);
});

it("another operator sees a failed rollout, and is blocked by its machine", async () => {
  const { world, canary, others } = await openBroken();
  await using _ = world;
  await asAnotherOperator(world);
  expect(await status(world)).toMatchObject({ command: "belt up", state: "failed", failed: [{ machine: canary }] });
  const hint = expect.not.stringContaining("rollout undo"); // only the folder that made the change can
  await expect(restart(world, others)).rejects.toMatchObject({ code: "guard.unhealthy", hint });
});

it("another operator resumes a restart that was interrupted, without the machines that are done", async () => {
  await using world = await openUp();
  const interrupt = new AbortController();
  world.watch(() => world.world().ledger.includes("pause node2") && interrupt.abort());
  await expect(restart(world, workers, interrupt.signal)).rejects.toThrow();
  world.watch(() => {});
  expect(restarted(world)).toEqual(["node1"]);
  await asAnotherOperator(world);
  expect(await status(world)).toMatchObject({
    state: "interrupted",
    done: ["node1"],
    resumable: { change: { kind: "restart" }, targets: ["node2", "node3"] },
  });
  expect(await resume(world)).toMatchObject({ kind: "done" });
  expect(restarted(world)).toEqual(["node2", "node3"]);
  await expect(resume(world)).rejects.toMatchObject({ message: "the last rollout of sweep has nothing left to do" });
});

it("a restart pauses, and holds only if the file says so", async () => {
  const tookMs = async (before: string) => {
    await using world = await openUp(before);
    return (await restart(world)).durationMs;
  };
  expect(await tookMs("")).toBeLessThan(30_000);
  expect(await tookMs("rollout: { hold: 1m }\n")).toBeGreaterThanOrEqual(180_000);
  await using world = await openUp("rollout: { hold: 1m }\n");
  let isAsked = false;
  world.watch(() => {
    if (isAsked || !world.world().ledger.includes("restart node1")) return;
    isAsked = true;
    void world.with((cluster) => cluster.state.pauseRollout(signal));
  });
  await expect(restart(world)).rejects.toMatchObject({
    code: "partial",
    message: expect.stringMatching(/^the rollout was paused after/),
  });
  expect(await resume(world)).toMatchObject({ kind: "done" });
  expect(restarted(world)).toEqual(workers);
});

it("a restart that repairs a machine leaves the rollout that it interrupts to be resumed", async () => {
  await using world = await openUp();
  const breakApt = (isAptBroken: boolean) =>
    world.change(({ machines }) => ({
      machines: { ...machines, node2: { ...mustHave(machines, "node2"), isAptBroken } },
    }));
  breakApt(true);
  await world.with((cluster) =>
    cluster.machines.upgrade(workers, { ...accepting, what: "engine", holdMs: 2_000 }, signal),
  );
  breakApt(false);
  await restart(world, ["node2"]);
  expect(await status(world)).toMatchObject({
    resumable: { change: { kind: "engine" }, options: { holdMs: 2_000 } },
    state: "failed",
  });
  world.news();
  const { kind, durationMs } = await resume(world);
  expect([kind, durationMs < 30_000]).toEqual(["done", true]);
  expect(world.news().filter((entry) => entry.startsWith("install "))).toEqual(["install node2", "install node3"]);
});

it("tasks that keep failing on a changed machine stop the rollout, even if others run in their place", async () => {
  await using world = await openUp("rollout: { hold: 30s }\n");
  world.watch(() => {
    const { ledger, swarms } = world.world();
    const [[id, { tasks, nodes }]] = Object.entries(swarms);
    const count = tasks.filter(({ state }) => state === "failed").length;
    if (!ledger.includes("activate node1") || count >= 3) return;
    const nodeId = nodes.find(({ on }) => on === "node1").id;
    const failed = {
      ...tasks[0],
      id: `failed-${count}`,
      nodeId,
      desired: "shutdown",
      state: "failed",
      error: "no cgroup",
    };
    world.change((before) => withSwarm(before, id, { tasks: [...tasks, failed] }));
  });
  const { failures } = await restart(world);
  expect(failures).toMatchObject([
    { error: { message: "tasks of web fail on node1 since it was changed: no cgroup" } },
  ]);
  expect(restarted(world)).toEqual(["node1"]);
  await expect(restart(world, ["node2"])).rejects.toMatchObject({
    code: "guard.unhealthy",
    message: expect.stringContaining("tasks of web failed on node1"),
  });
  expect((await restart(world, ["node1"])).kind).toBe("done");
  expect((await resume(world)).kind).toBe("done");
  expect(restarted(world)).toEqual(workers);
});

it("a machine that runs no containers gets no tasks until it does", async () => {
  const { world, canary } = await openBroken();
  await using _ = world;
  const availability = () =>
    world.with(async (cluster) => {
      const { machines } = await cluster.observe({ swarm: true }, signal);
      return machines.find(({ name }) => name === canary)?.node?.availability;
    });
  expect(await availability()).toBe("pause");
  await world.with((cluster) => cluster.nodes.rebalance({ services: [], atOnce: 1 }, signal));
  expect(await availability()).toBe("pause");
  expect(await world.up()).not.toMatchObject({ kind: "done" });
  expect(await availability()).toBe("pause");
  expect(await undo(world, [canary])).toMatchObject({ kind: "done" });
  expect(await availability()).toBe("active");
});

it("up fails on a machine that it leaves paused, although it has nothing to change there", async () => {
  await using world = await openUp();
  const stick = (stuck) =>
    world.change(({ machines }) => ({ machines: { ...machines, node1: { ...mustHave(machines, "node1"), stuck } } }));
  world.watch(() => world.world().machines.node1.stuck || stick("dockerd"));
  expect((await restart(world, ["node1"])).failures).toHaveLength(1);
  expect((await world.up()).failures).toMatchObject([{ machine: "node1", error: { code: "engine.unfit" } }]);
  world.watch(() => {});
  stick(undefined);
  expect((await world.up()).failures).toEqual([]);
  const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  expect(nodes.map(({ availability }) => availability)).not.toContain("pause");
});

it("a corrected file repairs the machine, and lets tasks onto it", async () => {
  const { world } = await openBroken();
  await using _ = world;
  await world.describe(groupsOf("mg1", "node[1:3]"));
  expect(await world.up()).toMatchObject({ kind: "done" });
  const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  expect(nodes.map(({ availability }) => availability)).toEqual(["active", "active", "active", "active"]);
});
