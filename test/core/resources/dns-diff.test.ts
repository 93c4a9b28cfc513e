import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { diffZone, type ZoneWish } from "../../../src/core/resources/dns/diff.ts";
import { markName } from "../../../src/core/resources/dns/marks.ts";
import type { DnsTarget, RecordChange, RecordSet } from "../../../src/providers/dns/dns.ts";
import type { Machine } from "../../../src/providers/provider.ts";
import { seed } from "../../support/seeded.ts";

const balancer: DnsTarget = { kind: "balancer" };
const workers: DnsTarget = { kind: "group", name: "workers" };
const node1: DnsTarget = { kind: "machine", name: "node1" };
const numbered = { isNamed: false, found: { addresses: ["203.0.113.1", "2001:DB8:0::1"] } };
const named = { isNamed: true, found: { addresses: [], hostname: { name: "LB.example.net", aliasZone: "Z1" } } };

const set = (name: string, type: string, ...values: string[]): RecordSet => ({ name, type, ttl: 60, values });
const machine = (number: number, more: object = {}): Machine =>
  ({
    id: `id${number}`,
    name: `node${number}`,
    group: "workers",
    state: { kind: "running" },
    publicAddress: `192.0.2.${number}`,
    privateAddress: `10.0.0.${number}`,
    ...more,
  }) as Machine;

function wish(records: Record<string, DnsTarget>, more: Partial<ZoneWish> = {}): ZoneWish {
  return {
    clusterId: "c1",
    zone: "example.com",
    abilities: { title: "Some DNS" },
    names: { ttl: 60, records: Object.entries(records).map(([name, target]) => ({ name, target })) },
    machines: [machine(1), machine(2)],
    service: new Map([1, 2].map((number) => [`id${number}`, "in"])),
    balancer: numbered,
    ...more,
  };
}

/** Makes changes as a strict server would. */
function apply(sets: readonly RecordSet[], writes: readonly RecordChange[]): readonly RecordSet[] {
  return writes.reduce((now: readonly RecordSet[], { before, after }) => {
    if (before && !now.includes(before)) throw new Error(`${before.name} is not as it was listed`);
    const others = now.filter((one) => one !== before);
    const clashes = (one: RecordSet): boolean =>
      one.name === after?.name && [one.type, after.type].some((type) => type === "CNAME") && one.name !== "@";
    if (others.some((one) => clashes(one) || (one.name === after?.name && one.type === after.type)))
      throw new Error(`${after?.name} ${after?.type} clashes with another set`);
    return after ? [...others, after] : others;
  }, sets);
}

const writesOf = (sets: readonly RecordSet[], to: ZoneWish) => diffZone(sets, to).flatMap(({ writes }) => writes);
const changesOf = (sets: readonly RecordSet[], to: ZoneWish) => diffZone(sets, to).flatMap(({ changes }) => changes);
const converged = (sets: readonly RecordSet[], to: ZoneWish) => apply(sets, writesOf(sets, to));
const lines = (sets: readonly RecordSet[]) => sets.map((one) => `${one.name} ${one.type} ${one.values}`).sort();
const pointers = (sets: readonly RecordSet[]) => lines(sets.filter(({ type }) => type !== "TXT"));

test("names get their marks and records", () => {
  const to = wish({ "@": balancer, "*": node1, "*.apps": workers, db: node1 });
  expect(lines(converged([], to))).toEqual([
    "* A 192.0.2.1",
    "*.apps A 192.0.2.1,192.0.2.2",
    "@ A 203.0.113.1",
    "@ AAAA 2001:db8::1",
    "_belt TXT belt cluster=c1 target=balancer",
    "_belt-wildcard TXT belt cluster=c1 target=machine:node1",
    "_belt-wildcard.apps TXT belt cluster=c1 target=group:workers",
    "_belt.db TXT belt cluster=c1 target=machine:node1",
    "db A 192.0.2.1",
  ]);
});

