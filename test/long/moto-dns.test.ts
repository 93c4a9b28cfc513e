import { expect } from "vitest";
import { dns } from "../../src/providers/aws/dns.ts";
import { type DnsRig, describeDnsService } from "../contract/dns.ts";
import { besideMoto, type Unsupported } from "../support/clouds/aws/beside-moto.ts";
import type { Moto } from "../support/clouds/aws/moto.ts";
import { zonesOf } from "../support/clouds/aws/moto-contents.ts";
import { startFront } from "../support/clouds/aws/moto-front.ts";
import { addStrangersZone } from "../support/clouds/aws/moto-strangers.ts";
import { wrappedRefusal } from "../support/clouds/aws/refusal.ts";
import { quickClock } from "../support/quick-clock.ts";

const zone = "example.com";

const unsupported: readonly Unsupported[] = [
  {
    name: "makes no change after one that fails",
    reason: "moto takes a CNAME beside an A record",
    failure: /resolved "undefined" instead of rejecting/,
  },
  {
    name: "a set that somebody has written since it was listed",
    reason: "moto deletes a set by any values that it ever had, and creates one that exists",
    failure: /resolved "undefined" instead of rejecting/,
  },
];

await besideMoto(
  import.meta.filename,
  (moto) => describeDnsService(dns, () => open(moto), { manySets: 9, detectsChanges: true }),
  unsupported,
);

/** An empty zone among those of strangers, which no test may change. One of them is private, and has the same name. */
async function open(moto: Moto): Promise<DnsRig> {
  await moto.reset();
  await addStrangersZone(moto, zone, true);
  await addStrangersZone(moto, `shop.${zone}`);
  const theirs = await zonesOf(moto);
  const HostedZoneId = await moto.addZone(zone);
  const front = await startFront(moto);
  return {
    context: { clock: quickClock(20), random: () => 0, env: front.env },
    zone,
    plant: async ({ name, type: Type, data }) => {
      const Name = name === "@" ? `${zone}.` : `${name}.${zone}.`;
      const { ResourceRecordSets = [] } = await moto.route53.listResourceRecordSets({ HostedZoneId });
      const { TTL = 300, ResourceRecords = [] } =
        ResourceRecordSets.find((set) => set.Name === Name && set.Type === Type) ?? {};
      const ResourceRecordSet = { Name, Type, TTL, ResourceRecords: [...ResourceRecords, { Value: data }] };
      await moto.route53.changeResourceRecordSets({
        HostedZoneId,
        ChangeBatch: { Changes: [{ Action: "UPSERT", ResourceRecordSet }] },
      });
    },
    loseNextReply: () => front.faults.add({ on: "ChangeResourceRecordSets", effect: { kind: "lose-reply" } }),
    breakListing: () =>
      front.faults.add({
        on: ({ query }) => query.has("name"),
        times: Number.POSITIVE_INFINITY,
        effect: { kind: "reply", reply: wrappedRefusal(500, "InternalFailure", "no") },
      }),
    [Symbol.asyncDispose]: async () => {
      await front[Symbol.asyncDispose]();
      expect((await zonesOf(moto)).filter(({ id }) => id !== HostedZoneId)).toEqual(theirs);
    },
  };
}
