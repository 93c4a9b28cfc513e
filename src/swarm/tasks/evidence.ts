import type { Fix } from "../../util/finding.ts";
import type { NodeId } from "../../util/names.ts";

/** What a service's spec asks of its tasks. */
export interface ServiceGoal {
  readonly isGlobal: boolean;
  readonly isJob: boolean;
  /** Whether it is a migration that runs as a one-shot service, and not as a job of the engine. */
  readonly isMigration?: boolean;
  /** How many tasks should run, or for a job complete. The nodes decide that for a global service. */
  readonly replicas: number;
  /** Which run of a job is the current one. */
  readonly jobIteration: number;
  readonly constraints: readonly string[];
  /** The state of its last update, such as `updating` or `rollback_paused`; empty if none has begun. */
  readonly update: string;
  /** What the spec tells: a server keeps running, a one-shot ends, and so does the task of `belt run`. Either may be `unstated`. */
  readonly kind: "server" | "one-shot" | "run" | "unstated";
  /** Whether it publishes a port, and so is taken for a server if nothing tells how its task ended. */
  readonly hasPorts?: boolean;
  /** Its `update_config.monitor` in milliseconds, if it has one. */
  readonly monitorMs?: number;
  /** Whether it is global and may have no node. */
  readonly isOptional: boolean;
  /** The host name of the node to which belt has pinned it. */
  readonly pinnedTo?: string;
  /** The command that has stopped its tasks to work on their volumes, and that starts them again. */
  readonly haltedBy?: string;
  /** Set while it waits after a restore of the swarm: the names of the backups that it lacks; none if it only waits for its stack. */
  readonly awaits?: readonly string[];
}

/** A task in any state, with what is needed to find, judge and explain it. Times are the leader's, in milliseconds since the epoch. */
export interface TaskDetails {
  readonly id: string;
  readonly serviceId: string;
  /** Empty while it has no node. */
  readonly nodeId: NodeId;
  /** 0 for a global service. */
  readonly slot: number;
  readonly state: string;
  readonly desiredState: string;
  /** Whether the swarm wants it to stop. */
  readonly isEnding: boolean;
  /** The engine's own words; empty if there is no error. */
  readonly error: string;
  readonly image: string;
  /** Empty until its node has created the container. */
  readonly containerId: string;
  readonly hasTerminal: boolean;
  /** Whether its restart policy may leave its slot empty once it ends. */
  readonly mayBeLast: boolean;
  /** Which run of a job it belongs to. */
  readonly jobIteration: number | undefined;
  /** When it was created. */
  readonly atMs: number;
  readonly updatedMs: number;
  /** When its node reported its state, by that node's clock. */
  readonly reportedMs?: number | undefined;
  /** The ports that its node has bound for it in host mode; absent if there are none. */
  readonly ports?: readonly TaskPort[];
}

/** A published port that leads to a task. */
export interface TaskPort {
  /** `ingress` is the routing mesh, which listens on all nodes; `host` listens only on the task's node. */
  readonly mode: "ingress" | "host";
  /** `tcp`, `udp` or `sctp`. */
  readonly protocol: string;
  readonly published: number;
  /** The port in the container. */
  readonly target: number;
}

const endedStates = new Set(["complete", "failed", "shutdown", "rejected", "orphaned", "remove"]);

/** Whether a task is over, for whatever reason. */
export function hasEnded({ state }: Pick<TaskDetails, "state">): boolean {
  return endedStates.has(state);
}

/**
 * Since when a running task has run. Its `updatedMs` moves whenever its node reconnects. A node's clock that is behind makes this too
 * early, back to the task's creation at most, so it is no proof that a new task has stayed up.
 */
export function runsSince({ atMs, updatedMs, reportedMs = updatedMs }: TaskDetails): number {
  return Math.min(Math.max(atMs, reportedMs), updatedMs);
}

/** What keeps a task from running. */
export interface Obstacle {
  /** A sentence without the task's name. */
  readonly why: string;
  /** Absent if it only takes time. */
  readonly fix?: Fix | undefined;
  /** Whether waiting cannot help. */
  readonly isLasting?: boolean;
}
