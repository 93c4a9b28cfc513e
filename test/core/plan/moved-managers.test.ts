import { expect, it } from "vitest";
import type { MachineView, Observed } from "../../../src/core/observe/observed.ts";
import { movedManagers, renumberedManagers, strandedManagers } from "../../../src/core/plan/moved-managers.ts";
import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { aGivenHost, aMachine, aManagerNode, aNode } from "../../support/world.ts";

function view(
  name: string,
  formerAddress: string | undefined,
  node?: SwarmNode,
  former?: readonly SwarmNode[],
): MachineView {
  const machine = aMachine(
    name,
    { kind: "running" },
    { privateAddress: "10.1.0.1", given: aGivenHost({ formerAddress }) },
  );
  return { name, group: "managers", role: "manager", provider: "ssh", machine, node, ...(former && { former }) };
}

const observed = (...machines: readonly MachineView[]): Observed => ({
  machines,
  nodes: machines.flatMap(({ node, former = [] }) => [...(node ? [node] : []), ...former]),
  swarmError: undefined,
  swarmKnown: true,
});

it("finds managers that moved, also one whose engine does not start for that reason", () => {
  const seen = observed(
    view("mg1", undefined, aManagerNode("mg1")),
    view("mg2", "10.0.0.2", undefined, [aManagerNode("mg2", { status: "down" })]),
    view("node1", "10.0.0.3", aNode("node1")),
  );
  expect(movedManagers(seen).map(({ name, node }) => [name, node.id])).toEqual([["mg2", "n-mg2"]]);
  expect(strandedManagers(seen)).toBeUndefined();
});

it.each<[string, Observed]>([
  ["still answers", observed(view("mg1", "10.0.0.1", aManagerNode("mg1")), view("node1", undefined, aNode("node1")))],
  ["no longer answers", { ...observed(view("mg1", "10.0.0.1")), nodes: undefined }],
])("tells the way out for an only manager that moved and %s", (_, seen) => {
  expect(strandedManagers(seen)).toMatchObject({
    code: "host.unfit",
    message: "mg1 no longer has the address 10.0.0.1, and the swarm has no other working manager to rejoin",
    hint: expect.stringMatching(/^To move the swarm .*: belt recover$/),
  });
});

it("leaves a manager alone that another folder has moved already", () => {
  const manager = { leader: true, reachability: "reachable", address: "10.1.0.1:2377" } as const;
  expect(movedManagers(observed(view("mg1", "10.0.0.1", aManagerNode("mg1", { manager }))))).toEqual([]);
});

it.each([
  [1, 0],
  [2, 2],
  [3, 3],
])("moves a silent swarm only if no majority has stayed: %i of 3 moved", (moved, expected) => {
  const views = [1, 2, 3].map((at) => view(`mg${at}`, at <= moved ? `10.0.0.${at}` : undefined));
  expect(renumberedManagers({ ...observed(...views), nodes: undefined })).toHaveLength(expected);
});
