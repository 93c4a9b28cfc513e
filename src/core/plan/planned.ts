import type { Role } from "../../config/types.ts";
import type { ResourceChange, ResourceKind, ResourceRisk } from "../../providers/resources/resource.ts";
import type { BeltError, ErrorCode, ErrorReason } from "../../util/errors.ts";
import type { FindingReport } from "../../util/finding.ts";

/** Something that a plan or a check has found. */
export type Finding = FindingReport;

/** The guard's verdict on a change to managers, with a reason for each of them. `ask` leaves the decision to the user. */
export interface GuardReport {
  /** Whether the whole cluster stops, and not only managers. */
  readonly isOutage?: true;
  readonly verdict: "allowed" | "ask" | "refused";
  readonly reasons: readonly string[];
  /** A safer way, where there is one. */
  readonly offer: string | undefined;
}

/** A change of nodes in the swarm; the machines stay. */
export type NodeChange =
  | { readonly kind: "promote" | "demote" | "activate" | "drain" | "leave" }
  /** Labels to set, and keys to remove. */
  | { readonly kind: "label"; readonly set: Readonly<Record<string, string>>; readonly drop: readonly string[] };

/**
 * What is done to a machine or its node; `configure` is about the swarm or a resource, `firewall` about
 * the rules on a host, `tune` about its kernel's settings, its packages and its authorized keys.
 */
export type ChangeAction =
  | "configure"
  | "create"
  | "start"
  | "bootstrap"
  | "firewall"
  | "tune"
  | "restart-engine"
  | "join"
  | "label"
  | "availability"
  | "promote"
  | "replace"
  | "drain"
  | "demote"
  | "leave"
  | "remove"
  | "destroy";

/** What a change may cost: tasks that move, the majority of the managers, everything on a disk, connections, or a public address. */
export type Risk = "moves-work" | "quorum" | ResourceRisk;

/** The resource that a change is about, and what happens to it. */
export interface ChangedResource
  extends Pick<ResourceKind, "kind" | "stage">,
    Pick<ResourceChange, "follows" | "verb"> {
  /** Its id, if the change deletes it for good. That needs approval, as the removal of a machine does. */
  readonly id?: string;
}

/** One change that `up` makes to match the cluster file. */
export interface Change {
  readonly action: ChangeAction;
  /** What it changes. Every plan sets it; a plan file of an earlier release has none. */
  readonly subject?: "machine" | "node" | "swarm" | "resource";
  /** Set if the subject is a resource. */
  readonly resource?: ChangedResource;
  /** Its name; for `configure` the provider's, `balancer`, `dns` or `swarm`. */
  readonly machine: string;
  readonly group: string;
  /** Its current or planned role in the swarm. */
  readonly role: Role | undefined;
  /** Why it is needed, for people. The wording may change. */
  readonly reason: string;
  /** What saved plans are compared by, such as `["taskHistory", "5", "10"]`. Absent if a provider has described the change. */
  readonly values?: readonly string[];
  readonly risk: Risk;
  /** Whether `create` takes in a host that exists already; absent for everything else. */
  readonly adopts?: true;
  /** Whether `destroy` releases a host that keeps running; absent for everything else. */
  readonly releases?: true;
  /** Set if only an inspection of the host finds it, as after an edit by hand. A saved plan need not have it, unless it has `values`. */
  readonly inspected?: true;
}

/**
 * Selects changes of a plan. A {@link Change} selects itself. A `start` is made alone; a machine's other changes in place are made
 * together, and a replacement or removal includes them.
 */
export interface ChangeSelector {
  /** As in {@link Change}. */
  readonly machine: string;
  /** Absent for all changes of the machine. */
  readonly action?: ChangeAction | undefined;
  /** As in {@link Change}. Selects all changes of the machine in place. */
  readonly inspected?: true | undefined;
}

/** A refusal that `up` would make before it changes anything: the error that it would throw. */
export interface Blocker {
  readonly code: ErrorCode;
  readonly reason?: ErrorReason;
  readonly message: string;
  readonly hint?: string;
}

/** The public form of a refusal that has not happened yet. */
export function blockerOf({ code, reason, message, hint }: BeltError): Blocker {
  return { code, ...(reason && { reason }), message, ...(hint !== undefined && { hint }) };
}

/** A change that removes something, for good or temporarily, and the ID of its machine; for `demote`, of its node; for `configure`, of a resource. */
export interface Disturbance {
  readonly action: ChangeAction;
  readonly name: string;
  readonly id: string;
}

