import type { Account } from "./account.ts";
import type { ListedHost } from "./host-arguments.ts";
import { type FoundHost, readFields } from "./host-fields.ts";
import { kindIn, roleIn } from "./host-names.ts";

/** One place in a document that has a host, or an address of one. */
export interface Mention {
  /** The names on the way there, such as `instances.manager-1` or `manager_private_ips`. */
  readonly where: string;
  /** Its place in a format that lists each host once, such as `line 3`. */
  readonly row?: string | undefined;
  readonly kind: "machine" | "jump" | "other";
  readonly role: ListedHost["role"];
  readonly host: FoundHost;
  /** Whether there is only an address, which may belong to a host that is elsewhere too. */
  readonly isBare: boolean;
}

/** What the reader of a format returns. */
export interface Found {
  readonly mentions: readonly Mention[];
  /** The jump hosts that the hosts' own SSH settings name. */
  readonly jumps?: readonly FoundHost[];
  /** The files of keys that are named beside the hosts, not in them. */
  readonly keyFiles?: readonly string[];
}

/** A host, and what the names on the way to it and its own words say that it is. The innermost name decides. */
export function mentionOf(host: FoundHost, path: readonly string[], isBare = false): Mention {
  const names = [host.name ?? "", ...path, host.purpose ?? "", host.address === "localhost" ? host.address : ""];
  const telling = names.findLast((name) => kindIn(name) !== "machine" || roleIn(name) !== undefined) ?? "";
  const kind = kindIn(telling);
  return { where: path.join("."), kind, role: kind === "machine" ? roleIn(telling) : undefined, host, isBare };
}

/** The host in an entry that has to be one. If it is none, or some of its fields are not used, the account says so. */
export function hostInRow(fields: object, place: string, account: Account): FoundHost | undefined {
  const { host, name, purpose, fault, unused } = readFields(fields, { isRow: true });
  for (const field of unused) account.unused.add(field);
  if (host && fault === undefined) return host;
  const reason = fault ?? "it has no address";
  const isOther = roleIn(purpose ?? "") === undefined && kindIn(`${name ?? ""} ${purpose ?? ""}`) === "other";
  if (isOther) account.leftOut.add(`${name ?? purpose} (${place}: ${reason})`);
  else account.refuse(name === undefined ? place : `${place} (${name})`, reason);
  return undefined;
}

/** {@link hostInRow} in a format that lists each host once. */
export function mentionsInRow(fields: object, row: string, account: Account): readonly Mention[] {
  const host = hostInRow(fields, row, account);
  return host ? [{ ...mentionOf(host, []), row }] : [];
}

/** The entries of a map in a document; none for any other value. */
export function mapOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? { ...value } : {};
}
