import type { DnsSpec, RecordSet, Zone } from "../../../providers/dns/dns.ts";
import { fullName } from "../../../providers/dns/zone-file.ts";
import type { Problem } from "../../../providers/provider.ts";
import type { ResourceProblem } from "../../../providers/resources/resource.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { type Abilities, isPointer } from "./answers.ts";
import { clusterIn, type Mark, markName } from "./marks.ts";

/** A zone as it was listed. */
export interface ListedZone {
  readonly zone: string;
  readonly abilities: Abilities;
  readonly marks: ReadonlyMap<string, Mark>;
  /** The sets of a name. */
  at(name: string): readonly RecordSet[];
}

/** The types that DNSSEC puts beside a CNAME. Source: RFC 4035, 2.5. */
const besideCname = ["RRSIG", "NSEC"];

/** Why the cluster cannot have a name, if that is so. `asCname` says whether its record will be a CNAME. */
export function obstacleTo(name: string, asCname: boolean, listed: ListedZone): ResourceProblem | undefined {
  const found = ofPlace(name, listed) ?? ofOwner(name, listed) ?? (asCname ? ofCname(name, listed) : undefined);
  return found && { key: ["dns", "records", name], ...found };
}

/** The names for which another zone of the same servers answers. No listing of the parent shows that. */
export async function inChildZones(
  parent: Zone,
  { zone, records }: DnsSpec,
  signal: AbortSignal,
): Promise<readonly ResourceProblem[]> {
  const endings = (name: string): readonly string[] =>
    name
      .split(".")
      .flatMap((label, index, all) => (/^[@*]$/.test(label) ? [] : fullName(all.slice(index).join("."), zone)));
  const asked = [...new Set(records.flatMap(({ name }) => endings(name)))];
  const children = await forAll(asked, async (one) => (await parent.hasChild?.(one, signal)) && one, 8);
  return records.flatMap(({ name }) => {
    const child = endings(name).find((one) => children.includes(one));
    if (child === undefined) return [];
    const message = `the zone ${zone} does not answer for ${fullName(name, zone)}: its server also has the zone ${child}`;
    return { key: ["dns", "records", name], message, hint: `Set dns.zone to ${child}, or choose another name.` };
  });
}

function ofPlace(name: string, { zone, at }: ListedZone): Problem | undefined {
  const full = fullName(name, zone);
  const labels = markName(name).split(".");
  for (const above of labels.map((_, index) => labels.slice(index).join("."))) {
    const cut = at(above).find(({ type }) => type === "NS" || type === "DNAME");
    if (!cut) continue;
    const other = fullName(above, zone);
    return {
      message: `the zone ${zone} does not answer for ${full}: ${other} is delegated by its ${cut.type} record`,
      hint: `Set dns.zone to the zone that has ${other}, or choose another name.`,
    };
  }
  return undefined;
}

function ofOwner(name: string, { zone, at, marks, abilities }: ListedZone): Problem | undefined {
  const full = fullName(name, zone);
  const ofMark = fullName(markName(name), zone);
  const mark = marks.get(name);
  const other = mark?.foreign.map(clusterIn).find((id) => id !== undefined);
  if (other !== undefined)
    return {
      message: `${full} belongs to the cluster with the id ${other}`,
      hint: `Remove the name from that cluster's file and run belt up there. If that cluster is gone, delete the name's address records and the TXT record ${ofMark}.`,
    };
  if (mark?.foreign.length || at(markName(name)).some(isCname))
    return {
      message: `belt cannot mark ${full} as this cluster's: ${ofMark} has somebody else's record`,
      hint: `Delete that record at ${abilities.title}, or choose another name.`,
    };
  const pointers = at(name).filter(isPointer);
  const [first] = pointers;
  if (first && !mark)
    return {
      message: `${full} has somebody else's ${first.type} record (${first.values.join(", ")})`,
      hint: `belt changes only records that it made. Delete this one at ${abilities.title}, or choose another name.`,
    };
  const special = pointers.find(({ isSpecial }) => isSpecial);
  return (
    special && {
      message: `the ${special.type} record of ${full} has settings that belt did not make, such as a proxy or a routing policy`,
      hint: `Undo them at ${abilities.title}, or remove the name from dns.records: belt then leaves that record to you.`,
    }
  );
}

function ofCname(name: string, { zone, at, abilities }: ListedZone): Problem | undefined {
  if (name === "@")
    return abilities.flattensApex
      ? undefined
      : {
          message: `${abilities.title} cannot point ${zone} itself at this balancer, which has a name and no fixed address`,
          hint: "Use a name below the zone, such as www, or keep the zone at Route 53 or Cloudflare.",
        };
  const other = at(name).find((set) => !isPointer(set) && !besideCname.includes(set.type));
  return (
    other && {
      message: `${fullName(name, zone)} must be a CNAME for the balancer, and a CNAME cannot stand beside the name's ${other.type} record`,
      hint: `Delete the ${other.type} record at ${abilities.title}, or choose another name.`,
    }
  );
}

function isCname({ type }: RecordSet): boolean {
  return type === "CNAME";
}
