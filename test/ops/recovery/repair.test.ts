import { describe, expect, it } from "vitest";
import type { MachineView, Observed } from "../../../src/core/observe/observed.ts";
import { faultsAfter, lostForGood, repairSwarm, type Unwell } from "../../../src/ops/recovery/repair.ts";
import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { aMachine, aMachineSpec, aManagerNode, aNode, aSpec } from "../../support/world.ts";

const manager = { role: "manager", group: "managers" } as const;
const spec = aSpec([...["mg1", "mg2", "mg3"].map((name) => aMachineSpec(name, manager)), aMachineSpec("node1")]);

function view(name: string, node?: SwarmNode, state: "running" | "stopped" | "gone" = "running"): MachineView {
  const machine = state === "gone" ? undefined : aMachine(name, { kind: state });
  return { name, group: "", role: name === "node1" ? "worker" : "manager", provider: "local", machine, node };
}

function seen(views: readonly MachineView[], more: readonly SwarmNode[] = []): Observed {
  return { machines: views, nodes: [...views.flatMap(({ node }) => node ?? []), ...more], swarmError: undefined };
}

/** A manager that lost its vote when the swarm was rebuilt. */
const voteless = (name: string, id = `n-${name}`): SwarmNode =>
  aNode(name, { id, role: "manager", status: "down", ...links(name) });
const links = (name: string): Pick<SwarmNode, "labels"> => ({ labels: { "belt.machine": `m-${name}` } });
const [mg1, mg2, mg3] = [
  view("mg1", aManagerNode("mg1", links("mg1"))),
  view("mg2", aManagerNode("mg2", links("mg2"))),
  view("mg3", aManagerNode("mg3", links("mg3"))),
];
const node1 = view("node1", aNode("node1"));
const nobody: Unwell = { givenUp: new Set(), damaged: new Map(), locked: [], missed: [], isRebuilt: false };

function stepsFor(observed: Observed, given: Partial<Unwell> = {}): readonly string[] {
  const { situation, steps } = repairSwarm(spec, observed, { ...nobody, ...given });
  return [situation, ...steps.map(({ action, name }) => `${action} ${name}`)];
}

describe("a swarm that has a leader", () => {
  it.each<[string, Observed, readonly string[]]>([
    ["needs nothing if all managers are there", seen([mg1, mg2, mg3, node1]), ["healthy"]],
    [
      "starts what is off, workers too",
      seen([mg1, mg2, view("mg3", voteless("mg3"), "stopped"), view("node1", undefined, "stopped")]),
      ["off", "start mg3", "start node1"],
    ],
    [
      "creates a manager that is gone, and forgets its node",
      seen([mg1, mg2, view("mg3", undefined, "gone"), node1], [voteless("mg3")]),
      ["repair", "forget mg3", "join mg3"],
    ],
    [
      "sets a manager up that joined just before a command was interrupted",
      seen([mg1, mg2, view("mg3", aManagerNode("mg3")), node1]),
      ["repair", "join mg3"],
    ],
    ["leaves the promotion of a worker to up", seen([mg1, mg2, view("mg3", aNode("mg3")), node1]), ["healthy"]],
  ])("%s", (_, observed, steps) => {
    expect(stepsFor(observed)).toEqual(steps);
  });

  it("says who makes a demoted manager one again", () => {
    const { others } = repairSwarm(spec, seen([mg1, mg2, view("mg3", aNode("mg3")), node1]), nobody);
    expect(others).toEqual(["mg3: is a worker now; belt up makes it a manager again"]);
  });

  it("only unlocks a manager that waits for the unlock key", () => {
    const observed = seen([mg1, mg2, view("mg3", voteless("mg3")), node1]);
    expect(stepsFor(observed, { locked: ["mg3"] })).toEqual(["off", "unlock mg3"]);
  });

  it("clears damaged state, and touches no manager that was given up", () => {
    const observed = seen([mg1, mg2, view("mg3"), node1]);
    expect(stepsFor(observed, { damaged: new Map([["mg3", "is damaged"]]) })).toEqual([
      ...["repair", "clear mg3", "join mg3"],
    ]);
    expect(stepsFor(observed, { givenUp: new Set(["mg3"]) })).toEqual(["healthy"]);
  });

  it.each([
    ["gone", "node1: no longer exists; belt up creates it again"],
    ["running", "node1: is not in the swarm; belt up joins it again"],
  ] as const)("names what up does about a worker without a node whose machine is %s", (state, line) => {
    const observed = seen([mg1, mg2, mg3, view("node1", undefined, state)]);
    expect(repairSwarm(spec, observed, nobody).others).toEqual([line]);
  });
});

it("keeps the nodes that a machine can come back as, and those of others", () => {
  const off = view("mg2", voteless("mg2"), "stopped");
  const stranger = aNode("theirs", { role: "manager", status: "down" });
  const lost = lostForGood(seen([mg1, off], [voteless("mg3"), voteless("mg2", "n-old"), stranger]));
  expect(lost.map(({ id }) => id)).toEqual(["n-mg3", "n-old"]);
});

it("finds managers that are not reached, or are looked for elsewhere, and nodes that are not ready", () => {
  const elsewhere = { leader: false, reachability: "reachable", address: "192.0.2.9:2377" } as const;
  const moved = view("mg2", aManagerNode("mg2", { manager: elsewhere, ...links("mg2") }));
  const observed = seen([mg1, moved, view("mg3"), view("node1", aNode("node1", { status: "down" }))]);
  expect(faultsAfter(spec, observed, new Set())).toEqual([
    "the swarm lists the manager mg2 at 192.0.2.9:2377, but the machine has a different address",
    "mg3 is not a working manager",
    "node1 is down",
  ]);
  expect(faultsAfter(spec, seen([mg1, mg2, node1]), new Set(["mg3"]))).toEqual([]);
});
