import { expect, test } from "vitest";
import type { Restarting } from "../../src/ops/rollout/restart.ts";
import type { Outcome } from "../../src/state/result.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import type { Replica } from "../support/swarm/workload.ts";
import { hostnameOf } from "../support/unlike.ts";

const signal = new AbortController().signal;
const web: Replica = { on: "node1", service: "web" };
const data: Replica = { on: "node1", service: "db", volumes: ["data"] };
const bound: Replica = { ...data, constraints: [`node.hostname==${hostnameOf("node1")}`] };

const restart = (all: InWorld, names: readonly string[], how: Partial<Restarting> = {}): Promise<Outcome> =>
  all.with((cluster) => cluster.machines.restart(names, { ...accepting, allowDataLoss: false, ...how }, signal));

/** A cluster that is up and runs these tasks. */
async function openUp(managers: string, tasks: readonly Replica[], drain = ""): Promise<InWorld> {
  const all = await openInWorld(`${groupsOf(managers, "node[1:3]")}${drain}`, { hasPower: true });
  await all.up();
  all.change(() => ({ tasks }));
  all.news();
  return all;
}

/** What happened to nodes and machines since the last call. */
const turns = (all: InWorld): readonly string[] =>
  all.news().filter((entry) => /^(pause|restart|activate) /.test(entry));
const turnOf = (name: string): readonly string[] => [`pause ${name}`, `restart ${name}`, `activate ${name}`];

test("belt restart starts tasks elsewhere first, on one machine after another, and lets tasks back", async () => {
  await using all = await openUp("mg1", [web, { on: "node2", service: "api" }]);
  expect(await restart(all, ["node1", "node2"])).toMatchObject({ kind: "done", failures: [] });
  expect(turns(all)).toEqual([...turnOf("node1"), ...turnOf("node2")]);
  expect(await all.up()).toMatchObject({ kind: "unchanged" });
});

test("belt restart lets tasks that run elsewhere by now finish their last requests", async () => {
  await using all = await openUp("mg1", [{ ...web, stopMs: 20_000 }]);
  let restartedMs = 0;
  let stoppedMs = Number.POSITIVE_INFINITY;
  all.watch(() => {
    const [old] = Object.values(all.world().swarms)[0].tasks;
    if (old.state === "shutdown") stoppedMs = old.sinceMs;
    if (restartedMs === 0 && all.world().ledger.includes("restart node1")) restartedMs = all.world().nowMs;
  });
  expect(await restart(all, ["node1"])).toMatchObject({ kind: "done" });
  expect(restartedMs).toBeGreaterThanOrEqual(stoppedMs);
});

test("belt restart does not wait forever for a task that does not stop", async () => {
  await using all = await openUp("mg1", [{ ...web, stopMs: 3_600_000 }]);
  expect(await restart(all, ["node1"])).toMatchObject({ kind: "done" });
  expect(all.events).toContainEqual(
    expect.objectContaining({
      event: "note",
      machine: "node1",
      message: expect.stringMatching(
        /did not stop within 120 s: web is running \(shutdown requested\); continuing anyway$/,
      ),
    }),
  );
});

test("belt restart takes managers last, the leader after all others, each at the address that it has then", async () => {
  await using all = await openUp("mg[1:3]", []);
  const before = all.world().machines["mg2"]?.machine.publicAddress;
  expect(await restart(all, ["mg1", "mg2", "node2"])).toMatchObject({ kind: "done" });
  expect(turns(all)).toEqual(["restart node2", "restart mg2", "restart mg1"]);
  expect(all.world().machines["mg2"]?.machine.publicAddress).not.toBe(before);
});

test.each<[string, Partial<Restarting>, string]>([
  ["--together", { atOnce: true }, ""],
  ["drain: { how: at-once }", {}, "drain: { how: at-once }\n"],
])("belt restart leaves tasks where they are with %s", async (_, how, drain) => {
  await using all = await openUp("mg1", [web], drain);
  expect(await restart(all, ["node1", "node2"], how)).toMatchObject({ kind: "done" });
  expect(turns(all).toSorted()).toEqual(["restart node1", "restart node2"]);
});

