import type { Query } from "./query.ts";
import { invalid } from "./refusal.ts";
import { type Account, nextId, type Tags } from "./state.ts";
import type { Xml } from "./xml.ts";

/** What every new part of a balancer has. Its id is its ARN. */
export function newPart(account: Account, query: Query, kind: string): { id: string; tags: Tags; createdMs: number } {
  const id = `arn:aws:elasticloadbalancing:${account.region}:123456789012:${nextId(account, kind)}`;
  return { id, tags: new Map(pairsIn(query, "Tags")), createdMs: account.agenda.nowMs() };
}

/** The name of a new balancer or target group. */
export function nameIn(query: Query): string {
  const name = query.text("Name");
  if (/^(?!internal-)[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/i.test(name)) return name;
  throw invalid("ValidationError", `The name '${name}' must have at most 32 letters, digits and inner hyphens`);
}

/** Changes attributes; there are no others than those that have a value already. */
export function setAttributes(attributes: Map<string, string>, query: Query): Readonly<Record<string, Xml>> {
  const pairs = pairsIn(query, "Attributes");
  for (const [key] of pairs) if (!attributes.has(key)) throw invalid("ValidationError", `Unknown attribute '${key}'`);
  for (const [key, value] of pairs) attributes.set(key, value);
  return { Attributes: pairsXml(attributes) };
}

/** Tags or attributes as they are shown. */
export function pairsXml(pairs: ReadonlyMap<string, string>): Xml {
  return [...pairs].map(([Key, Value]) => ({ Key, Value }));
}

/** One page of a list. */
export function pageOf(
  { itemsPerPage }: Account,
  query: Query,
  key: string,
  all: readonly Xml[],
): Readonly<Record<string, Xml>> {
  const start = query.number("Marker") ?? 0;
  const end = start + Math.min(query.number("PageSize") ?? itemsPerPage, itemsPerPage);
  return { [key]: all.slice(start, end), NextMarker: end < all.length ? end : undefined };
}

function pairsIn(query: Query, name: string): readonly (readonly [string, string])[] {
  return query.items(name, "member").map((pair) => [pair.text("Key"), pair.find("Value") ?? ""]);
}
