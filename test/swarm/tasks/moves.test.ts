import { describe, expect, it } from "vitest";
import type { SwarmService, SwarmTask } from "../../../src/swarm/engine.ts";
import { movesOf } from "../../../src/swarm/tasks/moves.ts";
import { isHalfway } from "../../../src/swarm/tasks/moving.ts";
import { aNode, aService, aTask } from "../../support/world.ts";

const [arm, amd] = ["aarch64", "x86_64"].map((architecture) => ({ platform: { os: "linux", architecture } }));
const nodes = [aNode("node1", { labels: { disk: "ssd" }, ...arm }), aNode("node2", amd), aNode("node3", amd)];

/** What happens to a service with tasks on these nodes when node1 is evacuated. */
function told(change: Partial<SwarmService>, on: readonly string[], task: Partial<SwarmTask> = {}): readonly string[] {
  const other = aService("other", { hostPorts: ["80/tcp"] });
  const tasks = [
    ...on.map((name) => aTask("web", { nodeId: `n-${name}`, ...task })),
    aTask("other", { nodeId: "n-node3" }),
  ];
  const found = movesOf({ services: [aService("web", change), other], tasks, nodes }, new Set(["n-node1"]));
  return found.map(({ tasks: moving, of, how, why }) => `${moving}/${of} ${how}${why === "" ? "" : `: ${why}`}`);
}

describe("when node1 is evacuated, a service", () => {
  it.each<[string, Partial<SwarmService>, readonly string[], readonly string[]]>([
    ["with its only task there", {}, ["node1"], ["1/1 starts-first"]],
    ["with some there", {}, ["node1", "node1", "node2"], ["2/3 starts-first"]],
    ["with none there", {}, ["node2"], []],
    ["that runs everywhere", { isReplicated: false, isGlobal: true }, ["node1"], ["1/1 ends: it is a global service"]],
    ["that is a job", { isReplicated: false }, ["node1"], ["1/1 ends: it is a job"]],
    [
      "that fits only there",
      { constraints: ["node.labels.disk==ssd"] },
      ["node1"],
      ["1/1 ends: no other node satisfies node.labels.disk==ssd"],
    ],
    [
      "whose image runs only there",
      { platforms: [{ os: "linux", architecture: "arm64" }] },
      ["node1"],
      ["1/1 ends: no other node accepts tasks and has a platform of its image"],
    ],
    [
      "that asks for its processor",
      { constraints: ["node.platform.arch==aarch64"] },
      ["node1"],
      ["1/1 ends: no other node satisfies node.platform.arch==aarch64"],
    ],
    ["with room under its maximum", { maxPerNode: 1 }, ["node1", "node2"], ["1/2 starts-first"]],
    [
      "without room under its maximum",
      { maxPerNode: 1 },
      ["node1", "node2", "node3"],
      ["1/3 stops-first: at most 1 may run per node"],
    ],
    ["with a port that is free on node2", { hostPorts: ["80/tcp"] }, ["node1"], ["1/1 starts-first"]],
    [
      "with a port that is taken everywhere",
      { hostPorts: ["80/tcp"] },
      ["node1", "node2"],
      ["1/2 stops-first: port 80/tcp is taken on the other nodes"],
    ],
    [
      "whose update is paused",
      { update: "paused" },
      ["node1"],
      ["1/1 stops-first: its last update failed and is paused"],
    ],
  ])("%s", (_, service, on, says) => {
    expect(told(service, on)).toEqual(says);
  });

  it("with a volume of the node", () => {
    const says = ["1/1 stops-first: it keeps data there: pgdata"];
    expect(told({}, ["node1"], { localVolumes: ["pgdata"] })).toEqual(says);
  });
});

describe("a service is halfway", () => {
  const old = aTask("web", { nodeId: "n1" });
  it.each<[string, boolean, readonly Partial<SwarmTask>[]]>([
    ["while a new task starts beside the old one", true, [{ state: "starting", nodeId: "n2" }]],
    ["not when both run", false, [{ nodeId: "n2" }]],
    ["while the new one is about to get a node", true, [{ state: "pending", nodeId: "" }]],
    ["not while the new one finds no node", false, [{ state: "pending", nodeId: "", error: "no suitable node" }]],
    ["not while the new one is held back", false, [{ state: "ready", nodeId: "n2", isHeld: true }]],
    ["not while another replica starts", false, [{ state: "starting", nodeId: "n2", slot: 2 }]],
    ["not once the old one was told to stop", false, [{ state: "starting", nodeId: "n2", isEnding: true }]],
  ])("%s", (_, expected, others) => {
    expect(isHalfway([old, ...others.map((change) => aTask("web", change))])).toBe(expected);
  });
});
