import { afterEach, expect, it, vi } from "vitest";
import { groupsOf } from "../support/in-world.ts";
import { openWatched } from "../support/watched-world.ts";

afterEach(() => vi.unstubAllGlobals());

const small = groupsOf("mg1", "node[1:2]");
const repaired = (cluster) => cluster.ann.reports.filter((one) => one.startsWith("repaired"));

/** Lets every node reject its tasks. */
const reject = (cluster) =>
  cluster.changeSwarm(({ tasks }) => ({ tasks: tasks.map((task) => ({ ...task, state: "rejected", error: "no" })) }));

it.for(["containerd", "dockerd"])(
  "repairs a ready node whose %s is stuck, and no node for a service's fault",
  async (stuck) => {
    await using cluster = await openWatched(small);
    cluster.serve("web", 3);
    cluster.set("node1", { stuck });
    await using _ = cluster.ann.watch();
    await cluster.minutes(1);
    reject(cluster);
    await cluster.minutes(10);
    expect(repaired(cluster), cluster.ann.reports.join("\n")).toEqual([
      expect.stringMatching(/node1 .*a test container ran/),
    ]);
    expect(cluster.alerts.at(-1)).toMatch(/^ends: node1/);
  },
);

it("leaves a group alone in which too many nodes are stuck", async () => {
  await using cluster = await openWatched(small);
  for (const name of ["node1", "node2"]) cluster.set(name, { stuck: "containerd" });
  await using _ = cluster.ann.watch();
  await cluster.minutes(7);
  expect(repaired(cluster)).toEqual([]);
  expect(cluster.alerts).toEqual([expect.stringContaining("too many to repair")]);
});
