import path from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { expect } from "vitest";
import { openCluster } from "../../src/index.ts";
import { swarmSituations } from "../contract/swarm.ts";
import { endingOf, managersAndWorkers, openRig } from "../support/rig.ts";
import { createIdle, loadIdleImage } from "../support/swarm-content.ts";

swarmSituations(async () => {
  const rig = await openRig("real-swarm", managersAndWorkers(2));
  const up = await rig.up();
  expect(endingOf(up), up.stderr).toBe("done");
  const cluster = await openCluster({ name: rig.name, cwd: path.resolve(rig.state, "../..") });
  return {
    with: (work) => work(cluster),
    createService: async () => {
      await loadIdleImage(rig, ["node1", "node2"]);
      await createIdle(rig, "web", "--constraint", "node.hostname==node1");
    },
    wait,
    kill: async (name) => (await rig.machine(name)).kill(),
    [Symbol.asyncDispose]: async () => {
      await cluster[Symbol.asyncDispose]();
      await rig[Symbol.asyncDispose]();
    },
  };
});
