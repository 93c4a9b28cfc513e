import { expect, test } from "vitest";
import type { Emit } from "../../src/state/events.ts";
import type { Move } from "../../src/swarm/tasks/moves.ts";
import { BeltError } from "../../src/util/errors.ts";
import { anOutcome, belt, type ClusterChange, fakeCluster, libraryOf } from "./fakes.ts";

const refused = async () => {
  throw new BeltError("guard.quorum", "mg0 is the only manager");
};

/** A cluster in which all work is refused before it begins. */
const refusing: ClusterChange = {
  machines: { power: refused, restart: refused, remove: refused, resize: refused, create: refused, bootstrap: refused },
  nodes: { change: refused, evacuate: refused, init: refused, join: refused, unlock: refused },
};

test.each([
  ["stop", "mg0"],
  ["restart", "mg0"],
  ["rm", "mg0"],
  ["resize", "mg0", "2gb"],
  ["create", "2gb", "node9"],
  ["evacuate", "mg0"],
  ["swarm", "demote", "mg0"],
  ["swarm", "drain", "mg0"],
  ["swarm", "leave", "mg0"],
  ["swarm", "label", "mg0", "disk=ssd"],
  ["swarm", "init", "mg0"],
])("a refusal comes alone, without an announcement: belt %s %s %s", async (...words) => {
  const run = await belt([...words, "--yes"], { library: libraryOf(fakeCluster(refusing)) });
  expect(run).toMatchObject({ code: 4, stdout: "", stderr: "belt: mg0 is the only manager\n" });
});

test("nobody is asked about a removal that the guard refuses", async () => {
  const report = { verdict: "refused", reasons: ["mg0 is the only manager"], offer: undefined } as const;
  const library = libraryOf(fakeCluster({ nodes: { judge: async () => report } }));
  const run = await belt(["rm", "mg0"], { library, answers: ["y"] });
  expect(run).toMatchObject({ code: 4, stderr: "belt: mg0 is the only manager\n" });
});

test("the announcement comes before the first sign of the work", async () => {
  let emit: Emit = () => {};
  const power = async () => {
    emit({ event: "phase-started", at: 0, machine: "node1", phase: "power" });
    emit({ event: "phase-failed", at: 0, machine: "node1", phase: "power", code: "timeout", message: "too slow" });
    return anOutcome();
  };
  const library = libraryOf(fakeCluster({ machines: { power } }), (given) => {
    emit = given;
  });
  const { stderr } = await belt(["stop", "node1"], { library });
  expect(stderr).toBe("Stopping 1 machine of cluster shop: node1\nnode1: failed at power: too slow\n");
});

test.each([
  ["evacuate", "start elsewhere before they stop"],
  ["at-once", "stop before they start elsewhere"],
] as const)("swarm drain tells what happens to each service if nodes are drained like this: %s", async (how, words) => {
  const { spec } = fakeCluster();
  const web: Move = { id: "s1", service: "web", nodes: ["node2"], tasks: 1, of: 3, how: "starts-first", why: "" };
  const cluster = fakeCluster({
    spec: { ...spec, drain: { ...spec.drain, how } },
    nodes: {
      planEvacuation: async () => ({ moves: [web], bound: [], isOutage: false }),
      change: async () => anOutcome(),
    },
  });
  const { stderr } = await belt(["swarm", "drain", "node2"], { library: libraryOf(cluster) });
  expect(stderr).toContain("Draining 1 machine of cluster shop: node2\n  SERVICE  TASKS   WHAT HAPPENS\n");
  expect(stderr).toContain(`  web      1 of 3  ${words}\n`);
});

test.each([
  ["swarm drain node2", "node2 is already drained"],
  ["swarm promote node[1:2]", "node[1:2] are already managers"],
  ["swarm label node1 disk=ssd", "node1 already has these labels"],
  ["stop node2", "node2 is already stopped"],
])("belt %s names the state that it found", async (words, state) => {
  const unchanged = async () => anOutcome({ kind: "unchanged" });
  const library = libraryOf(fakeCluster({ machines: { power: unchanged }, nodes: { change: unchanged } }));
  expect((await belt(words.split(" "), { library })).stdout).toContain(`Nothing changed: ${state} (`);
});
