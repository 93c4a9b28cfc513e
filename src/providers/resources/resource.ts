import type { Machine } from "../machine.ts";
import type { PlannedMachine, ProviderSpec } from "../provider-spec.ts";

/**
 * When a kind of resource is made. `before` the machines, and removed after them: a network. `with` each machine, and removed after
 * it: a reserved address. `after` the machines, and removed before them: a balancer.
 */
export type ResourceStage = "before" | "with" | "after";

/** What a change to a resource may cost: connections of clients, a public address that cannot be had again, or stored data. */
export type ResourceRisk = "none" | "cuts-traffic" | "address-loss" | "data-loss";

/** One difference between the cluster file and a resource. */
export interface ResourceChange {
  readonly verb: "create" | "update" | "replace" | "remove";
  /** The change for the user: "open 80/tcp to any on workers". Saved plans take their values from this text, so a plug-in must keep its wording. */
  readonly what: string;
  readonly risk: ResourceRisk;
  /** Set if it only follows from a change of machines, as a balancer's targets do. A saved plan need not name it. */
  readonly follows?: true;
  /**
   * Set for a deletion that cannot be undone, with the id of the resource. {@link ResourceKind.ensure} never makes it: beltkit calls
   * `apply` once the user has approved it for this id, and `ensure` afterwards.
   */
  readonly deletes?: { readonly id: string; apply(signal: AbortSignal): Promise<void> };
}

/** A reason why a resource cannot be made as the cluster file has it. */
export interface ResourceProblem {
  /** The keys that lead to its place in the cluster file: `["dns", "records", "www"]`. */
  readonly key: readonly string[];
  readonly message: string;
  readonly hint: string;
}

/** What one kind of resource needs in order to match the cluster file. */
export interface ResourceReport {
  readonly changes: readonly ResourceChange[];
  /** If there are any, `up` refuses before its first change. */
  readonly problems?: readonly ResourceProblem[];
  /** What will not work as users may expect. `plan` and `up` say it, and go on. */
  readonly warnings?: readonly string[];
}

/** What billed resources cost an hour; empty if the provider does not tell. */
export interface ResourcePrice {
  /** ISO 4217. */
  readonly currency?: string;
  readonly hourly?: number;
}

/** What the cluster file wants of a provider, and the cluster's machines. */
export interface ResourceScope extends ProviderSpec {
  /** All machines that the cluster file has at this provider. */
  readonly planned: readonly PlannedMachine[];
  /** The cluster's machines at all providers, without those that are being removed. Empty in the stage `before`. */
  readonly machines: readonly Machine[];
  /** Whether a machine should get traffic, by its id. A machine that is absent here stays as it is: its state is not known. */
  readonly service: ReadonlyMap<string, "in" | "out">;
  /** Set by commands that do not apply the cluster file: `ensure` then makes only the changes that have `follows`. */
  readonly onlyFollows?: true;
}

/** All resources of one kind that a cluster has at a provider, such as its firewalls. */
export interface ResourceKind {
  /** `network`, `key`, `firewall`, `address`, `balancer`, or another noun; unique among the provider's kinds. */
  readonly kind: string;
  readonly stage: ResourceStage;
  /** The kinds that must be made before this one, and removed after it. Kinds that do not need each other are worked on at once. */
  readonly needs?: readonly string[];
  /**
   * The key of the cluster file that asks for it, for an optional kind of the stage `after`. beltkit then calls this kind only for clusters that have the key
   * or had it, so the others need neither the calls nor their permissions.
   */
  readonly key?: string;
  /** Compares what exists with the scope. Changes nothing; a list that cannot be read is an error, never an empty one. */
  inspect(scope: ResourceScope, signal: AbortSignal): Promise<ResourceReport>;
  /**
   * Makes every change except those that have `deletes`. Idempotent, and makes no twin after a lost reply or a killed command.
   * In the stages `with` and `after`, which also run without a plan, it resolves with what it did, for the user.
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: only `void` accepts a method that is declared to return nothing
  ensure(scope: ResourceScope, signal: AbortSignal): Promise<readonly string[] | void>;
  /** For a kind with a `key`: the price of what the scope asks for; `undefined` if it is free. */
  price?(scope: ResourceScope, signal: AbortSignal): Promise<ResourcePrice | undefined>;
  /** For the stage `with`: gives a new, running machine what belongs to its name, before the first connection. Idempotent. */
  attach?(machine: Machine, planned: PlannedMachine, signal: AbortSignal): Promise<Machine>;
  /** Removes all that beltkit made of this kind for a cluster. Resolves with their names for the user: "the VPC shop-1f3a". */
  remove(clusterId: string, signal: AbortSignal): Promise<readonly string[]>;
}

/** The report for resources that are only missing, which costs nothing. */
export function toCreate(lines: readonly string[]): ResourceReport {
  return { changes: lines.map((what) => ({ verb: "create", what, risk: "none" })) };
}

/** The report for the rules of firewalls, from the lines of `describeChanges`: a port that is closed cuts off its clients. */
export function toOpenAndClose(lines: readonly string[]): ResourceReport {
  return {
    changes: lines.map((what) => ({ verb: "update", what, risk: what.startsWith("close ") ? "cuts-traffic" : "none" })),
  };
}
