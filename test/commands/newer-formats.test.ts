import { describe, expect, it } from "vitest";
import { addRevision, contentOf, packed, revisionsAmong } from "../../src/swarm/stacks/revisions.ts";
import { groupsOf } from "../support/in-world.ts";
import { openWatched } from "../support/watched-world.ts";

const { signal } = new AbortController();
const newer = { "belt.format": "2" };

/** Gives the configs with this label other labels. */
const relabelled =
  (label: string, change: (labels: object) => object) =>
  ({ configs }) => ({
    configs: Object.fromEntries(
      Object.entries(configs).map(([id, { version, spec }]) => [
        id,
        { version, spec: label in spec.Labels ? { ...spec, Labels: change(spec.Labels) } : spec },
      ]),
    ),
  });

/** What belt keeps in the swarm. */
const kept = (cluster) =>
  Object.values(cluster.world().swarms).map(({ labels, configs, nodes }) => ({
    labels,
    configs,
    nodes: nodes.map((node) => node.labels),
  }));

describe.each([
  ["the labels", ({ labels }) => ({ labels: { ...labels, ...newer } })],
  ["the watchers' state", relabelled("belt.watch", () => ({ "belt.watch": "[]", ...newer }))],
  ["the applied file", relabelled("belt.revision", (labels) => ({ ...labels, ...newer }))],
])("a newer format of %s", (_, change) => {
  it("is left as it is by commands, which say so unless they only read", async () => {
    await using cluster = await openWatched(groupsOf("mg1", "node1"));
    cluster.changeSwarm(change);
    const before = kept(cluster);
    const refusal = { code: "state.newer", message: expect.stringContaining("(format 2)") };
    for (const watch of ["watch: {}\n", ""]) {
      await cluster.ann.describe(`${watch}${groupsOf("mg1", "node[1:2]")}`);
      await expect(cluster.ann.up()).rejects.toMatchObject(refusal);
    }
    await expect(cluster.bob.with((one) => one.down({ shown: undefined }, signal))).rejects.toMatchObject(refusal);
    await cluster.bob.with(async (one) => {
      expect((await one.observe({ swarm: true }, signal)).nodes).toHaveLength(2);
      expect((await one.plan({}, signal)).changes).toEqual([]);
      expect(await one.watch.otherRevision(signal)).toBeUndefined();
    });
    expect([kept(cluster), cluster.news()]).toEqual([before, []]);
  });

  it("stops a watcher, which says so", async () => {
    await using cluster = await openWatched(groupsOf("mg1", "node1"));
    cluster.changeSwarm(change);
    const before = kept(cluster);
    cluster.destroy("node1");
    await using _ = cluster.ann.watch();
    await cluster.minutes(3);
    expect(cluster.alerts).toEqual([expect.stringContaining("a newer version of beltkit wrote")]);
    expect([kept(cluster), cluster.news()]).toEqual([before, []]);
  });
});

it("configs without a version, as 0.2.0 wrote them, are not written again by up", async () => {
  await using cluster = await openWatched(groupsOf("mg1", "node1"));
  cluster.changeSwarm(relabelled("belt.format", ({ "belt.format": _, ...labels }) => labels));
  const before = kept(cluster);
  expect(await cluster.ann.up()).toMatchObject({ kind: "unchanged" });
  expect(kept(cluster)).toEqual(before);
});

it("a stack's revision in a newer format is neither read nor removed to make room", async () => {
  const revision = { number: 1, state: "good", by: "ann", at: "" } as const;
  const data = packed({ salt: "", services: [], networks: [] });
  const labels = { ...newer, "belt.revision-of-stack": JSON.stringify(revision) };
  const config = { id: "c1", version: 1, name: "belt-web-1", labels, data };
  expect(() => revisionsAmong([config]).map(contentOf)).toThrow("a newer version of beltkit wrote revision 1");
  const adding = addRevision({ list: async () => [config] }, { stack: "db", data, revision }, signal);
  await expect(adding).rejects.toMatchObject({ code: "state.newer" });
});
