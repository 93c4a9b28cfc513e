import type { LocalSwarm, RawObject, Resources, SwarmNode } from "../../../src/swarm/engine.ts";

/** Engines and their swarms at one moment. It is plain data that survives JSON, and nothing changes it in place. */
export interface Simulation {
  /** In milliseconds since the epoch, as all times here. */
  readonly nowMs: number;
  /** By belt's name. */
  readonly machines: Readonly<Record<string, Host>>;
  /** By id. */
  readonly swarms: Readonly<Record<string, Swarm>>;
}

/** A machine, as far as its engine matters. */
export interface Host {
  /** Absent if it equals the machine's name. */
  readonly hostname?: string;
  /** The engine runs while `kind` is `running`. */
  readonly machine: { readonly state: { readonly kind: string } };
  /** Whether its engine is stopped, until somebody starts it. */
  readonly isEngineOff?: boolean;
  /** What its node reports; without it, any reservation fits. */
  readonly resources?: Resources;
  readonly local: LocalSwarm | undefined;
  /** The swarm that its engine is in. */
  readonly swarmId: string | undefined;
}

export interface SimulatedNode extends SwarmNode {
  /** The machine that it runs or ran on, which the API does not tell. The stored worlds of releases lack it. */
  readonly on?: string;
}

/** The name of a node's machine. */
export function machineUnder({ on, hostname }: SimulatedNode): string {
  return on ?? hostname;
}

/** What the managers of a swarm share. Fields that the stored fixtures of releases lack must stay optional. */
export interface Swarm {
  readonly labels: Readonly<Record<string, string>>;
  /** The cluster object's spec, without the labels. */
  readonly spec?: RawObject;
  /** What only `init` can set, in the API's names. */
  readonly network?: RawObject;
  readonly version: number;
  readonly updatedMs?: number;
  readonly tokens?: Readonly<Record<SwarmNode["role"], string>>;
  readonly unlockKey?: string;
  /** The number of the root that signs, which follows `ForceRotate` of the spec once no node is down. */
  readonly root?: number;
  readonly nodes: readonly SimulatedNode[];
  /** Since when no engine runs as a node, by the node's id. */
  readonly gone?: Readonly<Record<string, number>>;
  /** The ids of nodes that registered just as their heartbeat expired. They stay down until they register again. */
  readonly missed?: readonly string[];
  /** When an engine last registered after a restart, by the node's id. */
  readonly registeredAt?: Readonly<Record<string, number>>;
  /** The roles that were requested, and when, by the node's id. */
  readonly roles?: Readonly<Record<string, { readonly role: SwarmNode["role"]; readonly at: number }>>;
  /** When there can be a leader again. */
  readonly leaderlessFrom?: number | undefined;
  /** When the leader became one, unless it founded the swarm. */
  readonly ledFrom?: number;
  /** By node id, how often a manager has lost the lead since its engine started. Each term leaves an orchestrator of jobs behind. */
  readonly formerTerms?: Readonly<Record<string, number>>;
  /** By id. */
  readonly services?: Readonly<Record<string, Service>>;
  /** Oldest first, with a history of those that ended. */
  readonly tasks?: readonly Task[];
  /** How many tasks it ever had, which numbers the next one. */
  readonly taskCount?: number;
  /** By id, in the words of the API. */
  readonly configs?: Readonly<Record<string, { readonly version: number; readonly spec: RawObject }>>;
  readonly secrets?: Swarm["configs"];
  readonly networks?: Swarm["configs"];
  readonly behaviors?: readonly Behavior[];
}

export interface Service {
  readonly version: number;
  readonly spec: RawObject;
  readonly previous?: RawObject | undefined;
  /** Whether its spec only follows from a test's list of replicas. */
  readonly isImplied?: boolean;
  /** The engine's `UpdateStatus.State`. */
  readonly status?: "updating" | "paused" | "completed" | `rollback_${"started" | "paused" | "completed"}` | undefined;
  /** How often a job has been written since it was created: each write runs it again. */
  readonly iteration?: number;
  /** `due` until the updater has seen a new spec. */
  readonly update?: Update | "due" | undefined;
}

/** A rolling update that is running. */
export interface Update {
  /** The slots that it has not begun yet, and how many there were. */
  readonly queue: readonly string[];
  readonly total: number;
  /** One for each slot of a batch: it waits for its new task, then for the delay. */
  readonly workers: readonly { readonly taskId?: string; readonly restsUntilMs?: number }[];
  /** Its new tasks that have not failed, with the time at which each began to run. */
  readonly watched: Readonly<Record<string, number | null>>;
  readonly failures: number;
  /** When it counts as completed, once all slots are done. */
  readonly endsMs?: number;
}

