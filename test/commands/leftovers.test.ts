import { describe, expect, it } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import type { Leftovers } from "../../src/ops/overview/unfinished.ts";
import type { Outcome } from "../../src/state/result.ts";
import { BeltError } from "../../src/util/errors.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;

const leftovers = (world: InWorld): Promise<Leftovers | undefined> =>
  world.with(async (cluster) => cluster.state.leftovers(await cluster.observe({ swarm: true }, signal), signal));
const interrupted = (world: InWorld) => world.with((cluster) => cluster.state.interrupted());

/** Presses Ctrl-C once an entry is in the world's ledger. */
async function cutShort(
  world: InWorld,
  entry: string,
  run: (cluster: Cluster, signal: AbortSignal) => Promise<Outcome>,
): Promise<void> {
  const controller = new AbortController();
  world.news();
  world.watch(() => {
    if (world.world().ledger.findLast((one) => one === entry))
      controller.abort(new BeltError("interrupted", "by hand"));
  });
  await expect(world.with((cluster) => run(cluster, controller.signal))).rejects.toMatchObject({ code: "interrupted" });
  world.watch(() => {});
}

async function openUp(): Promise<InWorld> {
  const world = await openInWorld(groupsOf("mg1", "node[1:2]"), { hasPower: true, resizeRestarts: true });
  await world.up();
  world.change(() => ({
    tasks: [
      { on: "node1", service: "web" },
      { on: "node2", service: "web" },
    ],
  }));
  return world;
}

function activateByHand(world: InWorld): void {
  world.change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map(({ labels: { "belt.aside": _, ...labels }, ...node }) => ({
          ...node,
          labels,
          availability: "active" as const,
        }));
        return [id, { ...swarm, nodes }];
      }),
    ),
  }));
}

const evacuate = (cluster: Cluster, inner: AbortSignal): Promise<Outcome> =>
  cluster.nodes.evacuate(["node1"], { allowDataLoss: false, force: false, deadlineMs: 60_000 }, inner);

describe("an evacuation that Ctrl-C ended in the middle", () => {
  it("is told with what it left in the swarm, which up ends", async () => {
    await using world = await openUp();
    expect(await leftovers(world)).toBeUndefined();
    await cutShort(world, "update service web", evacuate);
    expect(await leftovers(world)).toEqual({ nodes: ["node1"], services: ["web"], next: "belt up" });
    expect(await interrupted(world)).toMatchObject({ command: "belt evacuate", next: undefined });
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect([await leftovers(world), await interrupted(world)]).toEqual([undefined, undefined]);
  });

  it("is no longer told once the same command has completed it", async () => {
    await using world = await openUp();
    await cutShort(world, "update service web", evacuate);
    expect(await world.with((cluster) => evacuate(cluster, signal))).toMatchObject({ kind: "done" });
    expect([await leftovers(world), await interrupted(world)]).toEqual([undefined, undefined]);
  });

  it("leaves services that up gives their own specs back, even if all nodes are as they should be", async () => {
    await using world = await openUp();
    await cutShort(world, "update service web", evacuate);
    activateByHand(world);
    expect(await leftovers(world)).toEqual({ nodes: [], services: ["web"], next: "belt up" });
    for (const inspect of [false, true]) {
      const { findings } = await world.with((cluster) => cluster.plan({ inspect }, signal));
      expect(findings).toMatchObject([{ code: "interrupted", name: "web", byUp: true }]);
    }
    expect(await world.up()).toMatchObject({ kind: "done" });
    expect(await leftovers(world)).toBeUndefined();
    expect(await world.up()).toMatchObject({ kind: "unchanged" });
  });
});

it.each<readonly [string, string, (cluster: Cluster, inner: AbortSignal) => Promise<Outcome>]>([
  ["belt restart", "restart node1", (cluster, inner) => cluster.machines.restart(["node1"], accepting, inner)],
  [
    "belt resize",
    "drain node1",
    (cluster, inner) => cluster.machines.resize(["node1"], { ...accepting, size: "2gb" }, inner),
  ],
  [
    "belt upgrade engine",
    "install node1",
    (cluster, inner) => cluster.machines.upgrade(["node1"], { ...accepting, what: "engine" }, inner),
  ],
  ["belt rebalance", "pause node2", (cluster, inner) => cluster.nodes.rebalance({ services: [], atOnce: 1 }, inner)],
])("%s is told after Ctrl-C, until it was run again", async (command, entry, run) => {
  await using world = await openUp();
  if (command === "belt rebalance")
    world.change(({ tasks }) => ({ tasks: [...tasks, ...tasks].map((task) => ({ ...task, on: "node2" })) }));
  await cutShort(world, entry, run);
  expect(await interrupted(world)).toMatchObject({ command });
  await world.with((cluster) => run(cluster, signal));
  expect(await interrupted(world)).toBeUndefined();
});
