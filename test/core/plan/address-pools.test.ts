import { describe, expect, it } from "vitest";
import { clashOf, ingressFindings, poolsForNew } from "../../../src/core/plan/address-pools.ts";
import { groupsOf, openInWorld } from "../../support/in-world.ts";
import { aSpec } from "../../support/world.ts";

const pools = (
  networks: readonly string[],
  given: readonly string[] = [],
  daemon: Readonly<Record<string, unknown>> = {},
): string => {
  const { swarm, engine } = aSpec([]);
  const addressPools = given.map((base) => ({ base, size: 24 }));
  const spec = { machines: [], swarm: { ...swarm, addressPools }, engine: { ...engine, daemon } };
  const chosen = poolsForNew(spec, new Map([["mg1", networks]]));
  return chosen.map(({ base, size }) => `${base} /${size}`).join();
};

describe("a new swarm", () => {
  it.each<[string, readonly string[], string]>([
    ["has the engine's pool where no machine is in it", ["192.0.2.0/24", "172.17.0.0/16"], ""],
    ["has a free one beside hosts in 10.0.0.0/24", ["10.0.0.0/24"], "10.240.0.0/12 /24"],
    [
      "has a free one beside a cloud's network and a route to an office",
      ["10.200.16.0/20", "10.255.0.0/16"],
      "10.224.0.0/12 /24",
    ],
    ["leaves 10.0.0.0/8 where all of it is routed", ["10.0.0.0/8"], "172.16.0.0/16 /24"],
    ["avoids every private network of a large company", ["10.0.0.0/8", "172.16.0.0/12"], "198.18.0.0/15 /24"],
    ["is not misled by a single neighbor or the default route", ["0.0.0.0/0", "10.250.1.1/32"], "10.224.0.0/12 /24"],
  ])("%s", (_, networks, expected) => {
    expect(pools(networks)).toBe(expected);
  });

  it("is refused pools that overlap, with a free one", () => {
    expect(pools(["10.0.0.0/24"], ["10.20.0.0/16"])).toBe("10.20.0.0/16 /24");
    expect(() => pools(["10.20.3.0/24"], ["10.10.0.0/16", "10.20.0.0/16"])).toThrow(
      expect.objectContaining({
        code: "spec.invalid",
        message: "swarm.addressPools: 10.20.0.0/16 overlaps 10.20.3.0/24, a network of mg1",
        hint: "This pool is free: { base: 10.240.0.0/12, size: 24 }",
      }),
    );
  });

  it("keeps away from the bridges of its engines, wherever these are", () => {
    expect(() => pools([], ["172.16.0.0/12"])).toThrow(/overlaps 172\.17\.0\.0\/16, a network of Docker's own bridges/);
    const daemon = { bip: "10.9.0.1/24", "default-address-pools": [{ base: "10.10.0.0/16", size: 24 }] };
    expect(pools([], ["172.16.0.0/12"], daemon)).toBe("172.16.0.0/12 /24");
    expect(pools([], [], daemon)).toBe("10.240.0.0/12 /24");
  });

  it("that exists is compared the same way", () => {
    expect(clashOf(["10.0.0.0/8"], new Map([["node2", ["192.0.2.0/24", "10.1.0.0/16"]]]))).toBe(
      "10.0.0.0/8 overlaps 10.1.0.0/16, a network of node2",
    );
    expect(clashOf(["10.0.0.0/8"], new Map([["node2", ["192.0.2.0/24"]]]))).toBeUndefined();
  });
});

describe("the ingress network", () => {
  const specOf = (nodes: number) => ({ ...aSpec([]), machines: new Array(nodes).fill({ role: "worker" }) });

  it.each([
    [126, [], []],
    [127, [], [{ base: "10.0.0.0/8", size: 23 }]],
    [4700, ["10.64.0.0/16"], [{ base: "10.240.0.0/12", size: 18 }]],
  ])("of a new swarm has room for %i nodes and a task on each", (nodes, networks, expected) => {
    expect(poolsForNew(specOf(nodes), new Map([["mg1", networks]]))).toEqual(expected);
    expect(ingressFindings(specOf(nodes))).toEqual([]);
  });

  it("of a swarm that exists is a warning once its nodes leave no address for a service", () => {
    expect(ingressFindings(specOf(252), 24)).toEqual([]);
    expect(ingressFindings(specOf(253), 24)).toMatchObject([
      { severity: "warning", fix: expect.stringContaining("/23") },
    ]);
  });
});

it("says that a swarm has outgrown its ingress network, and neither refuses nor plans a change", async () => {
  const pools = "swarm: { addressPools: [{ base: 10.208.0.0/16, size: 29 }] }\n";
  await using all = await openInWorld(`${pools}${groupsOf("mg1", "node[1:4]")}`);
  await all.up();
  const before = all.events.length;
  const plan = await all.with((cluster) => cluster.plan({}, new AbortController().signal));
  expect([plan.changes, plan.blockers]).toEqual([[], undefined]);
  expect(all.events.slice(before)).toMatchObject([
    { event: "note", message: expect.stringMatching(/a \/29 has only 5; .*--ingress/) },
  ]);
});
