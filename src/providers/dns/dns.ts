import type { Clock } from "../../util/async/clock.ts";
import type { Account } from "../account.ts";

/** The `dns` block of a cluster file. */
export interface DnsSpec {
  /** The name of the DNS plug-in. */
  readonly provider: string;
  /** In lowercase, without a final dot. */
  readonly zone: string;
  /** In seconds. */
  readonly ttl: number;
  /** What each name points at. Names are relative to the zone, in lowercase: `@`, `www`, `*.apps`. */
  readonly records: readonly { readonly name: string; readonly target: DnsTarget }[];
  /** The block `dns.options`, parsed by the plug-in's schema. */
  readonly options: unknown;
}

/** What a record points at. */
export type DnsTarget = { readonly kind: "balancer" } | { readonly kind: "group" | "machine"; readonly name: string };

/** All records of one name and type. */
export interface RecordSet {
  /** Relative to the zone, in lowercase and without escapes: `@`, `www`, `*.apps`. */
  readonly name: string;
  /** In capitals: `A`, `AAAA`, `CNAME`, `TXT`, or any other. */
  readonly type: string;
  /** In seconds; 0 for an alias. */
  readonly ttl: number;
  /** Addresses; names in lowercase without a final dot; texts without quotes. For an alias, the name that it points at. */
  readonly values: readonly string[];
  /** Set for an alias: the hosted zone of the name in `values`. */
  readonly aliasZone?: string;
  /** Set if it has settings that beltkit never makes, such as a routing policy; beltkit then refuses to change it. */
  readonly isSpecial?: true;
  /** Whatever the service needs to change this very set, such as its etag or the ids of its records. */
  readonly handle?: unknown;
}

/** A record set to create (only `after`), to change (both, of one name and type) or to delete (only `before`). */
export interface RecordChange {
  /** As `list` returned it. */
  readonly before?: RecordSet;
  readonly after?: RecordSet;
}

/** A zone that exists at a DNS service. */
export interface Zone {
  /** All its record sets, from all pages. A list that cannot be read whole is an error. */
  list(signal: AbortSignal): Promise<readonly RecordSet[]>;
  /**
   * Makes the changes in their order, in one transaction where the service has them, and none after one that fails. A set that is
   * changed is never empty in between. Where the service can tell, a change fails if its set is no longer as `before` says. A lost
   * reply makes no twin.
   */
  change(changes: readonly RecordChange[], signal: AbortSignal): Promise<void>;
  /** Whether the same servers have a zone of this full name. It then answers for its names, even without a delegation. */
  hasChild?(name: string, signal: AbortSignal): Promise<boolean>;
}

/** What a DNS plug-in gets from beltkit. */
export interface DnsContext {
  readonly clock: Clock;
  readonly random: () => number;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Shows the user one line; absent if nothing displays it. */
  readonly note?: (message: string) => void;
}

/** A DNS service. It only reads and writes records: beltkit decides which are the cluster's, and never creates or deletes a zone. */
export interface DnsPlugin {
  readonly name: string;
  readonly title: string;
  /** The schema of `dns.options` (a zod schema). */
  readonly options: import("zod").ZodType;
  /** Set if it has aliases, which can point the apex of a zone at a balancer that has a name in place of an address. */
  readonly aliases?: true;
  /** Set if it takes a CNAME at the apex of a zone, and answers with the addresses behind it. */
  readonly flattensApex?: true;
  /** The lowest TTL that it accepts, in seconds. */
  readonly leastTtl?: number;
  /** How many addresses a set takes, if there is a limit. The name of a larger group then points at that many of its machines. */
  readonly mostAddresses?: number;
  /** The minimum permissions of the credentials, in the format of the service's own console. */
  readonly policy?: string;
  readonly account?: Account;
  /** The public zone of exactly this name; `undefined` only if the service says that there is none. */
  zone(
    context: DnsContext,
    wish: { readonly zone: string; readonly options: unknown },
    signal: AbortSignal,
  ): Promise<Zone | undefined>;
}
