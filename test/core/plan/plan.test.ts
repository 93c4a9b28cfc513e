import { describe, expect, it } from "vitest";
import { planText } from "../../../src/cli/render/plan.ts";
import type { MachineSpec } from "../../../src/config/types.ts";
import type { MachineView, Observed, SettingsPart } from "../../../src/core/observe/observed.ts";
import { destructive, plan } from "../../../src/core/plan/plan.ts";
import type { Change } from "../../../src/core/plan/planned.ts";
import type { Machine } from "../../../src/providers/provider.ts";
import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { aGivenHost, aMachine, aMachineSpec, aManagerNode, aNode, aSpec } from "../../support/world.ts";

function view(name: string, machine?: Machine, node?: SwarmNode): MachineView {
  return { name, group: "workers", role: "worker", provider: "local", machine, node };
}

/** The world with these machines; nodes without a machine are given beside them. */
function observed(machines: readonly MachineView[], loose: readonly SwarmNode[] = []): Observed {
  const nodes = machines.flatMap(({ node }) => node ?? []);
  return { machines, nodes: [...nodes, ...loose], swarmError: undefined };
}

function words(changes: readonly Change[]): readonly string[] {
  return changes.map(({ action, machine, reason, risk }) => `${action} ${machine}: ${reason} (${risk})`);
}

function planFor(wanted: MachineSpec, seen: MachineView): readonly string[] {
  return words(plan(aSpec([wanted]), observed([seen])));
}

const settled = { "belt.machine": "m-node1", "belt.availability": "active", "belt.labels": "disk", disk: "ssd" };

it("says which image a machine gets, and what a provider calls a size that the file writes in another way", () => {
  const make = { image: "debian-13", region: "nyc3", size: "s-1vcpu-2gb" };
  const seen: Observed = { ...observed([view("node1")]), wanted: new Map([["node1", make]]) };
  const reasonFor = (size: string) => plan(aSpec([aMachineSpec("node1", { size })]), seen)[0]?.reason;
  expect(reasonFor("2gb")).toBe(
    "in group workers, but does not exist yet; with debian-13; the size 2gb is s-1vcpu-2gb",
  );
  expect(reasonFor("s-1vcpu-2gb")).toBe("in group workers, but does not exist yet; with debian-13");
});

it("adopts a host that exists already", () => {
  const host = {
    address: "203.0.113.11",
    privateAddress: undefined,
    user: undefined,
    port: undefined,
    jump: undefined,
  };
  const [first] = plan(aSpec([aMachineSpec("node1", { provider: "ssh", host })]), observed([view("node1")]));
  expect(first).toMatchObject({
    action: "create",
    adopts: true,
    reason: "existing host, in group workers",
  });
});

