import type { Change, ResourceRecordSet, RRType } from "@aws-sdk/client-route-53";
import { expect } from "vitest";
import { type Aws, accepted, type It, only } from "./server.ts";

const set = (name: string, Type: RRType, ...values: readonly string[]): ResourceRecordSet => ({
  Name: `${name}.example.com.`,
  Type,
  TTL: 60,
  ResourceRecords: values.map((Value) => ({ Value })),
});
const creation = (ResourceRecordSet: ResourceRecordSet): Change => ({ Action: "CREATE", ResourceRecordSet });
const deletion = (ResourceRecordSet: ResourceRecordSet): Change => ({ Action: "DELETE", ResourceRecordSet });
const [www, moved] = [set("www", "A", "192.0.2.1"), set("www", "A", "192.0.2.2")];
const conflict = "InvalidChangeBatch";

/** Hosted zones and their record sets. */
export function recordTests(it: It): void {
  listTests(it);
  changeTests(it);
}

function listTests(it: It): void {
  it("lists zones from a name on, private ones too", async ({ route53, addZone, either }) => {
    const [open, inside] = [await addZone("example.com"), await addZone("example.com", true)];
    for (const other of ["earlier.com", "example.net"]) await addZone(other);
    const { HostedZones = [], IsTruncated } = await route53.listHostedZonesByName({ DNSName: "example.com" });
    expect(HostedZones.map(({ Name }) => Name)).toEqual([
      "example.com.",
      "example.com.",
      ...either({ aws: ["example.net."], moto: [] }),
    ]);
    expect(Object.fromEntries(HostedZones.map(({ Id, Config }) => [Id, Config?.PrivateZone]))).toMatchObject({
      [`/hostedzone/${open}`]: false,
      [`/hostedzone/${inside}`]: true,
    });
    expect(IsTruncated).toBe(false);
  });

  it("has NS and SOA records in a new zone, and refuses an unknown zone", async ({ route53, addZone, refuses }) => {
    const { ResourceRecordSets } = await route53.listResourceRecordSets({ HostedZoneId: await addZone("example.com") });
    expect(ResourceRecordSets).toMatchObject(["NS", "SOA"].map((Type) => ({ Name: "example.com.", Type })));
    await refuses(route53.listResourceRecordSets({ HostedZoneId: "Z0123456789" }), "NoSuchHostedZone");
  });

  it("lists a set with no key that it was not given, and texts with their quotes", async (aws) => {
    const { change, sets } = await aZone(aws);
    const text = set("_belt", "TXT", String.raw`"a \"b\"" "c"`, '"d"');
    expect((await change(creation(text), creation(www))).ChangeInfo?.Status).toBe(
      aws.either({ aws: "PENDING", moto: "INSYNC" }),
    );
    expect(await sets()).toEqual([text, www]);
  });

  it("lists names in lowercase, and a wildcard as an escape", async (aws) => {
    const { change, sets } = await aZone(aws);
    await change(creation(set("*.Apps", "A", "192.0.2.1")));
    const listed = only(await sets());
    expect(listed.Name).toBe(aws.either({ aws: String.raw`\052.apps.example.com.`, moto: "*.Apps.example.com." }));
    await change(deletion(listed));
    expect(await sets()).toEqual([]);
  });

  it("lists an alias without a TTL or values, and deletes it as it is listed", async (aws) => {
    const { change, sets } = await aZone(aws);
    const AliasTarget = {
      HostedZoneId: "Z26RNL4JYFTOTI",
      DNSName: "shop-1.elb.us-east-1.amazonaws.com.",
      EvaluateTargetHealth: false,
    };
    const alias = { Name: "example.com.", Type: "A", AliasTarget } as const;
    await change(creation(alias));
    expect(await sets()).toEqual([alias]);
    await change(deletion(alias));
    expect(await sets()).toEqual([]);
  });

  it("lists sets in pages, in the order of their labels from the right", async (aws) => {
    const { HostedZoneId, change } = await aZone(aws);
    const all = ["a", "z.a", "b"].map((name) => set(name, "A", "192.0.2.1"));
    await change(...all.toReversed().map(creation));
    const first = await aws.route53.listResourceRecordSets({ HostedZoneId, MaxItems: 3 });
    expect(first).toMatchObject({ IsTruncated: true, NextRecordName: "z.a.example.com.", NextRecordType: "A" });
    const last = await aws.route53.listResourceRecordSets({
      HostedZoneId,
      StartRecordName: first.NextRecordName,
      StartRecordType: "A",
    });
    expect(last).toMatchObject({ IsTruncated: false, ResourceRecordSets: all.slice(1) });
  });
}

