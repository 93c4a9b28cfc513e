import { expect, it } from "vitest";
import { groupsOf } from "../support/in-world.ts";
import { openWatched } from "../support/watched-world.ts";

it("the watcher alerts once of due reboots until the last is done, and repairs nothing", async () => {
  await using cluster = await openWatched(groupsOf("mg1", "node1"));
  cluster.set("node1", { awaitsReboot: true });
  await using _ = cluster.ann.watch();
  await cluster.minutes(5);
  cluster.set("mg1", { awaitsReboot: true });
  await cluster.minutes(30);
  expect(cluster.alerts).toEqual([expect.stringMatching(/^begins: a reboot is due on node1: .* belt upgrade hosts$/)]);
  for (const name of ["mg1", "node1"]) cluster.set(name, { boots: 2 });
  await cluster.minutes(30);
  expect(cluster.alerts.slice(1)).toEqual([expect.stringMatching(/^ends: a reboot is due/)]);
  expect(cluster.news()).toEqual([]);
});