test("the plan's lines name targets, and only those that follow machines name addresses", () => {
  const zone = converged([], wish({ www: workers }));
  const awaited = { balancer: { isNamed: false, found: undefined } };
  const slower = { names: { ttl: 300, records: [{ name: "www", target: workers }] } };
  expect([
    ...changesOf([], wish({ www: balancer }, awaited)),
    ...changesOf(zone, wish({ www: node1 })),
    ...changesOf(zone, wish({}, slower)),
    ...changesOf(zone, wish({})),
    ...changesOf(zone, wish({ www: workers }, { machines: [machine(2)] })),
    ...changesOf(converged([], wish({ www: balancer })), wish({ www: balancer }, awaited)),
  ]).toEqual([
    { verb: "create", what: "point www.example.com at the balancer", risk: "none" },
    {
      verb: "update",
      what: "point www.example.com at the machine node1 instead of the group workers",
      risk: "cuts-traffic",
    },
    { verb: "update", what: "set the TTL of www.example.com to 300 s", risk: "none" },
    { verb: "remove", what: "remove the DNS name www.example.com", risk: "cuts-traffic" },
    { verb: "update", what: "point www.example.com at 192.0.2.2", risk: "none", follows: true },
    { verb: "update", what: "point www.example.com at the balancer once it exists", risk: "none", follows: true },
  ]);
});

test.each([
  ["one that is out leaves", workers, [machine(1), machine(2)], { id1: "out", id2: "in" }, "192.0.2.2"],
  [
    "unknown ones stay as they are",
    workers,
    [machine(1), machine(2), machine(3)],
    { id2: "in" },
    "192.0.2.1,192.0.2.2",
  ],
  ["all stay if all are out", workers, [machine(1), machine(2)], { id1: "out", id2: "out" }, "192.0.2.1,192.0.2.2"],
  ["one that is gone leaves, even so", workers, [machine(2), machine(3)], { id2: "out" }, "192.0.2.2"],
  ["a successor is better than none", workers, [machine(3)], { id3: "out" }, "192.0.2.3"],
  [
    "a private address serves without a public one",
    workers,
    [machine(1, { publicAddress: undefined })],
    {},
    "10.0.0.1",
  ],
  ["no machine, no record", workers, [], {}, undefined],
  ["a machine's own name stays while it is out", node1, [machine(1), machine(2)], { id1: "out" }, "192.0.2.1"],
  ["and follows its replacement", node1, [machine(7, { name: "node1" })], {}, "192.0.2.7"],
  ["and goes with it", node1, [machine(2)], { id2: "in" }, undefined],
] as const)("records follow machines: %s", (_, target, machines, service, values) => {
  const now = { machines, service: new Map(Object.entries(service)), names: "marked" } as const;
  expect(pointers(converged(converged([], wish({ www: target })), wish({}, now)))).toEqual(
    values ? [`www A ${values}`] : [],
  );
});

test("following keeps the balancer's records if the file has no balancer, or one that is yet to be made", () => {
  const zone = converged([], wish({ www: balancer }));
  for (const now of [undefined, { isNamed: false, found: undefined }, { isNamed: false, found: { addresses: [] } }])
    expect(writesOf(zone, wish({}, { names: "marked", balancer: now }))).toEqual([]);
});

test("a balancer with a name gets an alias where there are aliases, and else a CNAME", () => {
  const zone = converged([], wish({ www: balancer }));
  const asCname = converged(zone, wish({ www: balancer }, { balancer: named }));
  expect(pointers(asCname)).toEqual(["www CNAME lb.example.net"]);
  const abilities = { title: "Route 53", aliases: true } as const;
  expect(converged(asCname, wish({ www: balancer }, { balancer: named, abilities }))).toContainEqual({
    ...set("www", "A", "lb.example.net"),
    ttl: 0,
    aliasZone: "Z1",
  });
  const flat = wish({ "@": balancer }, { balancer: named, abilities: { title: "Cloudflare", flattensApex: true } });
  expect(pointers(converged([set("@", "MX", "10 mail")], flat))).toContain("@ CNAME lb.example.net");
});

const ours = set("_belt.www", "TXT", "belt cluster=c1 target=balancer");