test("belt restart refuses to let a task start elsewhere without its data, unless the user says so", async () => {
  await using all = await openUp("mg1", [data]);
  for (const atOnce of [false, true])
    await expect(restart(all, ["node1"], { atOnce })).rejects.toMatchObject({ code: "guard.data" });
  expect(turns(all)).toEqual([]);
  expect(await restart(all, ["node1"], { allowDataLoss: true })).toMatchObject({ kind: "done" });
});

test("belt restart stops a whole cluster only if the user says so", async () => {
  await using all = await openUp("mg1", [web]);
  const names = ["mg1", "node1", "node2", "node3"];
  await expect(restart(all, names, { acceptNoSpare: false })).rejects.toMatchObject({
    message: "this restarts the whole cluster: every service stops until its machines are back",
  });
  expect(turns(all)).toEqual([]);
  expect(await restart(all, names)).toMatchObject({ kind: "done" });
  expect(turns(all).toSorted()).toEqual(names.map((name) => `restart ${name}`));
});

test("belt restart --together stops all services only if the user says so", async () => {
  await using all = await openUp("mg1", [web]);
  await all.with((cluster) => cluster.nodes.change(["mg1"], { ...accepting, change: { kind: "drain" } }, signal));
  const names = ["node1", "node2", "node3"];
  const judged = (kind: "restart" | "restart-at-once") =>
    all.with((cluster) => cluster.nodes.judge(names, kind, signal));
  expect(await judged("restart")).toMatchObject({ verdict: "allowed" });
  expect(await judged("restart-at-once")).toMatchObject({ verdict: "ask", isOutage: true });
  await expect(restart(all, names, { atOnce: true, acceptNoSpare: false })).rejects.toMatchObject({
    message: "only node[1:3] can run tasks: every service stops until the restart is over",
  });
  expect(await restart(all, names, { atOnce: true })).toMatchObject({ kind: "done" });
});

test("belt restart says which service stops until its machine is back", async () => {
  await using all = await openUp("mg1", [web, bound]);
  expect(await restart(all, ["node1"])).toMatchObject({ kind: "done" });
  expect(all.events).toContainEqual(
    expect.objectContaining({
      event: "note",
      machine: "node1",
      message: `db stops on this node until the node is back: no other node satisfies node.hostname==${hostnameOf("node1")}`,
    }),
  );
  expect(all.world().tasks).toContainEqual(bound);
});

test("belt restart stops at a machine after which a service lacks tasks, and names those that are left", async () => {
  await using all = await openUp("mg1", [web, { on: "node2", service: "web" }]);
  all.watch(() => {
    if (all.world().ledger.includes("restart node1") && !all.world().tasks.some(({ isBroken }) => isBroken))
      all.change(({ tasks }) => ({ tasks: tasks.map((task) => ({ ...task, isBroken: true })) }));
  });
  const { failures, next } = await restart(all, ["node1", "node2", "node3"]);
  expect(failures).toMatchObject([
    { machine: "node1", error: { message: "node1 is back, but web runs 0 of 2 tasks: its task is starting" } },
  ]);
  expect(next).toBe("belt restart 'node[1:3]'");
  expect(turns(all)).toEqual(turnOf("node1"));
});

test("belt restart of a node that an interrupted one left paused and off lets tasks onto it again", async () => {
  await using all = await openUp("mg1", [web]);
  await all.with((cluster) => cluster.machines.power(["node2"], { action: "stop" }, signal));
  all.change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map((node) =>
          node.on === "node2"
            ? ({ ...node, availability: "pause", labels: { ...node.labels, "belt.aside": "active" } } as const)
            : node,
        );
        return [id, { ...swarm, nodes }];
      }),
    ),
  }));
  expect(await restart(all, ["node2"])).toMatchObject({ kind: "done" });
  const nodes = Object.values(all.world().swarms).flatMap((swarm) => swarm.nodes);
  expect(nodes.find(({ on }) => on === "node2")).toMatchObject({
    availability: "active",
    labels: expect.not.objectContaining({ "belt.aside": "active" }),
  });
});

test("belt restart moves no task where the provider cannot restart machines", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
  await all.up();
  all.change(() => ({ tasks: [web] }));
  all.news();
  await expect(restart(all, ["node1"])).rejects.toMatchObject({
    code: "usage.invalid",
    hint: "To restart only its engine: belt restart --engine node1. To reboot it: belt ssh node1 --sudo -- systemctl reboot",
  });
  expect(all.news()).toEqual([]);
});
