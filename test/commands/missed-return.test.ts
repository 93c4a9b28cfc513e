import { describe, expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { hostnameOf } from "../support/unlike.ts";

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node1");

const changes = {
  "new settings": (world: InWorld) => world.describe(groups, ", daemon: { debug: true }").then(() => world.up()),
  "an upgrade": (world: InWorld) =>
    world.with((cluster) => cluster.machines.upgrade(["node1"], { ...accepting, what: "engine" }, signal)),
  "a reboot": (world: InWorld) => world.with((cluster) => cluster.machines.restart(["node1"], accepting, signal)),
};

function listAsDown(world: InWorld, names = ["node1"]): void {
  const { machines, swarms } = world.world();
  const { swarmId } = machines.mg1;
  const missed = names.map((name) => machines[name].local.nodeId);
  world.change(() => ({ swarms: { [swarmId]: { ...swarms[swarmId], missed } } }));
}

/** Has the managers miss the next return of a machine, and lose these others then. */
function missReturn(world: InWorld, name = "node1", others = []): void {
  const from = world.world().ledger.length;
  let isOver = false;
  world.watch(() => {
    const { ledger } = world.world();
    if (isOver || !ledger.slice(from).some((entry) => new RegExp(`^(restart|install|upgrade) ${name}`).test(entry)))
      return;
    isOver = true;
    listAsDown(world, [name, ...others]);
  });
}

it.each(Object.keys(changes).flatMap((change) => [0, 1].map((misses) => [change, misses])))(
  "after %s, a worker's engine is restarted again as often as the managers miss its return: %i",
  async (change, misses) => {
    await using world = await openInWorld(groups, { hasPower: true });
    await world.up();
    if (misses > 0) missReturn(world);
    expect((await changes[change](world)).failures.map(({ error }) => error.message)).toEqual([]);
    expect(world.events.filter(({ message }) => message?.endsWith("restarting the engine again"))).toHaveLength(misses);
    const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
    expect(nodes.map(({ status }) => status)).toEqual(["ready", "ready"]);
  },
);

describe("a manager whose return is missed", () => {
  async function open(managers) {
    const world = await openInWorld(groupsOf(managers, "node1"), { hasPower: true });
    await world.up();
    const constraints = [`node.hostname==${hostnameOf("mg2")}`];
    world.change(() => ({ tasks: [{ on: "mg2", service: "db", constraints }] }));
    await world.wait(60_000);
    return world;
  }
  const reboot = (cluster) => cluster.machines.restart(["mg2"], accepting, signal);
  const recover = (cluster) => cluster.recover({ givenUp: [], steadyMs: 0 }, signal);
  const errorsOf = async (world, command) => (await world.with(command)).failures.map(({ error }) => error.message);
  const restartsAgain = ({ events }) => events.filter(({ message }) => message?.endsWith("the engine again")).length;
  const conditions = (world) =>
    world.with(async (one) => one.health(await one.observe({ swarm: true }, signal), {}, signal));

  it.for([
    ["a reboot", "mg[1:3]", [], reboot],
    ["a reboot", "mg[1:5]", ["mg3"], reboot],
    ["an upgrade", "mg[1:3]", [], (one) => one.machines.upgrade(["mg2"], { ...accepting, what: "engine" }, signal)],
  ])("after %s, among %s without %j, has its engine restarted again", async ([_, managers, others, command]) => {
    await using world = await open(managers);
    missReturn(world, "mg2", others);
    expect([await errorsOf(world, command), restartsAgain(world)]).toEqual([[], 1]);
  });

  it("is left alone, and named as down, if its vote is needed", async () => {
    await using world = await open("mg[1:3]");
    missReturn(world, "mg2", ["mg3"]);
    expect([await errorsOf(world, reboot), restartsAgain(world)]).toEqual([
      [expect.stringMatching(/^the managers still list mg2 as down, and db runs 0 of 1 tasks/)],
      0,
    ]);
  });

  it("is left alone if nobody has accepted that no other manager may fail then", async () => {
    await using world = await open("mg[1:5]");
    missReturn(world, "mg2", ["mg3"]);
    const errors = await errorsOf(world, (one) => one.machines.restart(["mg2"], {}, signal));
    expect([errors.length, restartsAgain(world)]).toEqual([1, 0]);
  });

  it("comes back by the advised recovery, which restarts only its engine", async () => {
    await using world = await open("mg[1:3]");
    listAsDown(world, ["mg2"]);
    await world.wait(100_000);
    expect(await conditions(world)).toContainEqual(expect.objectContaining({ name: "nodes", fix: "belt recover" }));
    world.news();
    expect(await errorsOf(world, recover)).toEqual([]);
    expect(world.news().filter((entry) => /^(restart|leave|join|demote) /.test(entry))).toEqual([]);
    expect(await conditions(world)).toEqual([]);
  });

  it.for(["mg[1:2]", "mg[1:3]"])("comes back by the printed fix if its vote is needed: %s", async (managers) => {
    await using world = await open(managers);
    const stopping = { ...accepting, action: "stop" };
    if (managers === "mg[1:3]") await world.with((one) => one.machines.power(["mg3"], stopping, signal));
    listAsDown(world, ["mg2"]);
    await world.wait(100_000);
    const { message, hint } = await world.with(recover).catch((error) => error);
    expect(message).toMatch(/^the managers list mg2 as down although it votes/);
    const [, name, command] = /: belt ssh (\S+) --sudo -- (.+) && belt recover$/.exec(hint);
    await world.with(async (one) =>
      (await one.machines.connect(name, signal)).exec(command.split(" "), { sudo: true }, signal),
    );
    expect(await errorsOf(world, recover)).toEqual([]);
    await world.wait(30_000); // the task starts
    expect(await conditions(world)).toEqual([]);
  });

  it("is not restarted by a recovery on the vote of a manager that is still listed, but does not answer", async () => {
    await using world = await open("mg[1:3]");
    listAsDown(world, ["mg2"]);
    world.change(({ machines }) => ({ machines: { ...machines, mg3: { ...machines.mg3, isSilent: true } } }));
    const noticedAt = world.now() + 30_000;
    world.watch(() => world.now() >= noticedAt && listAsDown(world, ["mg2", "mg3"]));
    await expect(world.with((one) => one.planRecovery([], signal))).rejects.toThrow(/would interrupt the quorum/);
  });

  it("is not restarted by a recovery if its node is ready a moment later", async () => {
    await using world = await open("mg[1:3]");
    listAsDown(world, ["mg2"]);
    const readyAt = world.now() + 5000;
    world.watch(() => world.now() >= readyAt && listAsDown(world, []));
    expect((await world.with((one) => one.planRecovery([], signal))).steps).toEqual([]);
  });
});

it.each([0, 1])("a restart of a node that was down names it if it stays down: %i", async (down) => {
  await using world = await openInWorld(groups);
  await world.up();
  listAsDown(world);
  if (down > 0)
    world.watch(() => {
      if (Object.values(world.world().swarms).some(({ missed }) => missed.length === 0)) listAsDown(world);
    });
  const { failures } = await world.with((cluster) =>
    cluster.machines.restart(["node1"], { ...accepting, engineOnly: true }, signal),
  );
  expect(failures).toEqual([]);
  const notes = world.events.filter(({ message }) => message?.startsWith("was not ready before the restart"));
  const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  expect(nodes.filter(({ status }) => status === "down")).toHaveLength(down);
  expect(notes.map(({ machine }) => machine)).toEqual(down > 0 ? ["node1"] : []);
});