describe("the plan for a machine of the file", () => {
  const wanted = aMachineSpec("node1", { labels: { disk: "ssd" } });
  const way = ["bootstrap node1: engine and certificates (none)", "join node1: as a worker of the swarm (none)"];
  const node = (change: Partial<SwarmNode> = {}) => aNode("node1", { labels: settled, ...change });

  it.for<[string, MachineView, readonly string[]]>([
    [
      "makes and joins one that is not there",
      view("node1"),
      ["create node1: in group workers, but does not exist yet (none)", ...way],
    ],
    ["is empty where all is as the file says", view("node1", aMachine("node1"), node()), []],
    [
      "starts one that is stopped and is a node already",
      view("node1", aMachine("node1", { kind: "stopped" }), node({ status: "down" })),
      ["start node1: it is stopped (none)"],
    ],
    [
      "finishes a creation that was cut short",
      view("node1", aMachine("node1", { kind: "creating" })),
      ["create node1: its creation was not finished (none)", ...way],
    ],
    [
      "plans nothing for a host that it cannot see",
      view(
        "node1",
        aMachine(
          "node1",
          { kind: "failed", reason: "no route" },
          {
            given: {
              way: { address: "a", user: undefined, port: undefined, jump: undefined },
              taken: true,
              node: undefined,
              hostname: "a",
              jump: undefined,
            },
          },
        ),
      ),
      [],
    ],
    [
      "says why a creation failed",
      view("node1", aMachine("node1", { kind: "failed", reason: "no capacity" })),
      ["create node1: its creation failed: no capacity (none)", ...way],
    ],
    ["joins one that is in no swarm", view("node1", aMachine("node1")), way],
    [
      "sets a label that differs and leaves those of others alone",
      view("node1", aMachine("node1"), node({ labels: { ...settled, disk: "hdd", theirs: "x" } })),
      ['label node1: label disk should be "ssd" (none)'],
    ],
    [
      "takes a label away that came from the file and is in it no more",
      view("node1", aMachine("node1"), node({ labels: { ...settled, "belt.labels": "disk,zone", zone: "a" } })),
      ["label node1: label zone is no longer in the cluster file (none)"],
    ],
    [
      "leaves a node alone that somebody drained by hand",
      view("node1", aMachine("node1"), node({ availability: "drain" })),
      [],
    ],
    [
      "activates one that a command paused and did not put back, and says so",
      view("node1", aMachine("node1"), node({ availability: "pause", labels: { ...settled, "belt.aside": "active" } })),
      ["availability node1: an unfinished command set it to pause, should be active (none)"],
    ],
    [
      "demotes a manager that the file wants as a worker, and calls it a risk for the quorum",
      view("node1", aMachine("node1"), aManagerNode("node1", { labels: settled })),
      ["demote node1: role is manager, should be worker (quorum)"],
    ],
  ])("%s", ([, seen, expected]) => {
    expect(planFor(wanted, seen)).toEqual(expected);
  });

  it("drains a node when the file now asks for it, and says that this moves work", () => {
    const drained = { ...wanted, availability: "drain" as const };
    expect(planFor(drained, view("node1", aMachine("node1"), node()))).toEqual([
      "availability node1: should be drain (moves-work)",
    ]);
  });

  it("promotes a worker that the file wants as a manager", () => {
    const manager = { ...wanted, role: "manager" as const };
    expect(planFor(manager, view("node1", aMachine("node1"), node()))).toEqual([
      "promote node1: role is worker, should be manager (none)",
    ]);
  });

  it("replaces a machine that is not made as the file says, with what differs", () => {
    const seen = observed([view("node1", aMachine("node1", { kind: "running" }, { image: "debian-12" }), node())]);
    const make = new Map([["node1", { image: "debian-13", size: "", region: "local" }]]);
    const changes = plan(aSpec([wanted]), { ...seen, wanted: make });
    expect(words(changes)).toEqual(["replace node1: image is debian-12, should be debian-13 (data-loss)"]);
    expect(destructive(changes)).toEqual(changes);
  });

  it("replaces it also if it is stopped", () => {
    const machine = aMachine("node1", { kind: "stopped" }, { image: "debian-12" });
    const make = new Map([["node1", { image: "debian-13", size: "", region: "local" }]]);
    const changes = plan(aSpec([wanted]), { ...observed([view("node1", machine, node())]), wanted: make });
    expect(words(changes)).toEqual([
      "start node1: it is stopped (none)",
      "replace node1: image is debian-12, should be debian-13 (data-loss)",
    ]);
  });
});

describe("the plan for settings that changed", () => {
  const seen = (name: string, node: SwarmNode): MachineView => view(name, aMachine(name), node);
  const labels = (name: string) => ({ "belt.machine": `m-${name}`, "belt.availability": "active" });
  const spec = aSpec([aMachineSpec("mg1", { role: "manager", group: "managers" }), aMachineSpec("node1")]);
  const both = observed([
    seen("mg1", aManagerNode("mg1", { labels: labels("mg1") })),
    seen("node1", aNode("node1", { labels: labels("node1") })),
  ]);

  it("restarts engines for what they read at their start, and says what that is and what it may cost", () => {
    const settings = new Map<string, readonly SettingsPart[]>([
      ["mg1", ["daemon", "certificates"]],
      ["node1", ["api"]],
    ]);
    const changes = plan(spec, { ...both, settings });
    expect(words(changes)).toEqual([
      "restart-engine mg1: its daemon.json changes; its certificate changes (quorum)",
      "restart-engine node1: the address of its API changes (moves-work)",
    ]);
    expect(destructive(changes)).toEqual([]);
  });

  it("restarts nothing for a firewall, and nothing where nobody knows", () => {
    const settings = new Map([["node1", ["firewall"] as const]]);
    expect(words(plan(spec, { ...both, settings }))).toEqual([
      "firewall node1: the firewall of the file changed (none)",
    ]);
    expect(plan(spec, both)).toEqual([]);
  });
});

