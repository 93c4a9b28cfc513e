import "@aws-sdk/client-route-53"; // loading it takes real time
import { describe, expect, test } from "vitest";
import { dns } from "../../../src/providers/aws/dns.ts";
import type { RecordSet } from "../../../src/providers/dns/dns.ts";
import { type DnsRig, describeDnsService } from "../../contract/dns.ts";
import { signal } from "../../support/cloud-requests.ts";
import { balancerZone } from "../../support/clouds/aws/balancers.ts";
import { type AwsFakeOptions, endpointsOf, goodKeys, startAws } from "../../support/clouds/aws/fake-aws.ts";
import { wrappedRefusal } from "../../support/clouds/aws/refusal.ts";
import { addZone } from "../../support/clouds/aws/route53.ts";
import { quickClock } from "../../support/quick-clock.ts";

const clock = quickClock(20);
const zone = "example.com";
const writes = "ChangeResourceRecordSets";

async function open(options: Partial<AwsFakeOptions> = {}) {
  const fake = await startAws({ clock, ...options });
  const hosted = addZone(fake.account, zone);
  // No region: the cluster may be at another provider.
  const env = { AWS_ACCESS_KEY_ID: goodKeys.id, AWS_SECRET_ACCESS_KEY: goodKeys.secret, ...endpointsOf(fake) };
  const context = { clock, random: () => 0, env };
  const rig: DnsRig = {
    context,
    zone,
    plant: ({ name, type, data }) =>
      fake.resources.addRecords(zone, { name, type, values: [data.replaceAll('"', "")] }),
    loseNextReply: () => fake.faults.add({ on: writes, effect: { kind: "lose-reply" } }),
    breakListing: () =>
      fake.faults.add({
        on: ({ query }) => query.has("name"),
        times: Number.POSITIVE_INFINITY,
        effect: { kind: "reply", reply: wrappedRefusal(500, "InternalFailure", "no") },
      }),
    [Symbol.asyncDispose]: async () => await fake[Symbol.asyncDispose](),
  };
  const find = (more: object = {}) => dns.zone(context, { zone, options: more }, signal);
  const found = async (more?: object) => (await find(more)) ?? expect.unreachable("the zone was not found");
  return { ...rig, fake, hosted, find, found };
}

describeDnsService(dns, open, { detectsChanges: true, limitsSets: true });

const www: RecordSet = { name: "www", type: "A", ttl: 60, values: ["192.0.2.1"] };

