import { expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";
import { powerIn } from "../support/world/power.ts";
import { engines } from "../support/world/state.ts";

/** The same groups with machines of another size, which only new machines have here. */
const grown = (groups: string): string => groups.replaceAll(" }", ", size: 2gb }");

const sizes = (world: InWorld): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(world.world().machines).map(([name, { machine }]) => [name, machine.size]));

/** How many managers there are now. */
const voters = (world: InWorld): number =>
  Object.values(world.world().swarms).flatMap(({ nodes }) => nodes.filter(({ manager }) => manager)).length;

it("replaces machines one after another beside a spare one, which takes their tasks and their votes", async () => {
  const groups = groupsOf("mg[1:3]", "node[1:2]");
  await using world = await openInWorld(groups);
  await world.up();
  world.change(() => ({ tasks: [{ on: "node1", service: "web" }] }));
  await world.describe(grown(groups));
  world.news();
  const counts: number[] = [];
  world.watch(() => counts.push(voters(world)));
  const { kind, machines } = await world.up(true);
  expect([kind, machines.map(({ size }) => size)]).toEqual(["done", Array(5).fill("2gb")]);
  expect(sizes(world)).toEqual({ mg1: "2gb", mg2: "2gb", mg3: "2gb", node1: "2gb", node2: "2gb" });

  const steps = world.news().filter((entry) => /^(create|promote|demote|remove) /.test(entry));
  const around = (spare: string, name: string, ...votes: readonly string[]): readonly string[] =>
    votes.length === 0
      ? [`remove ${name}`, `create ${name}`]
      : [`promote ${spare}`, `demote ${name}`, `remove ${name}`, `create ${name}`, `demote ${spare}`];
  const managers = ["mg2", "mg3", "mg1"].flatMap((name) => around("managers-spare", name, "vote")); // the leader last
  expect(steps).toEqual([
    ...["create workers-spare", ...around("", "node1"), ...around("", "node2"), "remove workers-spare"],
    ...["create managers-spare", ...managers, "remove managers-spare"],
  ]);
  expect(new Set(counts)).toEqual(new Set([3, 4]));
  expect((await world.up()).kind).toBe("unchanged");
});

it("replaces machines that were off, too, with consent", async () => {
  const groups = groupsOf("mg[1:3]", "node[1:2]");
  await using world = await openInWorld(groups, { hasPower: true });
  await world.up();
  for (const name of ["mg1", "node2"])
    await powerIn(world.folder).stop(mustHave(world.world().machines, name).machine, new AbortController().signal);
  await world.wait(60_000);
  await world.describe(grown(groups));
  await expect(world.up(true)).rejects.toThrow("it is unknown whether mg1 holds data: mg1 is stopped");
  await world.describe(`${grown(groups)}drain: { localVolumes: move }\n`);
  expect((await world.up(true)).kind).toBe("done");
  expect(new Set(Object.values(sizes(world)))).toEqual(new Set(["2gb"]));
  expect((await world.up()).kind).toBe("unchanged");
});

it("goes on beside the spare machine that an interrupted command left, and removes it at the end", async () => {
  const groups = groupsOf("mg1", "node[1:2]");
  await using world = await openInWorld(groups);
  await world.up();
  await world.describe(grown(groups));
  const interrupt = new AbortController();
  world.watch(() => world.world().ledger.includes("remove node1") && interrupt.abort());
  const up = world.with((cluster) => cluster.up({ ...accepting, allowRemove: true }, interrupt.signal));
  await expect(up).rejects.toThrow();
  expect(Object.keys(world.world().machines)).toContain("workers-spare");
  world.watch(() => {});
  world.news();
  expect((await world.up(true)).kind).toBe("done");
  const made = world.news().filter((entry) => /^(create|remove) /.test(entry));
  expect(made.slice(0, 4)).toEqual(["create node1", "remove node2", "create node2", "remove workers-spare"]);
  expect(sizes(world)).toEqual({ mg1: "2gb", node1: "2gb", node2: "2gb" });
});