describe("the plan for what the file does not name", () => {
  it("takes a worker out of the swarm before it destroys the machine", () => {
    const changes = plan(aSpec([]), observed([view("node9", aMachine("node9"), aNode("node9"))]));
    expect(changes.map(({ action, risk }) => `${action} ${risk}`)).toEqual([
      "drain moves-work",
      "leave none",
      "remove none",
      "destroy data-loss",
    ]);
  });

  it("demotes a manager on its way out", () => {
    const changes = plan(aSpec([]), observed([view("mg9", aMachine("mg9"), aManagerNode("mg9"))]));
    expect(changes.map(({ action }) => action)).toEqual(["drain", "demote", "leave", "remove", "destroy"]);
  });

  it("destroys a machine that is in no swarm, and nothing more", () => {
    expect(words(plan(aSpec([]), observed([view("node9", aMachine("node9"))])))).toEqual([
      "destroy node9: not in the cluster file (data-loss)",
    ]);
  });

  it("releases a host that exists already: it keeps running, with its data", () => {
    const box = aMachine("box", { kind: "running" }, { given: aGivenHost() });
    const changes = plan(aSpec([]), observed([view("box", box)]));
    expect(changes).toMatchObject([{ action: "destroy", risk: "none", releases: true }]);
    expect(planText({ changes, findings: [], prices: [], swarmError: undefined, swarm: { kind: "none" } })).toMatch(
      /^release +box .*\n1 to release\.$/m,
    );
  });

  it("counts what is changed where an action's name is no verb", () => {
    const [change] = plan(aSpec([]), observed([view("box", aMachine("box", { kind: "running" }))]));
    if (!change) throw new Error("nothing is planned");
    const changes = (["restart-engine", "restart-engine", "firewall", "join"] as const).map((action) => ({
      ...change,
      action,
    }));
    expect(planText({ changes, findings: [], prices: [], swarmError: undefined, swarm: { kind: "none" } })).toContain(
      "\n2 engines to restart, 1 firewall to update, 1 to join.\n",
    );
  });

  it("forgets a node that is down and whose machine is gone, a manager only after its demotion", () => {
    const ghost = aManagerNode("mg2", { status: "down", labels: { "belt.machine": "m-gone" } });
    expect(words(plan(aSpec([]), observed([], [ghost])))).toEqual([
      "demote mg2: a node whose machine is gone (quorum)",
      "remove mg2: a node whose machine is gone (none)",
    ]);
  });

  it("does not call a machine gone that has only left the swarm", () => {
    const left = aNode("node1", { status: "down", labels: settled });
    const changes = plan(aSpec([aMachineSpec("node1")]), observed([view("node1", aMachine("node1"))], [left]));
    expect(words(changes)).toContain("remove node1: a node that its machine has left (none)");
  });

  it("leaves nodes alone that were never ours, and ghosts that still answer", () => {
    const stranger = aNode("theirs", { status: "down" });
    const alive = aNode("node2", { status: "ready", labels: { "belt.machine": "m-gone" } });
    expect(plan(aSpec([]), observed([], [stranger, alive]))).toEqual([]);
  });
});

describe("the order of the plan", () => {
  it("adds before it takes away, managers first on the way in and last on the way out", () => {
    const spec = aSpec([aMachineSpec("node1"), aMachineSpec("mg1", { role: "manager", group: "managers" })]);
    const going = [view("mg9", aMachine("mg9"), aManagerNode("mg9")), view("node9", aMachine("node9"), aNode("node9"))];
    const changes = plan(spec, observed(going)).map(({ action, machine }) => `${action} ${machine}`);
    expect(changes).toEqual([
      "create mg1",
      "create node1",
      "bootstrap mg1",
      "bootstrap node1",
      "join mg1",
      "join node1",
      "drain node9",
      "drain mg9",
      "demote mg9",
      "leave node9",
      "leave mg9",
      "remove node9",
      "remove mg9",
      "destroy node9",
      "destroy mg9",
    ]);
  });
});
