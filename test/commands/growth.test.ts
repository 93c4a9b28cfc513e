import { expect, it } from "vitest";
import { openFleetRig } from "../support/fleet/rig.ts";

/** What each command of a cluster's life asks of the machines and of the cloud. */
async function costsAt(machines: number) {
  await using rig = await openFleetRig(machines);
  const costs: Record<string, Record<string, number>> = {};
  const commands = [
    "up --yes",
    "up",
    "plan",
    "ls",
    "status",
    "watch --once",
    `scale nodes=${machines + 7} --yes`,
    "down shop --yes",
  ];
  for (const command of commands) {
    const run = await rig.belt(...command.split(" "));
    expect(run.code, `${command}: ${run.stderr.slice(-2000)}`).toBe(0);
    if (command === "up --yes")
      expect(rig.fleet.nodes.filter(({ status }) => status === "ready")).toHaveLength(machines);
    const { entries } = rig.cloud.ledger;
    const cloudBytes = entries.reduce((sum, { reply }) => sum + JSON.stringify(reply?.body ?? "").length, 0);
    costs[command.replace(/=\d+/, "")] = { ...rig.fleet.takeCounts(), cloudCalls: entries.length, cloudBytes };
    rig.cloud.ledger.clear();
  }
  return costs;
}

it("calls and bytes grow no faster than the fleet, and lists of nodes do not grow in number", async () => {
  const [small, large] = [await costsAt(30), await costsAt(300)];
  // A tenth for longer names, and for the managers, which are a larger share of the small one.
  const mostGrowth = (count: string) => (count === "nodeLists" ? 1.5 : 11.5);
  const faster = Object.entries(large).flatMap(([command, counts]) =>
    Object.entries(counts)
      .filter(([count, value]) => value > mostGrowth(count) * small[command][count])
      .map(([count, value]) => `${command}: ${count} from ${small[command][count]} to ${value}`),
  );
  expect(faster).toEqual([]);
}, 120_000);
