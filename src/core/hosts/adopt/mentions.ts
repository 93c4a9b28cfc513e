import type { ListedHost } from "./host-arguments.ts";
import { type FoundHost, hostFrom, isAddress, nameFrom } from "./host-fields.ts";
import { kindIn, roleIn, speaksOfAddress, subjectOf } from "./host-names.ts";

/** One place in a document that has a host, or an address of one. */
export interface Mention {
  /** The names on the way there, such as `instances.manager-1` or `manager_private_ips`. */
  readonly where: string;
  readonly kind: "machine" | "jump" | "other";
  readonly role: ListedHost["role"];
  readonly host: FoundHost;
  /** Whether there is only an address, which may belong to a host that is elsewhere too. */
  readonly isBare: boolean;
}

/** Every host and address in a document: in lists, in maps of names, and as deep as they are nested. */
export function mentionsIn(document: object): readonly Mention[] {
  if (Array.isArray(document)) return mentionsAt(document, [], undefined);
  const found = inside(document, []);
  // Addresses that are not said to be of anything are fields of the one host that the document is.
  const isHost = found.every(({ where }) => subjectOf(where) === "");
  const host = isHost ? hostAt(document, [], undefined) : [];
  return host.length > 0 ? host : found;
}

/** A host, and what the names on the way to it and its own words say that it is. The innermost name decides. */
export function mentionOf(host: FoundHost, path: readonly string[], isBare = false): Mention {
  const names = [host.name ?? "", ...path, host.purpose ?? "", host.address === "localhost" ? host.address : ""];
  const telling = names.findLast((name) => kindIn(name) !== "machine" || roleIn(name) !== undefined) ?? "";
  const kind = kindIn(telling);
  return { where: path.join("."), kind, role: kind === "machine" ? roleIn(telling) : undefined, host, isBare };
}

function mentionsAt(value: unknown, path: readonly string[], name: string | undefined): readonly Mention[] {
  if (typeof value === "string") return isAddress(value) ? [mentionOf({ address: value, name }, path, true)] : [];
  if (typeof value !== "object" || value === null) return [];
  if (Array.isArray(value)) return value.flatMap((one) => mentionsAt(one, path, undefined));
  const host = hostAt(value, path, name);
  return host.length > 0 ? host : inside(value, path);
}

/** The host that an object is, and the jump host that some keep in it. */
function hostAt(value: object, path: readonly string[], name: string | undefined): readonly Mention[] {
  const host = hostFrom(value);
  if (!host) return [];
  const jumps = inside(value, path).filter(({ kind }) => kind === "jump");
  return [mentionOf({ ...host, name: host.name ?? name }, path), ...jumps];
}

/** In a map of names, a host has the name that it is under; `manager_ip` is not a name but says what the address is. */
function inside(value: object, path: readonly string[]): readonly Mention[] {
  return Object.entries(value).flatMap(([key, one]) =>
    mentionsAt(one, [...path, key], speaksOfAddress(key) ? undefined : nameFrom(key)),
  );
}
