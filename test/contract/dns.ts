import { describe, expect, test } from "vitest";
import { answersFor } from "../../src/core/resources/dns/answers.ts";
import type { DnsContext, DnsPlugin, RecordChange, RecordSet, Zone } from "../../src/providers/dns/dns.ts";
import { isBeltError } from "../../src/util/errors.ts";

/** A DNS service, real or fake, with one zone that has nothing but its own SOA and NS records. */
export interface DnsRig extends AsyncDisposable {
  readonly context: DnsContext;
  /** The zone's name. */
  readonly zone: string;
  /** The block `dns.options`, as a user writes it. */
  readonly options?: object;
  /** Adds a record as somebody else would, without the plug-in. `data` is as in a zone file: `10 mail.example.org.`, `"a text"`. */
  plant(record: { readonly name: string; readonly type: "A" | "MX" | "TXT"; readonly data: string }): unknown;
  /** Lets the next call that writes take effect, and breaks its connection before the reply. */
  loseNextReply(): unknown;
  /** Makes every later reading of records fail, or only that of the pages after the first. */
  breakListing(): unknown;
  /** Calls `look` after each call that wrote, with the addresses that a name of the zone then has. Absent if a change is one call. */
  watch?(name: string, look: (addresses: readonly string[]) => void): void;
}

/** What differs between services. */
export interface DnsTraits {
  /** How many record sets fill more than one page; 120 by default. */
  readonly manySets?: number;
  /** Set if the service refuses a set of 401 addresses. */
  readonly limitsSets?: boolean;
  /** Set if the service can tell that a set is no longer as it was listed. */
  readonly detectsChanges?: boolean;
}

const signal = new AbortController().signal;