test.each([
  ["www", [set("www", "AAAA", "::1")], "www.example.com has somebody else's AAAA record (::1)"],
  ["www", [set("_belt.www", "TXT", "belt cluster=c12 target=balancer")], "belongs to the cluster with the id c12"],
  ["www", [{ ...ours, values: [...ours.values, "belt cluster=c2"] }], "belongs to the cluster with the id c2"],
  ["www", [set("_belt.www", "CNAME", "a.example")], "_belt.www.example.com has somebody else's record"],
  ["www", [ours, { ...set("www", "A", "192.0.2.1"), isSpecial: true }], "has settings that belt did not make"],
  ["www", [set("www", "MX", "10 mail")], "a CNAME cannot stand beside the name's MX record"],
  ["*.eu", [set("eu", "NS", "ns.example")], "eu.example.com is delegated by its NS record"],
  ["a.b.eu", [set("eu", "DNAME", "example.net")], "eu.example.com is delegated by its DNAME record"],
  ["@", [], "Some DNS cannot point example.com itself at this balancer"],
] as const)("%s is refused before the balancer exists, and stays as it is: %j", (name, sets, said) => {
  const to = wish({ [name]: balancer, other: workers }, { balancer: { isNamed: true, found: undefined } });
  expect(diffZone([set("@", "NS", "ns.example"), ...sets], to)).toMatchObject([
    { writes: [], problem: { key: ["dns", "records", name], message: expect.stringContaining(said) } },
    { writes: [{}, {}] },
  ]);
});

test("a name that is given up keeps what is not the cluster's alone", () => {
  const special = { ...set("www", "A", "192.0.2.1"), isSpecial: true } as const;
  expect(converged([ours, special, set("www", "AAAA", "::1")], wish({}))).toEqual([special]);
  const contested = [{ ...ours, values: [...ours.values, "belt cluster=c2"] }, set("www", "A", "192.0.2.1")];
  expect(lines(converged(contested, wish({})))).toEqual(["_belt.www TXT belt cluster=c2", "www A 192.0.2.1"]);
  expect(diffZone(contested, wish({}))).toMatchObject([{ leavesRecords: true }]);
});

test("a mark whose change was half made is still the cluster's", () => {
  const half = { ...ours, values: [...ours.values, "belt cluster=c1 target=machine:node1"] };
  expect(lines(converged([half], wish({ www: node1 })))).toEqual(lines(converged([], wish({ www: node1 }))));
});

describe("whatever the zone and the wishes", () => {
  const names = ["@", "www", "*", "*.apps", "apps", "a.apps"];
  const wishes = fc
    .record({
      records: fc.dictionary(fc.constantFrom(...names), fc.constantFrom(balancer, workers, node1)),
      machines: fc.subarray([machine(1), machine(2), machine(3, { publicAddress: "2001:db8::3" })]),
      balancer: fc.constantFrom(numbered, named, { isNamed: true, found: undefined }),
      abilities: fc.constantFrom({ title: "A" }, { title: "B", aliases: true as const }),
    })
    .map(({ records, ...more }) =>
      wish(records, { ...more, service: new Map(more.machines.map(({ id }) => [id, "in"])) }),
    );
  const strangers = fc
    .dictionary(fc.constantFrom(...names), fc.constantFrom("A", "AAAA", "CNAME", "MX", "TXT", "NS", "cluster"))
    .map((types) =>
      Object.entries(types).flatMap(([name, type]) =>
        type === "cluster"
          ? [set(markName(name), "TXT", "belt cluster=c2 target=balancer"), set(name, "A", "198.51.100.7")]
          : [set(name, type, "theirs")],
      ),
    );
  const removal = wish({}, { names: undefined });

  test("a stranger's record is never changed, and removal leaves nothing else, wherever runs were killed", async () => {
    const runs = fc.array(fc.tuple(wishes, fc.boolean(), fc.nat(15)), { maxLength: 5 });
    const property = fc.property(strangers, runs, (theirs, all) => {
      let zone: readonly RecordSet[] = theirs;
      for (const [to, follows, kill] of all) {
        zone = apply(zone, writesOf(zone, follows ? { ...to, names: "marked" } : to).slice(0, kill));
        for (const one of theirs) expect(zone).toContain(one);
      }
      expect(converged(zone, removal)).toEqual(theirs);
    });
    await fc.assert(property, { seed, numRuns: 300 });
  });

  test("a kill between any two changes is finished by the next run, after which nothing differs", async () => {
    const property = fc.property(strangers, wishes, wishes, (theirs, first, second) => {
      const zone = converged(theirs, first);
      const writes = writesOf(zone, second);
      const whole = apply(zone, writes);
      expect(writesOf(whole, second)).toEqual([]);
      expect(changesOf(zone, second).length > 0 || writes.length === 0).toBe(true);
      for (const kill of writes.keys())
        expect(lines(converged(apply(zone, writes.slice(0, kill)), second))).toEqual(lines(whole));
    });
    await fc.assert(property, { seed, numRuns: 300 });
  });
});