/** The changes of a plan that need confirmation, and the guard's verdict on the managers that it removes. */
export interface Disturbances {
  readonly actions: readonly Disturbance[];
  readonly guard: GuardReport;
}

/** The changes that make the cluster match its file, and the mismatches found. */
export interface Plan {
  readonly changes: readonly Change[];
  readonly findings: readonly Finding[];
  /** Why `up` would refuse these changes; absent if it would not. */
  readonly blockers?: readonly Blocker[];
  /** The selection that it was made for; absent for the whole cluster. */
  readonly only?: readonly ChangeSelector[];
  /** The total price of all machines of the file for each currency, if their providers publish prices. */
  readonly prices: readonly Price[];
  /** The exact images that new machines would get now; absent if there are none, or their providers do not tell. */
  readonly images?: readonly PlannedImage[];
  /** The sizes that new machines may get if theirs is sold out; absent if there are none. */
  readonly fallbacks?: readonly PlannedFallback[];
  /** What machines without an engine get; absent with `engine.install: never`. */
  readonly engine?: PlannedEngine;
  /** Why the swarm did not answer, if it did not: the plan may then be incomplete. */
  readonly swarmError: string | undefined;
  readonly swarm: SwarmHealth;
  /** What needs confirmation. `agreementTo(plan)` in the options of `up` allows exactly these changes. */
  readonly disturbs: Disturbances;
}

/** The Docker Engine for new machines. */
export interface PlannedEngine {
  /** The cluster's version, else the pinned one; absent if the first machine is yet to choose it. */
  readonly version?: string;
  /** `engine.install` of the cluster file. */
  readonly install: "auto" | "docker" | "distro";
}

/** An image as the file names it, and its provider's own id for the build that it stands for now. */
export interface PlannedImage {
  readonly provider: string;
  readonly image: string;
  readonly id: string;
}

/** New machines of one size, and the sizes that they may get instead. */
export interface PlannedFallback {
  readonly provider: string;
  readonly machines: readonly string[];
  readonly size: string;
  /** In the order in which they are tried, each with the hourly price of one machine if the provider has prices. */
  readonly otherSizes: readonly { readonly size: string; readonly hourly?: number }[];
  /** Those that are not tried, because `limits.maxHourlyPrice` does not cover them. */
  readonly overLimit: readonly string[];
  /** ISO 4217; absent without prices. */
  readonly currency?: string;
}

/** What machines and resources cost together an hour, in one currency. */
export interface Price {
  /** ISO 4217. */
  readonly currency: string;
  readonly hourly: number;
  /** The machines without a known price; they are not in the sum. */
  readonly unknown: readonly string[];
  /** The billed resources, such as `balancer`; those with a known price are in the sum. Absent if there are none. */
  readonly resources?: readonly { readonly name: string; readonly hourly?: number }[];
}

/** The health of a cluster's swarm, as every command reports it. */
export type SwarmHealth =
  /** There is no swarm, and none is expected. */
  | { readonly kind: "none" }
  | {
      readonly kind: "healthy" | "degraded";
      /** Raft members: how many there are, how many of them answer, how many may still fail, and who is silent on a ready node. */
      readonly managers: {
        readonly count: number;
        readonly answering: number;
        readonly mayFail: number;
        readonly silent: readonly string[];
      };
      /** Whether managers are missing that `belt recover` brings back. */
      readonly isShort: boolean;
      /** The managers with new addresses, if only `belt recover` can move the swarm there. */
      readonly moved?: readonly string[];
      readonly nodes: { readonly count: number; readonly ready: number };
      /** The names of managers that do not answer and of nodes that are not ready. */
      readonly missing: readonly string[];
    }
  /** More than half of the managers must answer; these do. */
  | {
      readonly kind: "quorum-lost";
      readonly managers: { readonly count: number; readonly answering: number };
      readonly stopped: readonly string[];
      /** Those that no longer have the addresses at which the managers know each other. */
      readonly moved: readonly string[];
      /** Those that did not answer in time, and may only be slow; absent if there are none. */
      readonly late?: readonly string[];
    }
  | { readonly kind: "locked"; readonly machines: readonly string[] }
  /** The managers of the file exist, but none of them answers. */
  | {
      readonly kind: "silent";
      readonly why: string;
      readonly stopped: readonly string[];
      readonly moved: readonly string[];
      /** Those that did not answer in time, and may only be slow; absent if there are none. */
      readonly late?: readonly string[];
      /** Those whose swarm certificates have expired; absent if there are none. */
      readonly expired?: readonly string[];
      /** Set if all of them refuse this folder's SSH key: the swarm may be healthy. */
      readonly isShutOut?: boolean;
    };