/** The tests that every DNS plug-in passes. `open` is called once for each test. */
export function describeDnsService(plugin: DnsPlugin, open: () => Promise<DnsRig>, traits: DnsTraits = {}): void {
  const ttl = Math.max(60, plugin.leastTtl ?? 0);
  const set = (name: string, type: string, ...values: string[]): RecordSet => ({ name, type, ttl, values });
  const find = (rig: DnsRig, zone: string) =>
    plugin.zone(rig.context, { zone, options: plugin.options.parse(rig.options ?? {}) }, signal);
  const it = (title: string, body: (zone: Zone, rig: DnsRig) => Promise<void>): void =>
    test(title, { timeout: 30_000 }, async () => {
      await using rig = await open();
      const zone = await find(rig, rig.zone);
      if (!zone) throw new Error(`the zone ${rig.zone} was not found`);
      await body(zone, rig);
    });

  describe(`the DNS service ${plugin.name}`, () => {
    test("has no zone for a name that is unknown, below its zone, or a part of its zone's name", async () => {
      await using rig = await open();
      for (const name of ["nowhere.example", `sub.${rig.zone}`, rig.zone.slice(1)])
        expect(await find(rig, name), name).toBeUndefined();
    });

    it("creates records at the apex, at wildcards and at deep names", async (zone) => {
      const sets = [
        set("@", "A", "192.0.2.1"),
        set("@", "AAAA", "2001:db8::1"),
        set("*", "A", "192.0.2.2"),
        set("*.apps", "A", "192.0.2.3", "192.0.2.4", "192.0.2.5"),
        set("a.b.c", "CNAME", "balancer-1.example.net"),
        set("_belt", "TXT", "belt cluster=1f3a target=balancer"),
        set("_belt-wildcard.apps", "TXT", "belt cluster=1f3a target=group:workers"),
      ];
      await create(zone, ...sets);
      expect(await contentOf(zone)).toEqual(plain(sets));
    });

    if (traits.limitsSets)
      it("gives a large group as many addresses as a set takes", async (zone) => {
        const machines = Array.from({ length: 401 }, (_, index) => ({
          group: "all",
          state: { kind: "running" },
          publicAddress: `198.18.${index >> 8}.${index % 256}`,
        }));
        const [{ values }] = answersFor({ kind: "group", name: "all" }, [], { machines, service: new Map() }, plugin);
        await create(zone, set("full", "A", ...values));
        await expect(create(zone, set("more", "A", ...values, "192.0.2.1"))).rejects.toThrow();
      });

    it("keeps a text with quotes, backslashes or more than 255 characters as one value", async (zone) => {
      const sets = [set("odd", "TXT", 'say "hi"; a\\b', "second value"), set("long", "TXT", "0123456789".repeat(40))];
      await create(zone, ...sets);
      expect(await contentOf(zone)).toEqual(plain(sets));
      await zone.change(await deletionOf(zone, "odd", "long"), signal);
      expect(await contentOf(zone)).toEqual([]);
    });

    it("changes a set's values and TTL, and never leaves it empty", async (zone, rig) => {
      await create(zone, set("www", "A", "192.0.2.1", "192.0.2.2"));
      const counts: number[] = [];
      rig.watch?.("www", (addresses) => counts.push(addresses.length));
      for (const after of [
        set("www", "A", "192.0.2.2", "192.0.2.3", "192.0.2.4"),
        set("www", "A", "192.0.2.9"),
        { ...set("www", "A", "192.0.2.9", "192.0.2.10"), ttl: ttl * 5 },
        set("www", "A", "192.0.2.9", "192.0.2.10"),
      ]) {
        await zone.change([{ before: await listed(zone, "www", "A"), after }], signal);
        expect(await contentOf(zone)).toEqual(plain([after]));
      }
      if (rig.watch) expect(counts.length).toBeGreaterThan(0);
      expect(counts).not.toContain(0);
    });

    it("changes a CNAME's target, and a name's type in one call", async (zone) => {
      await create(zone, set("www", "A", "192.0.2.1", "192.0.2.2"));
      await zone.change([...(await deletionOf(zone, "www")), { after: set("www", "CNAME", "a.example.net") }], signal);
      const after = set("www", "CNAME", "b.example.net");
      await zone.change([{ before: await listed(zone, "www", "CNAME"), after }], signal);
      expect(await contentOf(zone)).toEqual(plain([after]));
      await zone.change([...(await deletionOf(zone, "www")), { after: set("www", "A", "192.0.2.3") }], signal);
      expect(await contentOf(zone)).toEqual(plain([set("www", "A", "192.0.2.3")]));
    });

    it("lists a stranger's records, and leaves them as they are", async (zone, rig) => {
      await rig.plant({ name: "@", type: "MX", data: "10 mail.example.org." });
      await rig.plant({ name: "@", type: "TXT", data: '"v=spf1 -all"' });
      await rig.plant({ name: "mail", type: "A", data: "198.51.100.7" });
      const theirs = await contentOf(zone);
      expect(theirs).toMatchObject([
        { name: "@", type: "MX" },
        { name: "@", type: "TXT", values: ["v=spf1 -all"] },
        { name: "mail", type: "A", values: ["198.51.100.7"] },
      ]);
      await create(zone, set("@", "A", "192.0.2.1"), set("*", "A", "192.0.2.1", "192.0.2.2"));
      await zone.change([{ before: await listed(zone, "@", "A"), after: set("@", "A", "192.0.2.2") }], signal);
      await zone.change([{ before: await listed(zone, "@", "A") }, ...(await deletionOf(zone, "*"))], signal);
      expect(await contentOf(zone)).toEqual(theirs);
    });

    it("lists all pages, and fails if one cannot be read", async (zone, rig) => {
      const names = Array.from({ length: traits.manySets ?? 120 }, (_, index) => `host${index}`);
      for (const name of names) await rig.plant({ name, type: "A", data: "198.51.100.7" });
      expect((await contentOf(zone)).map(({ name }) => name).sort()).toEqual(names.sort());
      await rig.breakListing();
      await expect(zone.list(signal)).rejects.toSatisfy((error) => isBeltError(error));
    });

    it("makes no change after one that fails", async (zone, rig) => {
      await rig.plant({ name: "taken", type: "A", data: "198.51.100.7" });
      const theirs = await contentOf(zone);
      const refused = create(zone, set("taken", "CNAME", "a.example.net"), set("later", "A", "192.0.2.1"));
      await expect(refused).rejects.toSatisfy((error) => isBeltError(error));
      expect(await contentOf(zone)).toEqual(theirs);
    });

    it("makes no twin after a lost reply, and either succeeds or fails as retryable", async (zone, rig) => {
      const after = set("www", "A", "192.0.2.1");
      await rig.loseNextReply();
      await create(zone, after).catch((error: unknown) => expect(error).toMatchObject({ retryable: true }));
      expect(await contentOf(zone)).toEqual(plain([after]));
      const deletion = await deletionOf(zone, "www");
      await rig.loseNextReply();
      await zone.change(deletion, signal).catch((error: unknown) => expect(error).toMatchObject({ retryable: true }));
      expect(await contentOf(zone)).toEqual([]);
    });

    if (!traits.detectsChanges) return;

    it("refuses to create, change or delete a set that somebody has written since it was listed", async (zone, rig) => {
      await create(zone, set("www", "A", "192.0.2.1"));
      const before = await listed(zone, "www", "A");
      await rig.plant({ name: "www", type: "A", data: "198.51.100.7" });
      await rig.plant({ name: "new", type: "A", data: "198.51.100.7" });
      const theirs = await contentOf(zone);
      for (const change of [
        { before, after: set("www", "A", "192.0.2.2") },
        { before },
        { after: set("new", "A", "192.0.2.2") },
      ])
        await expect(zone.change([change], signal)).rejects.toSatisfy((error) => isBeltError(error));
      expect(await contentOf(zone)).toEqual(theirs);
    });
  });
}

function create(zone: Zone, ...sets: readonly RecordSet[]): Promise<void> {
  return zone.change(
    sets.map((after) => ({ after })),
    signal,
  );
}

async function listed(zone: Zone, name: string, type: string): Promise<RecordSet> {
  const found = (await zone.list(signal)).find((one) => one.name === name && one.type === type);
  if (!found) throw new Error(`${name} has no ${type} record`);
  return found;
}

async function deletionOf(zone: Zone, ...names: readonly string[]): Promise<readonly RecordChange[]> {
  return (await zone.list(signal)).filter(({ name }) => names.includes(name)).map((before) => ({ before }));
}

/** A zone's sets without those that it has from the start. */
async function contentOf(zone: Zone): Promise<readonly RecordSet[]> {
  return plain((await zone.list(signal)).filter(({ type }) => type !== "SOA" && type !== "NS"));
}

function plain(sets: readonly RecordSet[]): readonly RecordSet[] {
  return sets
    .map(({ handle: _, ...set }) => ({ ...set, values: set.values.toSorted() }))
    .sort((a, b) => (`${a.name} ${a.type}` < `${b.name} ${b.type}` ? -1 : 1));
}