function changeTests(it: It): void {
  it("replaces a set by a deletion and a creation in one batch, and back again", async (aws) => {
    const { change, sets } = await aZone(aws, www);
    await change(deletion(www), creation(moved));
    expect(await sets()).toEqual([moved]);
    await aws.accepts(change(deletion(moved), creation(www)), { moto: conflict });
  });

  it("creates no set that exists, with the same values or others", async (aws) => {
    const { change } = await aZone(aws, www);
    await aws.refuses(change(creation(www)), conflict);
    await aws.refuses(change(creation(moved)), conflict, { moto: accepted });
  });

  it("deletes no set that is missing, has other values, or has been replaced", async (aws) => {
    const { change } = await aZone(aws, www);
    await aws.refuses(change(deletion(set("none", "A", "192.0.2.1"))), conflict, { moto: "InvalidInput" });
    await aws.refuses(change(deletion(moved)), conflict, { moto: "InvalidInput" });
    await change(deletion(www), creation(moved));
    await aws.refuses(change(deletion(www)), conflict, { moto: accepted });
  });

  it("has no CNAME beside another record, or at the apex", async (aws) => {
    const { change } = await aZone(aws, www);
    const alias = set("www", "CNAME", "a.example.net.");
    await aws.refuses(change(creation(alias)), conflict, { moto: accepted });
    await aws.refuses(change(creation({ ...alias, Name: "example.com." })), conflict, { moto: accepted });
  });

  it("refuses a text without quotes, and a part of more than 255 characters", async (aws) => {
    const { change } = await aZone(aws);
    await aws.refuses(change(creation(set("bare", "TXT", "text"))), conflict, { moto: accepted });
    await aws.refuses(change(creation(set("long", "TXT", `"${"x".repeat(256)}"`))), conflict, { moto: accepted });
  });

  it("makes no change of a batch in which one is outside the zone", async (aws) => {
    const { change, sets } = await aZone(aws);
    await aws.refuses(change(creation(www), creation({ ...www, Name: "www.example.net." })), conflict);
    expect(await sets()).toEqual(aws.either({ aws: [], moto: [www] }));
  });

  it("takes 1,000 values in a batch, and no more", async (aws) => {
    const { change } = await aZone(aws);
    const values = Array.from({ length: 250 }, (_, index) => `192.0.2.${index}`);
    const full = (prefix: string) => [1, 2, 3, 4].map((index) => creation(set(`${prefix}${index}`, "A", ...values)));
    await change(...full("a"));
    await aws.refuses(change(...full("b"), creation(www)), conflict);
  });
}

async function aZone({ route53, addZone }: Aws, first?: ResourceRecordSet) {
  const HostedZoneId = await addZone("example.com");
  const change = (...Changes: Change[]) => route53.changeResourceRecordSets({ HostedZoneId, ChangeBatch: { Changes } });
  if (first) await change(creation(first));
  const sets = async () =>
    (await route53.listResourceRecordSets({ HostedZoneId })).ResourceRecordSets?.filter(
      ({ Type }) => Type !== "NS" && Type !== "SOA",
    );
  return { HostedZoneId, change, sets };
}