export interface Task {
  readonly id: string;
  readonly serviceId: string;
  /** 0 for a task that belongs to its node, as those of global services do. */
  readonly slot: number;
  /** Empty until it is scheduled. */
  readonly nodeId: string;
  /** The service's `TaskTemplate` when the task was created. */
  readonly template: RawObject;
  readonly desired: "ready" | "running" | "complete" | "shutdown";
  readonly state: "pending" | "ready" | "starting" | "running" | Ended;
  readonly error: string;
  readonly createdMs?: number;
  /** When it got this state, or was told to stop. */
  readonly sinceMs: number;
  /** What it waits for while it is only to be `ready`: the restart delay, and the end of the tasks that it replaces. */
  readonly hold?: { readonly untilMs: number; readonly taskIds: readonly string[] } | undefined;
  /** The version of its node that it was last checked against. */
  readonly nodeVersion?: number;
  /** Whether its container died with its machine, which nobody can report until that is back. */
  readonly isLost?: boolean;
  /** Whether its restart policy has given it up. It keeps its slot until an update replaces it. */
  readonly isGivenUp?: boolean;
  /** The run of its job that it belongs to. */
  readonly iteration?: number;
  /** How many restarts led to it. */
  readonly attempts?: number;
  /** What its engine knows of its ended container: how long it ran, whether it was told to stop, and whether it is gone. */
  readonly ranMs?: number;
  readonly wasStopped?: boolean;
  readonly isRemoved?: boolean;
}

type Ended = "complete" | "shutdown" | "failed" | "rejected" | "orphaned";

/** What the containers of some tasks do. A selector that is absent matches all; later entries override earlier ones. */
export interface Behavior {
  readonly serviceId?: string;
  readonly slot?: number;
  readonly nodeId?: string;
  readonly image?: string;
  /** The ids of the tasks that it leaves out. */
  readonly spares?: readonly string[];
  /** Why their node rejects them as soon as it gets them, even while they wait for their turn. */
  readonly refusal?: string;
  /** Why they fail to start. */
  readonly error?: string;
  readonly startMs?: number;
  readonly stopMs?: number;
  /** How long the task of a job runs. */
  readonly runMs?: number;
  /** The error with which they end after `runMs`. */
  readonly crash?: string;
  /** Whether they exit with 0 after `runMs` although they are no job's. */
  readonly ends?: boolean;
  /** Whether they are reported to have exited with 0 after their machine was off. */
  readonly exitsCleanly?: boolean;
}

/** An engine that is in no swarm. */
export const outside: LocalSwarm = {
  state: "inactive",
  nodeId: "",
  nodeAddress: "",
  isManager: false,
  error: "",
  swarmId: undefined,
  managers: [],
};

export function hasEnded({ state }: Task): boolean {
  return state !== "running" && state !== "pending" && state !== "ready" && state !== "starting";
}

/** What the tasks that replace each other have in common. */
export function slotOf({ slot, nodeId }: Task): string {
  return slot === 0 ? nodeId : String(slot);
}

export function tokensOf({ tokens }: Swarm): NonNullable<Swarm["tokens"]> {
  return tokens ?? { worker: "SWMTKN-1-worker", manager: "SWMTKN-1-manager" };
}

export function unlockKeyOf({ unlockKey }: Swarm): string {
  return unlockKey ?? "SWMKEY-1-key";
}

export function withSwarm<S extends Simulation>(state: S, id: string, change: Partial<Swarm>): S {
  return { ...state, swarms: { ...state.swarms, [id]: { ...state.swarms[id], ...change } } };
}

export function withHost<S extends Simulation>(state: S, name: string, change: Partial<Host>): S {
  return { ...state, machines: { ...state.machines, [name]: { ...state.machines[name], ...change } } };
}

/** The time of one step, and the first later moment that something in it waits for. */
export class Timer {
  readonly nowMs: number;
  dueMs = Number.POSITIVE_INFINITY;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  /** Whether a moment has come; if not, there will be a step at it. */
  reached(atMs: number): boolean {
    if (atMs > this.nowMs) this.dueMs = Math.min(this.dueMs, atMs);
    return atMs <= this.nowMs;
  }
}
