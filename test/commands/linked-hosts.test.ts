import { expect, it } from "vitest";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import type { WorldTraits } from "../support/world/provider.ts";
import { aGivenHost } from "../support/world.ts";

const signal = new AbortController().signal;
const firewall = "firewall: { operators: [203.0.113.7/32] }\n";

/** Makes the machines look as hosts do that the file names as nodes of a swarm by others. */
function link(all: InWorld, ...only: readonly string[]): void {
  const given = aGivenHost({ taken: false });
  all.change(({ machines }) => ({
    machines: Object.fromEntries(
      Object.entries(machines).map(([name, own]) => {
        const isLinked = only.length === 0 || only.includes(name);
        return [name, isLinked ? { ...own, machine: { ...own.machine, given } } : own];
      }),
    ),
  }));
}

/** Takes from the nodes what says which settings of beltkit they have. */
function forgetSettings(all: InWorld): void {
  all.change(({ swarms }) => ({
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map(({ labels: { "belt.settings": _, ...labels }, ...node }) => ({
          ...node,
          labels,
        }));
        return [id, { ...swarm, nodes }];
      }),
    ),
  }));
}

it("plans the file's firewall for nodes that have none of beltkit's settings yet", async () => {
  const traits: { -readonly [Key in keyof WorldTraits]: WorldTraits[Key] } = {};
  await using all = await openInWorld(groupsOf("mg1", "node1"), traits);
  await all.up();
  forgetSettings(all);
  traits.firewall = "host";
  const planned = async () => (await all.with((cluster) => cluster.plan({}, signal))).changes;
  expect((await planned()).filter(({ action }) => action === "firewall")).toEqual([]);
  await all.describe(`${firewall}${groupsOf("mg1", "node1")}`);
  const firewalls = (await planned()).filter(({ action }) => action === "firewall");
  expect(firewalls.map(({ machine }) => machine).sort()).toEqual(["mg1", "node1"]);
});

it("lets go of a cluster of such hosts, which the provider goes on listing because the file names them", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1"));
  await all.up();
  link(all);
  const outcome = await all.with((cluster) => cluster.down({}, signal));
  expect(outcome).toMatchObject({ failures: [] });
  expect(Object.keys(all.world().machines)).toEqual(["mg1", "node1"]);
});

it("ends what was interrupted on nodes that stay in their swarm, and takes its own labels off them, not those of the file", async () => {
  await using all = await openInWorld(
    groupsOf("mg1", "node1").replace('"node1" }', '"node1", labels: { disk: ssd } }'),
  );
  await all.up();
  link(all, "node1");
  all.change(({ swarms }) => ({
    hasSwarmLabels: true,
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const paused = (node: (typeof swarm.nodes)[number]) =>
          node.on === "node1"
            ? { ...node, availability: "pause" as const, labels: { ...node.labels, "belt.aside": "active" } }
            : node;
        return [id, { ...swarm, nodes: swarm.nodes.map(paused) }];
      }),
    ),
  }));
  await all.with((cluster) => cluster.down({}, signal));
  const [swarm] = Object.values(all.world().swarms);
  expect(swarm?.labels).toEqual({});
  expect(swarm?.nodes.map(({ labels, availability }) => [labels, availability])).toEqual([
    [{}, "active"],
    [{ disk: "ssd" }, "active"],
  ]);
});
