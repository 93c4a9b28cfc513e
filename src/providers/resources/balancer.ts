import type { Machine } from "../provider.ts";
import type { BalancerSettings, BalancerSpec } from "./balancer-spec.ts";
import type { ResourcePrice, ResourceProblem, ResourceScope } from "./resource.ts";

export type { BalancerPort, BalancerSettings, BalancerSpec } from "./balancer-spec.ts";

/** A balancer that exists. */
export interface Balancer extends BalancerSettings {
  readonly id: string;
  readonly name: string;
  /** Its public IPv4 and IPv6 addresses; empty while it has none, and if it has only a `hostname`. */
  readonly addresses: readonly string[];
  /** Its DNS name, if its addresses change; `aliasZone` is the hosted zone that a Route 53 alias to it needs. */
  readonly hostname?: { readonly name: string; readonly aliasZone?: string };
  /** Its other differences from the scope that `ensure` corrects, as lines of the plan: "change the balancer's type to lb21". */
  readonly pending?: readonly string[];
  /** Those lines of `pending` that may cut traffic. */
  readonly risky?: readonly string[];
  /** Why only a new balancer can match the scope, if that is so: "it is in nyc3, and the cluster in fra1". */
  readonly unfit?: string;
}

/** A machine as a balancer sees it. */
export interface Target {
  /** The {@link Machine.id}; for a target that is no machine of the scope, whatever `drop` needs. */
  readonly id: string;
  /** `draining` gets no new connections and may have open ones; `out` has neither. */
  readonly state: "in" | "draining" | "out";
  /** The last check for each port of the balancer. */
  readonly health: readonly {
    readonly port: number;
    readonly status: "healthy" | "unhealthy" | "unknown";
    /** The balancer's own words. */
    readonly detail?: string;
  }[];
  /** The number of open connections, if the balancer tells. */
  readonly connections?: number;
}

/** A balancer that was found, and the scope that it was found in. */
export interface AtBalancer {
  readonly scope: ResourceScope;
  readonly balancer: Balancer;
}

/** One make of balancer. `balancerKind` turns it into a kind of resource. Every method that changes something is idempotent. */
export interface BalancerDriver {
  /** Whether its balancers have a `hostname` in place of addresses. */
  readonly isNamed?: true;
  /** How long `targets` may take, in milliseconds, if that is more than 10 s. */
  readonly targetsMs?: number;
  /** The nearest settings that it can have, if it cannot have all: one check for all ports, say. */
  fit?(spec: BalancerSpec): BalancerSettings;
  /** Why it cannot serve the file with this many targets, what will not work although it can, and its price. Changes nothing. */
  check(
    scope: ResourceScope,
    wish: { readonly spec: BalancerSpec; readonly targets: number },
    signal: AbortSignal,
  ): Promise<{
    readonly problems: readonly ResourceProblem[];
    readonly warnings?: readonly string[];
    readonly price?: ResourcePrice;
  }>;
  /** The cluster's balancer, even if it is only partly made. `scope.balancer` is absent if the file no longer has one. */
  find(scope: ResourceScope, signal: AbortSignal): Promise<Balancer | undefined>;
  /** Creates the balancer or corrects `found` in place, and keeps its targets. Resolves when it has its address. */
  ensure(
    scope: ResourceScope,
    wish: { readonly spec: BalancerSpec; readonly found: Balancer | undefined },
    signal: AbortSignal,
  ): Promise<Balancer>;
  /** Its targets as they are now. A machine that was drained is listed as `draining`, as `out`, or not at all. */
  targets(at: AtBalancer, signal: AbortSignal): Promise<readonly Target[]>;
  /** Like `targets` without their health, if that takes further calls. */
  states?(at: AtBalancer, signal: AbortSignal): Promise<readonly Pick<Target, "id" | "state">[]>;
  /** Makes these machines targets, also those that were drained. They get connections once they pass the check. */
  add(at: AtBalancer, machines: readonly Machine[], signal: AbortSignal): Promise<void>;
  /** Sends these machines no new connections, and resolves once that is in effect. Open connections go on where it can keep them. */
  drain(at: AtBalancer, machines: readonly Machine[], signal: AbortSignal): Promise<void>;
  /** Forgets targets, by their ids. */
  drop(at: AtBalancer, ids: readonly string[], signal: AbortSignal): Promise<void>;
  /** Removes the balancer and all that was made for it. Resolves with their names for the user. */
  remove(clusterId: string, signal: AbortSignal): Promise<readonly string[]>;
}