describe("Route 53", () => {
  test("points the apex and a wildcard at a balancer by aliases, and deletes them as they were listed", async () => {
    await using rig = await open();
    const hosted = await rig.found();
    const alias = { type: "A", ttl: 0, values: ["b.elb.us-east-1.amazonaws.com"], aliasZone: balancerZone };
    const sets = ["@", "*.apps"].map((name) => ({ name, ...alias }));
    await hosted.change(
      sets.map((after) => ({ after })),
      signal,
    );
    const listed = (await hosted.list(signal)).filter(({ type }) => type === "A");
    expect(listed.map(({ handle: _, ...set }) => set)).toEqual(sets);
    await hosted.change(
      listed.map((before) => ({ before })),
      signal,
    );
    expect(rig.fake.resources.records(zone)).toEqual([]);
  });

  test("never takes a private zone of the same name, however many pages of them come first", async () => {
    await using rig = await open();
    const { account, ledger } = rig.fake;
    account.zones.clear();
    account.itemsPerPage = 2;
    for (let count = 0; count < 3; count += 1) addZone(account, zone, true);
    for (const later of ["a.example.com", "example.net", "example.org"]) addZone(account, later);
    expect(await rig.find()).toBeUndefined();
    expect(ledger.calls()).toHaveLength(2); // not the pages of other zones
    addZone(account, zone);
    await (await rig.found()).change([{ after: www }], signal);
    expect(rig.fake.resources.records(zone)).toMatchObject([{ name: "www" }]);
  });

  test("does not guess between two public zones of one name", async () => {
    await using rig = await open();
    const second = addZone(rig.fake.account, zone);
    await expect(rig.find()).rejects.toMatchObject({
      message: `Route 53 has 2 public zones named example.com: ${rig.hosted.id}, ${second.id}`,
      hint: expect.stringContaining("dns.options.zoneId"),
    });
    await (await rig.found({ zoneId: second.id })).change([{ after: www }], signal);
    expect([rig.hosted.sets.length, second.sets.length]).toEqual([2, 3]);
  });

  test("lists weighted sets as one special set, also across pages", async () => {
    await using rig = await open();
    rig.fake.account.itemsPerPage = 1;
    rig.hosted.sets = ["1", "2"].map((id) => ({
      name: "www.example.com.",
      type: "A",
      ttl: 60,
      values: [`192.0.2.${id}`],
      weighted: id,
    }));
    expect(await (await rig.found()).list(signal)).toMatchObject([
      { name: "www", values: ["192.0.2.1", "192.0.2.2"], isSpecial: true },
    ]);
  });

  test("writes texts with octal escapes", async () => {
    await using rig = await open();
    const hosted = await rig.found();
    await hosted.change([{ after: { ...www, type: "TXT", values: ["é"] } }], signal);
    expect(rig.hosted.sets.at(-1)?.values).toEqual([String.raw`"\303\251"`]);
    expect((await hosted.list(signal)).at(-1)?.values).toEqual(["é"]);
  });

  test("sends more values than a batch takes in several, in their order", async () => {
    await using rig = await open();
    const values = Array.from({ length: 250 }, (_, index) => `192.0.2.${index}`);
    const names = ["a", "b", "c", "d", "e"];
    await (await rig.found()).change(
      names.map((name) => ({ after: { ...www, name, values } })),
      signal,
    );
    expect(rig.fake.resources.records(zone).map(({ name }) => name)).toEqual(names);
    expect(rig.fake.ledger.calls(writes)).toHaveLength(2);
  });

  test.each([
    ["is throttled", { kind: "reply", reply: wrappedRefusal(400, "Throttling", "Rate exceeded") }, 2],
    ["comes too soon after another", { kind: "reply", reply: wrappedRefusal(400, "PriorRequestNotComplete", "no") }, 2],
    ["never arrived", { kind: "cut" }, 2],
    ["lost its reply", { kind: "lose-reply" }, 1],
  ] as const)("finishes a change that %s", async (_, effect, calls) => {
    await using rig = await open();
    rig.fake.faults.add({ on: writes, effect });
    await (await rig.found()).change([{ after: www }], signal);
    expect(rig.fake.resources.records(zone)).toEqual([{ name: "www", type: "A", values: www.values }]);
    expect(rig.fake.ledger.calls(writes)).toHaveLength(calls);
  });

  test("does not take a proxy's page for an account without the zone", async () => {
    await using rig = await open();
    const reply = { status: 200, headers: { "content-type": "text/html" }, body: "<html>Sign in</html>" };
    rig.fake.faults.add({ on: "ListHostedZonesByName", effect: { kind: "reply", reply } });
    await expect(rig.find()).rejects.toThrow("it is not XML from Route 53 (status 200)");
  });

  test("works with the permissions of its policy, and names one that is missing", async () => {
    const allowed = [...(dns.policy ?? "").matchAll(/"route53:(\w+)"/g)].map(([, action = ""]) => action);
    await using rig = await open({ keys: { [goodKeys.id]: allowed } });
    const hosted = await rig.found();
    await hosted.change([{ after: www }], signal);
    expect(await hosted.list(signal)).toHaveLength(3);
    allowed.length = 0;
    await expect(hosted.list(signal)).rejects.toMatchObject({
      message: expect.stringContaining("the permission route53:ListResourceRecordSets is missing"),
      hint: expect.stringContaining("`belt policy aws --dns`"),
    });
  });

  test("refuses an endpoint that is not safe", async () => {
    await using rig = await open();
    Object.assign(rig.context.env, { AWS_ENDPOINT_URL_ROUTE_53: rig.fake.url.replace("http:", "ftp:") });
    await expect(rig.find()).rejects.toThrow("AWS_ENDPOINT_URL_ROUTE_53 is not an https:// URL");
  });
});
