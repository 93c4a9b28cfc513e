import { expect, it } from "vitest";
import { decideScaling } from "../../../src/ops/watch/scale.ts";
import { Timers } from "../../../src/ops/watch/timers.ts";
import { aNode, aService, aTask } from "../../support/world.ts";

/** Decides on so many full nodes and as many extras, for which tasks wait or which are idle, and counts the properties that it reads. */
function decideOn(size: number, action: "add" | "remove") {
  let reads = 0;
  const get = (target, key) => {
    reads += 1;
    return target[key];
  };
  const counted = (one) => new Proxy(one, { get });
  const specs = (prefix: string) =>
    Array.from({ length: size }, (_, index) =>
      counted({ name: `${prefix}${index}`, group: "nodes", role: "worker", labels: {}, availability: "active" }),
    );
  const [full, extras] = [specs("node"), specs("extra")];
  const watched = [...full, ...(action === "add" ? [] : extras)].map((desired) => ({
    desired,
    state: "well",
    node: counted(aNode(desired.name, { resources: { nanoCpus: 4, memoryBytes: 4 } })),
  }));
  const nodes = watched.map(({ node }) => node);
  const reserves = { nanoCpus: 1, memoryBytes: 0 };
  const services = full.map((_, index) => counted(aService(`web${index}`, { reserves, desired: 5 })));
  const history = services.flatMap(({ id }, index) =>
    [...Array(4).fill(nodes[index].id), nodes[size + index]?.id ?? ""].map((nodeId, slot) =>
      counted(aTask(id, { nodeId, slot: slot + 1, state: nodeId ? "running" : "pending" })),
    ),
  );
  const situation = {
    spec: { extras: action === "add" ? extras : [], limits: { maxMachines: 2 * size } },
    observed: { nodes, machines: [] },
    watch: { growAfterMs: 0, shrinkAfterMs: 0 },
    extras: new Set(extras.map(({ name }) => name)),
    record: { attempts: {} },
    isEmpty: () => true,
  };
  const timers = new Timers();
  decideScaling(situation, watched, { services, history }, timers);
  timers.advance(3_600_000);
  reads = 0;
  return { ...decideScaling(situation, watched, { services, history }, timers), reads };
}

it.each([
  ["add", 50],
  ["remove", 1],
] as const)("the work of deciding to %s extras grows no faster than the swarm", (action, machines) => {
  const [small, { repair, alerts, reads }] = [decideOn(20, action), decideOn(200, action)];
  expect([repair?.action, 1 + (repair?.more?.length ?? 0), alerts]).toEqual([action, machines, []]);
  expect(reads / small.reads).toBeLessThan(11);
});
