import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import type { DnsContext, DnsPlugin, RecordChange, RecordSet, Zone } from "../dns/dns.ts";
import { accountWith } from "./account.ts";
import { createOnce } from "./api/client.ts";
import { openRoute53, type Route53 } from "./api/route53.ts";
import { dnsPolicy } from "./policy.ts";
import { batchesOf, changesOf, plainName, setSchema, setsOf } from "./record-sets.ts";

const options = z.strictObject({
  profile: z
    .string()
    .min(1)
    .optional()
    .describe(
      "The profile in ~/.aws/config with the credentials for Route 53. Default: AWS_PROFILE, then the SDK's own lookup.",
    ),
  zoneId: z
    .string()
    .regex(/^[A-Z0-9]{1,32}$/, { error: "must be the id of a hosted zone, such as Z0123456789ABCDEFGHIJ" })
    .optional()
    .describe("The id of the hosted zone, if the account has several public zones of this name."),
});

/** The public hosted zones of Route 53. */
export const dns: DnsPlugin = {
  name: "aws",
  title: "Amazon Route 53",
  options,
  aliases: true,
  mostAddresses: 400, // Source: Route 53's developer guide, quotas.
  policy: dnsPolicy,
  account: accountWith("ROUTE_53"),
  zone: async (context, wish, signal) => {
    const { profile, zoneId } = options.parse(wish.options ?? {});
    const api = openRoute53(context, profile);
    const ids = (await publicZones(api, wish.zone, signal)).filter((id) => zoneId === undefined || id === zoneId);
    if (ids.length > 1)
      throw new BeltError(
        "provider.refused",
        `Route 53 has ${ids.length} public zones named ${wish.zone}: ${ids.join(", ")}`,
        {
          hint: "Set dns.options.zoneId in the cluster file to the zone whose name servers the domain uses.",
        },
      );
    const [id] = ids;
    return id === undefined ? undefined : openZone(context, api, { id, name: wish.zone });
  },
};

const zoneSchema = z.object({
  Id: z.string(),
  Name: z.string(),
  Config: z.object({ PrivateZone: z.boolean().optional() }).optional(),
});

/** The ids of the public zones of a name. The list only begins at the name: it goes on with all other zones. */
async function publicZones(api: Route53, name: string, signal: AbortSignal): Promise<readonly string[]> {
  const nextPage = z
    .object({ NextDNSName: z.string().default(""), NextHostedZoneId: z.string().optional() })
    .transform((page) => (plainName(page.NextDNSName) === name ? { HostedZoneId: page.NextHostedZoneId } : undefined));
  const listing = { key: "HostedZones", item: zoneSchema, doing: `find the zone ${name}`, nextPage };
  const zones = await api.list("listHostedZonesByName", { DNSName: name }, listing, signal);
  return zones.flatMap(({ Id, Name, Config }) =>
    plainName(Name) === name && !Config?.PrivateZone ? Id.replace("/hostedzone/", "") : [],
  );
}

function openZone(
  { clock }: DnsContext,
  api: Route53,
  { id, name }: { readonly id: string; readonly name: string },
): Zone {
  const list: Zone["list"] = async (signal) => {
    const listing = { key: "ResourceRecordSets", item: setSchema, doing: `list the records of ${name}` };
    return setsOf(name, await api.list("listResourceRecordSets", { HostedZoneId: id }, listing, signal));
  };
  return {
    list,
    change: async (changes, signal) => {
      for (const batch of batchesOf(changes)) {
        const input = {
          HostedZoneId: id,
          ChangeBatch: { Changes: batch.flatMap((change) => changesOf(name, change)) },
        };
        const send = () => api.change("changeResourceRecordSets", input, `change the records of ${name}`, signal);
        await createOnce(clock, send, async () => isMade(batch, await list(signal)) || undefined, signal);
      }
    },
  };
}

/** Whether a zone is as a batch leaves it. */
function isMade(batch: readonly RecordChange[], sets: readonly RecordSet[]): boolean {
  const keyOf = (set: RecordSet | undefined): string => `${set?.name} ${set?.type}`;
  const contentOf = (set: RecordSet | undefined): string => JSON.stringify([set?.ttl, set?.values.toSorted()]);
  const now = new Map(sets.map((set) => [keyOf(set), set]));
  const wanted = new Map(batch.map(({ before, after }) => [keyOf(after ?? before), after]));
  return [...wanted].every(([key, set]) => contentOf(now.get(key)) === contentOf(set));
}
