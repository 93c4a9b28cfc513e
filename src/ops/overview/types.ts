// Each field is copied by name, so that no environment, secret or service label gets into an overview.

/** What runs where. */
export interface SwarmMap {
  /** `machines` if no manager answered: tasks and services are then those that each machine reported for itself. */
  readonly source: "swarm" | "machines";
  readonly machines: readonly MapMachine[];
  readonly services: readonly MapService[];
  readonly tasks: readonly MapTask[];
}

/** A machine of the cluster, or a node of its swarm that is none. */
export interface MapMachine {
  readonly name: string;
  /** Its group in the cluster file; absent for a node that is not a machine of the cluster. */
  readonly group?: string | undefined;
  /** As its provider lists it: `running`, `stopped`, `creating`, `removing` or `failed`; else `missing`, or `foreign` for such a node. */
  readonly state: string;
  /** In the swarm; without a node, in the cluster file. */
  readonly role?: "manager" | "worker" | undefined;
  readonly address?: string | undefined;
  readonly size?: string | undefined;
  readonly zone?: string | undefined;
  readonly node?: MapNode | undefined;
  /** What came of asking the machine itself, which is only done if no manager answers. */
  readonly own?: { readonly hasAnswered: boolean; readonly text: string } | undefined;
}

/** A node as the managers see it. */
export interface MapNode {
  readonly id: string;
  readonly status: string;
  readonly availability: string;
  readonly isLeader: boolean;
  /** Whether it is a manager that the leader cannot reach. */
  readonly isUnreachable: boolean;
  readonly engineVersion: string;
  /** Without belt's own. */
  readonly labels: Readonly<Record<string, string>>;
  /** What it has, and what its tasks have reserved of that. */
  readonly cpus: { readonly all: number; readonly reserved: number };
  readonly memoryBytes: { readonly all: number; readonly reserved: number };
}

/** A service. Only `name` and `ready` are known without a manager. */
export interface MapService {
  readonly name: string;
  readonly ready: number;
  readonly desired?: number;
  readonly mode?: "replicated" | "global" | "job";
  /** `short` if it lacks tasks while no update runs, `paused` if its update has stopped. */
  readonly state?: "good" | "updating" | "short" | "paused";
  /** Why it lacks tasks. */
  readonly reason?: string | undefined;
  /** Such as `80/tcp`; `host` ports are open only on the nodes of its tasks. */
  readonly ports?: readonly { readonly port: string; readonly mode: "mesh" | "host" }[];
  readonly mounts?: readonly {
    readonly type: string;
    readonly source: string;
    readonly target: string;
    readonly isReadOnly: boolean;
  }[];
  readonly constraints?: readonly string[];
}

/** A current task, or one whose end explains a gap. */
export interface MapTask {
  readonly id: string;
  /** The tasks that replace it have the same name. */
  readonly name: string;
  readonly service: string;
  /** Absent while it has no node, and if its node has left the swarm. */
  readonly machine?: string | undefined;
  /** Docker's word; `stopping` if it runs and is to end, `lost` if its node is down. */
  readonly state: string;
  /** Why it waits, has failed or is down. */
  readonly reason?: string | undefined;
  readonly image?: string;
  readonly updatedMs?: number;
}

/** Who is at work on a cluster. */
export interface Activity {
  /** Whether a manager answered. If not, only the commands that were run from this folder are known. */
  readonly isComplete: boolean;
  readonly lock?: { readonly command: string; readonly by: string; readonly since: string } | undefined;
  readonly interrupted?:
    | { readonly command: string; readonly by: string; readonly next?: string | undefined }
    | undefined;
  readonly rollout?: RolloutProgress | undefined;
  readonly unfinished?: readonly UnfinishedWork[];
  /** Absent if the cluster file has no `watch`, or no manager answered. */
  readonly watch?: WatchActivity | undefined;
}

/** The last rollout. `done` and `left` are empty if another operator's release does not tell them. */
export interface RolloutProgress {
  readonly command: string;
  readonly state: string;
  readonly by: string;
  readonly startedAt: string;
  readonly done: readonly string[];
  readonly underWay: readonly string[];
  readonly failed: readonly string[];
  readonly left: readonly string[];
  /** The command that resumes it. */
  readonly next?: string | undefined;
}

/** What the watchers do. */
export interface WatchActivity {
  /** Those that were heard from in the last three minutes. */
  readonly watchers: readonly string[];
  readonly pausedBy?: string | undefined;
  /** The last action on each machine that is not well again. */
  readonly decisions: readonly WatchDecision[];
  /** The conditions that were alerted and have not ended. */
  readonly alerts: readonly string[];
}

/** An action of a watcher. */
export interface WatchDecision {
  readonly id: string;
  readonly machine: string;
  readonly action: string;
  readonly reason: string;
  readonly failure?: string | undefined;
}

/** The newest backups of a swarm. */
export interface BackupList {
  /** The folder or bucket; `.` for the working folder. */
  readonly place: string;
  readonly count: number;
  readonly newest: readonly { readonly name: string; readonly atMs: number; readonly bytes: number }[];
  /** When a backup of all volumes last passed; absent if none has, or no manager answered. */
  readonly volumesAt?: string | undefined;
}

/** Work that a command has begun and not finished. */
export interface UnfinishedWork {
  /** `unknown` if the swarm's stores could not be read; the subject then says why. */
  readonly kind: "command" | "rollout" | "rotation" | "leftovers" | "volume" | "deploy" | "unknown";
  /** For people: the command, or what it was doing. */
  readonly subject: string;
  /** The command that finishes it, if its arguments are known. */
  readonly next?: string | undefined;
}
