import { expect, it } from "vitest";
import type { UpgradePlan } from "../../src/ops/rollout/upgrade.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { aMachine } from "../support/world.ts";
import { anOutcome, aView, belt, fakeCluster, libraryOf, observed } from "./fakes.ts";

const allowed = { verdict: "allowed", reasons: [], offer: undefined } as const;
const toVersion =
  (to: string) =>
  async (names: readonly string[]): Promise<UpgradePlan> => ({
    upgrades: names.map((name) => ({ name, role: "worker", change: { from: "28.1.1", to }, moves: [] })),
    current: {},
    guard: allowed,
  });

it("names the machines that do not run, and what upgrades them later", async () => {
  const off = { ...aView("node2"), machine: aMachine("node2", { kind: "stopped" }) };
  const asked: (readonly string[])[] = [];
  const cluster = fakeCluster({
    observe: async () => observed([aView("node1"), off]),
    machines: {
      planUpgrade: toVersion("29.1.3"),
      upgrade: async (names) => {
        asked.push(names);
        return anOutcome();
      },
    },
  });
  const { stdout, stderr, code } = await belt(["upgrade", "engine", "--yes"], { library: libraryOf(cluster) });
  expect([code, asked]).toEqual([0, [["node1"]]]);
  expect(stderr).toContain("Skipped, because they are not running: node2\n");
  expect(stdout).toContain("Next: belt up && belt upgrade engine node2\n");
});

it("refuses an engine that breaks swarms before it asks, unless that is allowed", async () => {
  const machines = { planUpgrade: toVersion("28.2.2"), upgrade: async () => anOutcome() };
  const setting = { library: libraryOf(fakeCluster({ machines })) };
  const refused = await belt(["upgrade", "engine"], setting);
  expect([refused.code, refused.stderr]).toEqual([4, expect.stringContaining("Docker Engine 28.2.2 breaks swarms")]);
  expect((await belt(["upgrade", "engine", "--allow-bad-engine", "--yes"], setting)).code).toBe(0);
});

it("waits for the window of the file before it looks at anything", async () => {
  const start = Date.UTC(2026, 0, 1);
  const clock = new JumpingClock(start);
  const seenAt: number[] = [];
  const cluster = fakeCluster({
    spec: { ...fakeCluster().spec, rollout: { window: "02:00-05:00" } },
    machines: {
      planUpgrade: async () => {
        seenAt.push(clock.now() - start);
        return { upgrades: [], current: {}, guard: allowed };
      },
      upgrade: async () => anOutcome({ kind: "unchanged" }),
    },
  });
  const { stderr } = await belt(["upgrade", "hosts", "--wait-for-window", "--yes"], {
    library: libraryOf(cluster),
    clock,
  });
  expect([stderr, seenAt]).toEqual([
    expect.stringContaining("Waiting for the maintenance window, 02:00-05:00 UTC\n"),
    [7_200_000],
  ]);
});

it("says which engines run where there is nothing to upgrade", async () => {
  const current = { mg0: "29.1.3", node1: "29.1.3", node2: "29.1.4" };
  const machines = {
    planUpgrade: async () => ({ upgrades: [], current, guard: allowed }),
    upgrade: async () => anOutcome({ kind: "unchanged" }),
  };
  const setting = { library: libraryOf(fakeCluster({ machines })) };
  const told = "Nothing to upgrade: Docker Engine 29.1.3 runs on mg0,node1; Docker Engine 29.1.4 runs on node2";
  expect((await belt(["upgrade", "engine", "--dry-run"], setting)).stderr).toBe(`${told}.\n`);
  expect((await belt(["upgrade", "engine"], setting)).stdout).toContain(`${told} (`);
  expect(JSON.parse((await belt(["upgrade", "engine", "--dry-run", "--json"], setting)).stdout)).toMatchObject({
    current,
  });
});

it("says beforehand how long it takes, based on the last rollout, and what cannot be undone", async () => {
  const planUpgrade = async (names: readonly string[]): Promise<UpgradePlan> => ({
    upgrades: names.map((name) => ({
      name,
      role: "worker",
      change: { packages: ["curl"], needsReboot: true },
      moves: [],
    })),
    current: {},
    guard: allowed,
  });
  const cluster = fakeCluster({
    machines: { planUpgrade },
    state: { stepMs: ({ kind }) => (kind === "hosts" ? 90_000 : undefined) },
  });
  const { stderr } = await belt(["upgrade", "hosts", "node[1:2]", "--dry-run"], { library: libraryOf(cluster) });
  expect(stderr).toContain("This takes about 3 min 0 s, based on the last rollout.\nThis cannot be undone: ");
});
