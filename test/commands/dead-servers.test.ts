import { expect, test } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import { ownersPrevious } from "../../src/swarm/tasks/temporary-spec.ts";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { engineStopped, withStopped } from "../support/swarm/endings.ts";
import type { Swarm } from "../support/swarm/state.ts";
import { hostnameOf } from "../support/unlike.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { stacksIn } from "../support/world/stacks.ts";

convertInRealTime();

const signal = new AbortController().signal;
const pinned = `placement: { constraints: [node.hostname == ${hostnameOf("node1")}] }`;

/** The server `db`, and the migration `migrate` on node1, which ends after so long. */
async function openShop({ condition = "on-failure", db = pinned, runMs = 1000 } = {}) {
  const world = await openInWorld(groupsOf("mg1", "node[1:2]"), { hasPower: true });
  await world.up();
  const swarm = () => Object.values(world.world().swarms)[0];
  const change = (next: (now: Swarm) => Swarm) =>
    world.change(({ swarms }) => ({ swarms: { [Object.keys(swarms)[0]]: next(swarm()) } }));
  const behaviors = [
    { serviceId: "id-shop_migrate", ends: true, runMs },
    { serviceId: "id-shop_db", exitsCleanly: true },
  ];
  change((now) => ({ ...now, behaviors }));
  const stacks = stacksIn(world);
  const deploy = async (version = 1) => {
    const text = `services:
  db: { image: "localhost:1/db:${version}", deploy: { restart_policy: { condition: ${condition} }, ${db} } }
  migrate: { image: "localhost:1/migrate:1", deploy: { restart_policy: { condition: ${condition} }, ${pinned} } }
`;
    return await stacks.deploy(await stacks.write("shop", text));
  };
  const wait = async (ms: number) => {
    await world.wait(ms);
    await world.with((cluster) => cluster.observe({ swarm: true }, signal)); // the world moves on with a call
  };
  await deploy();
  return {
    world,
    wait,
    swarm,
    deploy,
    running: stacks.running,
    migrations: () => swarm().tasks.filter(({ serviceId }) => serviceId === "id-shop_migrate").length,
    dockerStop: async () => {
      change((now) => withStopped(now, ({ serviceId }) => serviceId === "id-shop_db", world.world().nowMs));
      await wait(1000);
    },
    reboot: () => world.change((now) => ({ swarms: engineStopped(now, "node1").swarms })),
    /** What `status`, `stack ls` and `ps` say. */
    said: () =>
      world.with(async (cluster) => ({
        status: (await health(cluster)).map(({ kind, what }) => `${kind}: ${what}`),
        ready: (await cluster.stacks.list(signal))[0].services.map(({ ready }) => ready),
        ps: (await cluster.tasks.list([], { all: false }, signal)).flatMap(({ reason }) => reason ?? []),
      })),
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  };
}

async function health(cluster: Cluster) {
  const conditions = await cluster.health(await cluster.observe({ swarm: true }, signal), {}, signal);
  return conditions.filter(({ name }) => name === "services");
}

const well = { status: [], ready: [1, 1], ps: [] };
const why = "it exited with 0 but should run, and the swarm does not start it again";

test.each(["on-failure", "none"])(
  "a stopped server with the condition %s is down in every command",
  async (condition) => {
    await using shop = await openShop({ condition });
    expect(await shop.said()).toEqual(well);
    await shop.dockerStop();
    const status = [`problem: service shop_db runs 0 of 1 tasks: ${why}`];
    expect(await shop.said()).toEqual({ status, ready: [0, 1], ps: [why] });
  },
);

test("a migration that ran for minutes is done, and its node is asked only until a deploy has noted that", async () => {
  await using shop = await openShop({ runMs: 600_000 });
  await shop.wait(700_000);
  const calls: string[] = [];
  shop.world.watch((call) => calls.push(call));
  expect(await shop.said()).toEqual(well);
  expect(calls.splice(0)).toContain("exec node1");
  expect(await shop.deploy()).toMatchObject({ kind: "unchanged" });
  calls.length = 0;
  expect((await shop.said()).ready[1]).toBe(1);
  expect(calls).not.toContain("exec node1");
  shop.reboot();
  expect((await shop.said()).ready[1]).toBe(1);
  expect(shop.migrations()).toBe(1);
});

test("an ending that nobody can tell any more is named as such, and not run again", async () => {
  await using shop = await openShop({ db: "", runMs: 600_000 });
  await shop.wait(700_000);
  shop.reboot();
  const { status, ready } = await shop.said();
  expect(status).toContainEqual(expect.stringMatching(/^unknown: service shop_migrate: .*belt\.kind=one-shot/));
  expect(ready[1]).toBe(0);
  await shop.deploy();
  expect(shop.migrations()).toBe(1);
});

const ways: Record<string, (cluster: Cluster) => Promise<unknown>> = {
  restart: ({ machines }) => machines.restart(["node1"], accepting, signal),
  "restart --together": ({ machines }) => machines.restart(["node1"], { ...accepting, atOnce: true }, signal),
  "restart of all": ({ machines }) => machines.restart(["mg1", "node1", "node2"], accepting, signal),
  "stop and start": async ({ machines }) => {
    await machines.power(["node1"], { ...accepting, action: "stop" }, signal);
    return await machines.power(["node1"], { action: "start" }, signal);
  },
  "drain and activate": async ({ nodes }) => {
    await nodes.change(["node1"], { ...accepting, change: { kind: "drain" } }, signal);
    return await nodes.change(["node1"], { ...accepting, change: { kind: "activate" } }, signal);
  },
};

test.each(Object.keys(ways).flatMap((way) => ["on-failure", "none"].map((condition) => [way, condition])))(
  "%s brings back a server with the condition %s, keeps its previous spec, and leaves a migration done",
  async (way, condition) => {
    await using shop = await openShop({ condition, runMs: 60_000 });
    await shop.deploy(2);
    await shop.wait(120_000);
    expect(await shop.world.with(ways[way])).toMatchObject({ kind: "done" });
    await shop.wait(120_000);
    expect(shop.running()).toEqual({ shop_db: ["node1"], shop_migrate: [] });
    expect(await shop.said()).toMatchObject({ status: [], ready: [1, 1] });
    expect(shop.migrations()).toBe(1);
    const { spec, previous } = shop.swarm().services["id-shop_db"];
    expect(JSON.stringify(ownersPrevious({ id: "id-shop_db", spec, previous }))).toContain("db:1");
    expect(await shop.deploy(2)).toMatchObject({ kind: "unchanged" });
  },
);

test("a restart brings back a global server", async () => {
  await using shop = await openShop({ condition: "none", db: "mode: global" });
  expect(await shop.world.with(ways["restart"])).toMatchObject({ kind: "done" });
  expect(shop.running()["shop_db"].sort()).toEqual(["mg1", "node1", "node2"]);
});

test("a restart leaves a server down that someone else had stopped", async () => {
  await using shop = await openShop();
  await shop.dockerStop();
  expect(await shop.world.with(ways["restart"])).toMatchObject({ kind: "done" });
  expect((await shop.said()).ps).toEqual([why]);
});

test("a deploy of the same files starts a stopped server again, says so, and leaves a migration done", async () => {
  await using shop = await openShop();
  await shop.dockerStop();
  expect(await shop.deploy()).toMatchObject({ kind: "done" });
  expect(shop.world.events).toContainEqual(expect.objectContaining({ work: "Start shop_db again" }));
  expect(await shop.said()).toMatchObject({ status: [], ready: [1, 1] });
  expect(shop.migrations()).toBe(1);
});
