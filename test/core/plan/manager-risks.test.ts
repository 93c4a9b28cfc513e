import { expect, it } from "vitest";
import { managerRisks } from "../../../src/core/plan/manager-risks.ts";
import { groupsOf, openInWorld } from "../../support/in-world.ts";
import { aMachine, aManagerNode, aNode } from "../../support/world.ts";

/** Managers in these zones, and a worker in another. */
function managersIn(...zones: readonly (string | undefined)[]) {
  const views = zones.map((zone, index) => {
    const name = `mg${index + 1}`;
    const machine = aMachine(name, { kind: "running" }, { zone });
    return { name, group: "managers", role: "manager", provider: "aws", machine, node: aManagerNode(name) } as const;
  });
  return { machines: views, nodes: [...views.map(({ node }) => node), aNode("node1")] };
}

it.each([
  ["says nothing of three managers in three zones", ["a", "b", "c"], []],
  ["says nothing of zones where there are none", [undefined, undefined, undefined], []],
  ["warns of a single zone", ["a", "a", "a"], [expect.stringContaining("in the zone a")]],
  ["warns of an even number", ["a", "b", "b", "c"], [expect.stringContaining("survive no more failures than 3")]],
  ["leaves a single manager alone", ["a"], []],
])("%s", (_, zones, expected) => {
  expect(managerRisks(managersIn(...zones))).toEqual(expected);
});

it("is in a plan that leads to an even number, and not in one of a cluster that has it", async () => {
  await using all = await openInWorld(groupsOf("mg[1:2]", "node1"));
  const warnings = () =>
    all.with(async (cluster) =>
      (await cluster.plan({}, new AbortController().signal)).findings.filter(({ kind }) => kind === "warning"),
    );
  expect(await warnings()).toMatchObject([{ name: "managers", what: expect.stringContaining("2 managers survive") }]);
  await all.up();
  expect(await warnings()).toEqual([]);
  await all.describe(groupsOf("mg[1:3]", "node1"));
  expect(await warnings()).toEqual([]);
});