it("names a spare machine that failed, and offers to undo nothing where no engine was changed", async () => {
  const groups = groupsOf("mg1", "node[1:2]");
  await using world = await openInWorld(groups);
  await world.up();
  world.watch(() => {
    const { "workers-spare": spare, ...machines } = world.world().machines;
    if (spare && !spare.isStubborn)
      world.change(() => ({ machines: { ...machines, "workers-spare": { ...spare, isStubborn: true } } }));
  });
  await world.describe(`${grown(groups)}host: { hooks: { beforeJoin: "false" } }\n`);
  expect(await world.up(true)).toMatchObject({ kind: "partial", failures: [{ machine: "workers-spare" }] });
  await world.with(async ({ state, observe, machines }) => {
    const { signal } = new AbortController();
    expect(await state.unfinishedRollout(await observe({ swarm: false }, signal))).toMatchObject({
      failed: ["workers-spare"],
      machines: ["node1", "node2", "mg1"],
    });
    const told = await state.rollout(signal);
    expect(told).toMatchObject({ failed: [{ machine: "node1", spare: "workers-spare" }], undo: undefined });
    await expect(machines.planUpgrade(["node1"], { what: "undo" }, signal)).rejects.toMatchObject({
      message: "`belt up` has changed no engine, so there is nothing to undo",
    });
  });
});

it("names the command that goes on after a failure with its flag", async () => {
  const groups = groupsOf("mg1", "node[1:2]");
  await using world = await openInWorld(groups);
  await world.up();
  const { machines } = world.world();
  world.change(() => ({
    machines: Object.fromEntries(Object.entries(machines).map(([name, one]) => [name, { ...one, isStubborn: true }])),
  }));
  await world.describe(`${grown(groups)}host: { hooks: { beforeJoin: "false" } }\n`);
  expect(await world.up(true)).toMatchObject({ kind: "failed", next: "belt up --allow-remove" });
});

it("gives a pinned engine only to the new machines, because the apt of the former ones may not have it", async () => {
  const groups = groupsOf("mg1", "node[1:2]");
  await using world = await openInWorld(groups);
  await world.up();
  world.change(({ machines }) => ({
    machines: Object.fromEntries(Object.entries(machines).map(([name, one]) => [name, { ...one, isAptBroken: true }])),
  }));
  await world.describe(grown(groups), ', version: "26.1.9"');
  expect((await world.up(true)).kind).toBe("done");
  const installed = Object.entries(world.world().machines).map(([name, { engine }]) => [name, engine]);
  expect(installed.toSorted()).toEqual(["mg1", "node1", "node2"].map((name) => [name, engines[1]]));
  expect((await world.up()).kind).toBe("unchanged");
});

it("replaces even the only manager, whose swarm goes on", async () => {
  const groups = groupsOf("mg1", "node1");
  await using world = await openInWorld(groups);
  await world.up();
  const [swarm] = Object.keys(world.world().swarms);
  await world.describe(grown(groups));
  expect((await world.up(true)).kind).toBe("done");
  expect(Object.keys(world.world().swarms)).toEqual([swarm]);
  expect(sizes(world)).toEqual({ mg1: "2gb", node1: "2gb" });
});

it("gives new machines the version of the file, though their image has an older engine", async () => {
  const groups = groupsOf("mg1", "node1");
  const version = ', version: "26.1.9"';
  await using world = await openInWorld(groups);
  await world.up();
  await world.describe(groups, version);
  expect((await world.up()).kind).toBe("done");
  await world.describe(grown(groups), version);
  expect((await world.up(true)).kind).toBe("done");
  expect(Object.values(world.world().machines).map(({ engine }) => engine)).toEqual(Array(2).fill(engines[1]));
  expect((await world.up()).kind).toBe("unchanged");
});
