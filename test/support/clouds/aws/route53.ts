import type { Call } from "../call.ts";
import type { SeenRecords } from "../resources.ts";
import { balancerZone } from "./balancers.ts";
import { invalid, Refusal } from "./refusal.ts";
import { type Account, type HostedZone, nextId, type StoredSet } from "./state.ts";
import { Named, type Xml } from "./xml.ts";

/** The action of a call to Route 53; `undefined` for a call to another service. */
export function route53Call(method: string, path: string): Pick<Call, "operation" | "parameters"> | undefined {
  if (path === "/2013-04-01/hostedzonesbyname") return { operation: "ListHostedZonesByName", parameters: {} };
  const [, zone] = /^\/2013-04-01\/hostedzone\/(\w+)\/rrset\/?$/.exec(path) ?? [];
  const operation = method === "POST" ? "ChangeResourceRecordSets" : "ListResourceRecordSets";
  return zone === undefined ? undefined : { operation, parameters: { zone } };
}

/** Zones and their records. Source: the API reference of Route 53. */
export const route53Actions: Readonly<Record<string, (account: Account, call: Call) => Readonly<Record<string, Xml>>>> =
  {
    ListHostedZonesByName: ({ zones, itemsPerPage }, { query }) => {
      const keyOf = ({ name, id }: Pick<HostedZone, "id" | "name">): string => `${reversed(name)} ${id}`;
      const start = keyOf({ name: stored(query.get("dnsname") ?? ""), id: query.get("hostedzoneid") ?? "" });
      const { page, next } = pageFrom([...zones.values()], keyOf, start, itemsPerPage);
      const listed = page.map(({ id, name, isPrivate }) => ({
        Id: `/hostedzone/${id}`,
        Name: name,
        CallerReference: id,
        Config: { PrivateZone: isPrivate },
      }));
      return {
        HostedZones: new Named("HostedZone", listed),
        IsTruncated: next !== undefined,
        NextDNSName: next?.name,
        NextHostedZoneId: next?.id,
        MaxItems: itemsPerPage,
      };
    },
    ListResourceRecordSets: (account, call) => {
      const [name, type, weighted] = ["name", "type", "identifier"].map((key) => call.query.get(key) ?? "");
      const start = name ? setKey({ name: stored(name), type: type ?? "", weighted }) : "";
      const size = Math.min(Number(call.query.get("maxitems") ?? account.itemsPerPage), account.itemsPerPage);
      const { page, next } = pageFrom(zoneOf(account, call).sets, setKey, start, size);
      return {
        ResourceRecordSets: new Named("ResourceRecordSet", page.map(setXml)),
        IsTruncated: next !== undefined,
        NextRecordName: next?.name,
        NextRecordType: next?.type,
        NextRecordIdentifier: next?.weighted,
        MaxItems: size,
      };
    },
    ChangeResourceRecordSets: (account, call) => {
      const zone = zoneOf(account, call);
      const changes = inside(String(call.body), "Change").map((xml) => ({
        action: textIn(xml, "Action"),
        set: setIn(xml),
      }));
      const values = changes.flatMap(({ set }) => set.values);
      if (changes.length === 0) throw invalid("InvalidInput", "A batch needs a change");
      if (values.length > 1000 || values.join("").length > 32_000)
        throw invalid("InvalidChangeBatch", "The batch is too large");
      zone.sets = changes.reduce((sets, { action, set }) => changed({ ...zone, sets }, action, set), zone.sets);
      return {
        ChangeInfo: {
          Id: `/change/C${call.number}`,
          Status: "PENDING",
          SubmittedAt: new Date(account.epochMs).toISOString(),
        },
      };
    },
  };

/** Adds a zone with its own NS and SOA records. Names of zones are not unique. */
export function addZone(account: Account, zoneName: string, isPrivate = false): HostedZone {
  const [id, name] = [nextId(account, "Z").replace("-", "").toUpperCase(), stored(zoneName)];
  const sets = [
    { name, type: "NS", ttl: 172_800, values: ["ns-1.dns.example."] },
    { name, type: "SOA", ttl: 900, values: ["ns-1.dns.example. hostmaster.dns.example. 1 7200 900 1209600 86400"] },
  ];
  const zone = { id, name, isPrivate, sets };
  account.zones.set(id, zone);
  return zone;
}

/** Adds values to a set of the public zone of a name, without a call. */
export function addRecords(account: Account, zoneName: string, { name, type, values }: SeenRecords): void {
  const zone = publicZone(account, zoneName);
  const set = { name: name === "@" ? zone.name : stored(`${name}.${zone.name}`), type, ttl: 300 };
  const old = zone.sets.find((one) => setKey(one) === setKey(set));
  const written = values.map((value) => (type === "TXT" ? `"${value}"` : value));
  zone.sets = [
    ...zone.sets.filter((one) => one !== old),
    { ...set, ...old, values: [...(old?.values ?? []), ...written] },
  ];
}

