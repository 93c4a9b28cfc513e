import { expect, it } from "vitest";
import { managerRisks, sizeFindings } from "../../../src/core/plan/manager-risks.ts";
import { providers } from "../../../src/providers/registry.ts";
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
  ["warns of an even number", ["a", "b", "b", "c"], [expect.stringContaining("tolerate no more failures than 3")]],
  ["leaves a single manager alone", ["a"], []],
])("%s", (_, zones, expected) => {
  expect(managerRisks(managersIn(...zones))).toEqual(expected);
});

it.each([
  [["x", "y", "z"], []],
  [
    ["x", "y", "x"],
    ["the managers mg[1,3] run on one physical host, so the swarm loses its quorum if that host fails"],
  ],
  [["x", "x", "y", "y", "z"], []],
])("tells whether one of the hosts %j carries the quorum", (hosts, expected) => {
  const { machines, nodes } = managersIn(...hosts.map(() => undefined));
  const placed = machines.map((view, index) => ({ ...view, machine: { ...view.machine, hardware: hosts[index] } }));
  expect(managerRisks({ machines: placed, nodes })).toEqual(expected);
});

it("is in a plan that leads to an even number, and not in one of a cluster that has it", async () => {
  await using all = await openInWorld(groupsOf("mg[1:2]", "node1"));
  const warnings = () =>
    all.with(async (cluster) =>
      (await cluster.plan({}, new AbortController().signal)).findings.filter(({ kind }) => kind === "warning"),
    );
  expect(await warnings()).toMatchObject([{ name: "managers", what: expect.stringContaining("2 managers tolerate") }]);
  await all.up();
  expect(await warnings()).toEqual([]);
  await all.describe(groupsOf("mg[1:3]", "node1"));
  expect(await warnings()).toEqual([]);
});

it.each([
  ["digitalocean", "s-1vcpu-1gb", 499, undefined],
  ["digitalocean", "s-4vcpu-8gb-amd", 500, "c-8"],
  ["digitalocean", "s-8vcpu-16gb", 2000, undefined],
  ["digitalocean", "c-8", 2001, "c-16"],
  ["aws", "t3.small", 500, "c7i.2xlarge"],
  ["aws", "m7i.xlarge", 500, "c7i.2xlarge"],
  ["aws", "m7i.12xlarge", 4700, undefined],
  ["aws", "c7i.metal", 4700, undefined],
  ["azure", "Standard_B2s_v2", 4700, "Standard_D16s_v5"],
  ["azure", "Standard_DS5_v2", 4700, undefined],
  ["ssh", "", 4700, undefined],
])("at %s, a manager of size %s for %i nodes should be %s", async (provider, size, nodes, better) => {
  const { sizeNames } = await providers[provider]();
  const fixes = sizeFindings([{ name: "mg1", size, sizeNames }], nodes).map(({ fix }) => fix);
  expect(fixes).toEqual(better ? [`choose the size ${better}`] : []);
});
