import type { DataLossConsent } from "../../core/run/overrides.ts";
import type { StackRevision } from "../../swarm/stacks/types.ts";
import type { FindingReport } from "../../util/finding.ts";

/** A stack, and the Compose files that describe it. */
export interface StackFiles {
  readonly name: string;
  /** Later files override earlier ones; `-` stands for `stdin`. */
  readonly files: readonly string[];
  readonly stdin?: string | undefined;
  /** Files with values for the variables. Later ones win, and the environment wins over all. */
  readonly envFiles?: readonly string[] | undefined;
  /** Only these services, with the migrations, networks, secrets and configs that they need; the others stay as they run. Excludes `prune`. */
  readonly services?: readonly string[] | undefined;
  /** Whether services that the files no longer have are removed. */
  readonly prune?: boolean | undefined;
  /** Whether to go on with networks and volumes as they exist, although the files have new settings for them. */
  readonly keepExisting?: boolean | undefined;
  /** Whether the images that this host's engine has are sent to the nodes. */
  readonly push?: boolean | undefined;
  /** When a registry is asked for the digest of a tag; `always` by default. */
  readonly resolveImage?: "always" | "changed" | "never" | undefined;
  /** Whether the logins of this host's docker client are used for registries that the cluster file lacks. */
  readonly withRegistryAuth?: boolean | undefined;
}

/** How to deploy or roll back. */
export interface StackOptions extends DataLossConsent {
  /** How long to wait for all services, in milliseconds; 10 minutes by default. The swarm goes on after that. */
  readonly timeoutMs?: number | undefined;
  /**
   * How long tasks may fail or lack a node once no other service is starting, in milliseconds; 30 seconds by default. Unless it is set,
   * a service that no node can take is refused before any change.
   */
  readonly graceMs?: number | undefined;
  /** Called before the first change, for each warning about the files, each difference that stays and each risk to data. */
  readonly onWarning?: ((warning: string) => void) | undefined;
  /** Called for each failed service, before `stack.failed` is thrown. Errors and events hold no log lines. */
  readonly onFailure?: ((failure: ServiceFailure) => void) | undefined;
}

/** Why a service does not run. */
export interface ServiceFailure {
  readonly service: string;
  /** Such as `shop_web.2`; the service's name if it has no task. */
  readonly task: string;
  /** The host name of the task's node; `undefined` if it has none. */
  readonly node: string | undefined;
  /** The name of that node's machine. */
  readonly machine?: string;
  readonly cause: string;
  /** The end of the task's log, with known secrets hidden. */
  readonly lastLines: readonly string[];
}

/** One setting of a service that changes. A value is absent where the setting is unset; those of variables are hidden. */
export interface FieldChange {
  readonly field: string;
  readonly from?: string;
  readonly to?: string;
}

/** What a deploy does to one service. `keep` is for one that has left the files, without `prune`. */
export interface ServiceChange {
  readonly service: string;
  readonly action: "create" | "update" | "remove" | "keep";
  /** Whether its tasks are replaced, or a job runs again. */
  readonly restarts: boolean;
  readonly fields: readonly FieldChange[];
  /** Set for a migration, which must complete before the other services change. */
  readonly runsFirst?: true;
}

/** What a deploy would do. Services that match their files are absent. */
export interface StackDiff {
  readonly stack: string;
  /** Whether the stack exists, and beltkit has not deployed it yet. */
  readonly isTakeover: boolean;
  /** Whether its last deploy or rollback has failed, was interrupted or still runs. */
  readonly isUnfinished: boolean;
  /** What a deploy cannot make true, puts data at risk or will not work in this cluster, each with its fix. */
  readonly warnings: readonly string[];
  /** Those of the warnings for which a deploy is refused; absent if there are none. */
  readonly refusals?: readonly string[];
  /** The findings behind the warnings, with their codes; absent if there are none. */
  readonly findings?: readonly FindingReport[];
  readonly services: readonly ServiceChange[];
  /** The stack's old revisions, secrets and configs that a deploy deletes if it succeeds; absent if there are none. */
  readonly deletes?: readonly { readonly kind: "revision" | "network" | "secret" | "config"; readonly name: string }[];
  /** The networks, secrets and configs to create. */
  readonly creates: readonly { readonly kind: "network" | "secret" | "config"; readonly name: string }[];
}

/** What a restart or a change of replicas would do. Services that it leaves as they are are absent. */
export type ServicesPlan = Pick<StackDiff, "services" | "warnings">;

/** A stack in the swarm. */
export interface StackSummary {
  readonly name: string;
  /** `ready` counts the tasks that run, and those of jobs and one-shots that have completed. */
  readonly services: readonly { readonly name: string; readonly ready: number; readonly desired: number }[];
  /** The newest first; none if beltkit has not deployed it. */
  readonly revisions: readonly StackRevision[];
}