/** The records of the public zone of a name, without NS and SOA. */
export function recordsIn(account: Account, zoneName: string): readonly SeenRecords[] {
  const zone = publicZone(account, zoneName);
  return zone.sets
    .filter(({ type }) => type !== "NS" && type !== "SOA")
    .map(({ name, type, values, alias }) => ({
      name: name.slice(0, -zone.name.length - 1).replace("\\052", "*") || "@",
      type,
      values: (alias ? [alias.name] : values).map((value) =>
        type === "TXT" ? value.replace(/^"|" "|"$/g, "") : value.replace(/\.$/, ""),
      ),
    }));
}

function changed({ name: apex, sets }: HostedZone, action: string | undefined, set: StoredSet): readonly StoredSet[] {
  const refusal = (why: string): Refusal =>
    invalid("InvalidChangeBatch", `[The set ${set.name} of type ${set.type} ${why}]`);
  const old = sets.find((one) => setKey(one) === setKey(set));
  const others = sets.filter((one) => one !== old);
  const contentOf = ({ ttl, values, alias }: StoredSet): string => JSON.stringify([ttl, values.toSorted(), alias]);
  if (action === "DELETE") {
    if (!old || contentOf(old) !== contentOf(set)) throw refusal(old ? "has other values" : "was not found");
    return others;
  }
  if (action === "CREATE" && sets.some(({ name, type }) => name === set.name && type === set.type))
    throw refusal("already exists");
  if (!`.${set.name}`.endsWith(`.${apex}`)) throw refusal(`is not in the zone ${apex}`);
  if (others.some(({ name, type }) => name === set.name && (type === "CNAME" || set.type === "CNAME")))
    throw refusal("conflicts with a CNAME");
  if (set.alias ? set.ttl !== undefined || set.values.length > 0 : set.ttl === undefined || set.values.length === 0)
    throw invalid("InvalidInput", "A set needs either an alias, or a TTL and values");
  if (set.alias && (set.alias.zone !== balancerZone || !set.alias.name.endsWith(".amazonaws.com.")))
    throw refusal("points outside its target's zone");
  const isText = (value: string): boolean => /^("([^"\\]|\\[0-3][0-7]{2}|\\\D){0,255}"( |$))+$/.test(value);
  if (set.values.length > 400) throw refusal("has more than 400 values");
  if (set.type === "TXT" && !set.values.every(isText))
    throw refusal("has a text without quotes, or one that is too long");
  return [...others, set];
}

function publicZone({ zones }: Account, name: string): HostedZone {
  const zone = zones.values().find((one) => one.name === stored(name) && !one.isPrivate);
  if (!zone) throw new Error(`the fake has no zone ${name}`);
  return zone;
}

function zoneOf({ zones }: Account, { parameters }: Call): HostedZone {
  const zone = zones.get(parameters["zone"] ?? "");
  if (!zone) throw new Refusal(404, "NoSuchHostedZone", `No hosted zone has the id ${parameters["zone"]}`);
  return zone;
}

function pageFrom<T>(
  all: readonly T[],
  keyOf: (one: T) => string,
  start: string,
  size: number,
): { page: readonly T[]; next: T | undefined } {
  const rest = all.filter((one) => keyOf(one) >= start).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  return { page: rest.slice(0, size), next: rest[size] };
}

function stored(name: string): string {
  return name.toLowerCase().replace(/\.?$/, ".").replace("*", "\\052");
}

function reversed(name: string): string {
  return name.split(".").reverse().join(".");
}

function setKey({ name, type, weighted = "" }: Pick<StoredSet, "name" | "type" | "weighted">): string {
  return `${reversed(name)} ${type} ${weighted}`;
}

function setXml({ name, type, ttl, values, alias, weighted }: StoredSet): Xml {
  return {
    Name: name,
    Type: type,
    ...(weighted === undefined ? {} : { SetIdentifier: weighted, Weight: 1 }),
    TTL: ttl,
    ResourceRecords: alias
      ? undefined
      : new Named(
          "ResourceRecord",
          values.map((Value) => ({ Value })),
        ),
    AliasTarget: alias && { HostedZoneId: alias.zone, DNSName: alias.name, EvaluateTargetHealth: alias.evaluates },
  };
}

function setIn(xml: string): StoredSet {
  const [ttl, zone] = [textIn(xml, "TTL"), textIn(xml, "HostedZoneId")];
  const evaluates = textIn(xml, "EvaluateTargetHealth") === "true";
  return {
    name: stored(textIn(xml, "Name") ?? ""),
    type: textIn(xml, "Type") ?? "",
    ttl: ttl === undefined ? undefined : Number(ttl),
    values: inside(xml, "ResourceRecord").map((record) => textIn(record, "Value") ?? ""),
    alias: zone === undefined ? undefined : { zone, name: stored(textIn(xml, "DNSName") ?? ""), evaluates },
    weighted: textIn(xml, "SetIdentifier"),
  };
}

function inside(xml: string, element: string): readonly string[] {
  return [...xml.matchAll(new RegExp(`<${element}>(.*?)</${element}>`, "gs"))].map(([, content = ""]) => content);
}

function textIn(xml: string, element: string): string | undefined {
  const entities: Readonly<Record<string, string>> = { amp: "&", apos: "'", gt: ">", lt: "<", quot: '"' };
  return inside(xml, element)[0]?.replace(/&(\w+);/g, (all, name: string) => entities[name] ?? all);
}
