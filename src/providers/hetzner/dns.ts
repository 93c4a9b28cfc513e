import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import { hasCode } from "../cloud/api/fault.ts";
import { cloudContext } from "../cloud/waits.ts";
import type { DnsPlugin, RecordChange, RecordSet } from "../dns/dns.ts";
import { fullName, quoteText, unquoteText } from "../dns/zone-file.ts";
import { type Change, makeChange, openActions } from "./api/actions.ts";
import { openClient } from "./api/client.ts";
import { unlessNotFound } from "./api/errors.ts";
import { account, policy } from "./policy.ts";

const zoneSchema = z.object({ id: z.int(), name: z.string(), mode: z.string(), ttl: z.int() });
const setSchema = z.object({
  name: z.string(),
  type: z.string(),
  /** Absent for the zone's default. */
  ttl: z.int().nullish(),
  protection: z.object({ change: z.boolean() }),
  records: z.array(z.object({ value: z.string() })),
});

type HostedZone = z.infer<typeof zoneSchema>;

/** The most records that one call can write. Source: Hetzner's API reference, set the records of an RRSet. */
const mostRecords = 50;

/** The zones of a Hetzner Cloud project, with the token in HCLOUD_TOKEN. The API has neither transactions nor versions of sets. */
export const dns: DnsPlugin = {
  name: "hetzner",
  title: "Hetzner DNS",
  options: z.strictObject({}),
  leastTtl: 60,
  mostAddresses: 50,
  policy,
  account,
  zone: async (context, { zone: name }, signal) => {
    const client = openClient(context);
    const actor = { ...cloudContext(context), client, actions: openActions(client, context.clock) };
    const call = { method: "GET", path: `/zones/${name}` } as const;
    const zone = await client
      .send(call, z.object({ zone: zoneSchema }), { doing: `look up the zone ${name}` }, signal)
      .then((reply) => reply.zone, unlessNotFound);
    if (!zone) return undefined;
    if (zone.mode !== "primary")
      throw new BeltError(
        "provider.refused",
        `the zone ${name} is a secondary zone at Hetzner, which cannot be changed`,
        {
          hint: "Set dns.provider in the cluster file to the service of the zone's primary server.",
        },
      );
    const listing = { kind: "rrsets", under: `/zones/${zone.id}`, query: { sort: "id:asc" }, item: setSchema };
    return {
      list: async (signal) =>
        (await client.list(listing, { doing: `list the records of ${name}` }, signal)).map((set) => setOf(set, zone)),
      change: async (changes, signal) => {
        for (const change of changes.flatMap((one) => callsFor(one, zone))) await makeChange(actor, change, signal);
      },
    };
  },
};

function setOf({ name, type, ttl, protection, records }: z.infer<typeof setSchema>, zone: HostedZone): RecordSet {
  const values = records.map(({ value }) => {
    if (type === "TXT") return unquoteText(value);
    if (type !== "CNAME") return value;
    return (value.endsWith(".") ? value.slice(0, -1) : fullName(value, zone.name)).toLowerCase();
  });
  return { name, type, ttl: ttl ?? zone.ttl, values, ...(protection.change ? { isSpecial: true } : {}) };
}

function callsFor({ before, after }: RecordChange, zone: HostedZone): readonly Change[] {
  const set = after ?? before;
  if (!set) return [];
  const { name, type, ttl } = set;
  const what = `the ${type} record of ${fullName(name, zone.name)}`;
  const sets = `/zones/${zone.id}/rrsets`;
  const path = `${sets}/${name}/${type}`;
  if (!after) {
    const isMade = (error: unknown): boolean => hasCode(error, /^not_found$/);
    return [{ call: { method: "DELETE", path }, doing: `delete ${what}`, isMade }];
  }
  const records = recordsOf(after, what);
  if (!before) {
    const call = { method: "POST", path: sets, body: { name, type, ttl, records } } as const;
    return [{ call, doing: `create ${what}`, isDuplicate: (error) => hasCode(error, /^uniqueness_error$/) }];
  }
  const action = (name: string, body: object): Change => ({
    call: { method: "POST", path: `${path}/actions/${name}`, body },
    doing: `change ${what}`,
  });
  const isSame = String(before.values.toSorted()) === String(after.values.toSorted());
  return [
    ...(isSame ? [] : [action("set_records", { records })]),
    ...(before.ttl === ttl ? [] : [action("change_ttl", { ttl })]),
  ];
}

function recordsOf({ type, values }: RecordSet, what: string): readonly object[] {
  if (values.length > mostRecords)
    throw new BeltError("provider.refused", `${what} has ${values.length} values, and Hetzner takes ${mostRecords}`, {
      hint: "Point the record at the balancer or at a smaller group in dns.records of the cluster file.",
    });
  // A name without a final dot is relative to the zone.
  return values.map((value) => ({ value: type === "TXT" ? quoteText(value) : type === "CNAME" ? `${value}.` : value }));
}
