import type { DnsSpec } from "../providers/dns/dns.ts";
import type { FirewallSpec } from "../providers/firewall-spec.ts";
import type { HostEntry } from "../providers/hosts.ts";
import type { DiskSpec } from "../providers/provider-spec.ts";
import type { BalancerSpec } from "../providers/resources/balancer.ts";
import type { MachineName } from "../util/names.ts";
import type { Secret } from "../util/secret.ts";
import type { HostSpec } from "./schema/host-settings.ts";

/** The role of a group's machines in the swarm. */
export type Role = "manager" | "worker";

/**
 * The role of a group: a swarm role; `none` for machines with an engine that are outside the swarm until they are joined by name;
 * `bare` for machines without an engine.
 */
export type GroupRole = Role | "none" | "bare";

/** Whether the scheduler may place tasks on a node. */
export type Availability = "active" | "pause" | "drain";

/** One machine as the cluster file wants it, after ranges, defaults and overrides. */
export interface MachineSpec {
  readonly name: MachineName;
  readonly group: string;
  readonly role: GroupRole;
  readonly provider: string;
  /** As written; the provider's default when absent. */
  readonly size: string | undefined;
  /** As the provider's `image` option names it; that option's own value when absent. */
  readonly image: string | undefined;
  readonly availability: Availability;
  readonly labels: Readonly<Record<string, string>>;
  /** The zones that it may be in, the preferred one first; absent to let the provider choose. */
  readonly zones?: readonly string[] | undefined;
  /** Its data disks; absent if it has none. */
  readonly disks?: readonly DiskSpec[] | undefined;
  /** Its existing host, if it is one. */
  readonly host?: Omit<HostEntry, "name" | "group"> | undefined;
}

/** A machine of the file that belongs in the swarm. */
export type NodeSpec = MachineSpec & { readonly role: Role };

/** Whether a machine belongs in the swarm. */
export function isNodeSpec(machine: MachineSpec): machine is NodeSpec {
  return machine.role === "manager" || machine.role === "worker";
}

/** Where the engine comes from: see `engine.install` in the schema. */
export type EngineInstall = "auto" | "docker" | "distro" | "never";

/** The HTTP proxy of the engines. Its URLs may hold a password. */
export interface ProxySpec {
  readonly http: Secret;
  readonly https: Secret;
  /** Hosts, domains, addresses and networks that are reached without it. */
  readonly no: readonly string[];
}

/** A login to a registry. */
export interface RegistryLogin {
  /** `registry.example.com:5000`, or `docker.io`. */
  readonly server: string;
  readonly username: string;
  readonly password: Secret;
}

/** Who can reach the engine's TLS endpoint on port 2376. */
export type EngineApi = "members" | "operators" | "loopback" | "off";

export interface EngineSpec {
  /**
   * Exactly this version (or this prefix of one, such as `29.1`), from Docker's own repository; absent: any engine from 20.10 on.
   */
  readonly version: string | undefined;
  readonly install: EngineInstall;
  readonly api: EngineApi;
  /** Keys of daemon.json that the user adds. */
  readonly daemon: Readonly<Record<string, unknown>>;
  readonly mirrors: readonly string[];
  /** Absent if the file has none, and in the journal's copy. */
  readonly proxy?: ProxySpec | undefined;
  /** The logins of root's docker client; absent if the file has none, and in the journal's copy. */
  readonly registries?: readonly RegistryLogin[];
  /** The largest packet in bytes that the machines' networks carry, if that is less than 1500. */
  readonly mtu?: number | undefined;
}

/** What is absent stays as it is in an existing swarm, and is up to the engine in a new one. */
export interface SwarmSpec {
  /** `private`, `public`, or the name of a network interface. */
  readonly advertise: string;
  /** Like `advertise`, which is used if this is absent. */
  readonly dataPathAddr?: string | undefined;
  readonly dataPathPort?: number | undefined;
  readonly addressPools: readonly { readonly base: string; readonly size: number }[];
  readonly autolock?: boolean | undefined;
  /** In hours. */
  readonly certExpiryHours?: number | undefined;
  readonly taskHistory?: number | undefined;
  readonly snapshotInterval?: number | undefined;
}

/** How the machines of a group are upgraded. */
export interface RolloutSpec {
  /** How long all services must run again before the next machines. */
  readonly holdMs: number;
  /** How many workers are upgraded at a time at most, and how many alone before that. */
  readonly batch: number;
  readonly canary: number;
  /** How many workers may be unavailable at a time; any number if absent. */
  readonly maxUnavailable?: number;
  /** How many machines are added while others are replaced: 0 or 1. */
  readonly surge: number;
  readonly pauseOnFailure: boolean;
  /** When they may be upgraded, as `opensAt` takes it; at any time if absent. */
  readonly window?: string;
}

/** Where backups are kept, and how often one is made. */
export interface BackupSpec {
  /** As written. */
  readonly to: string;
  readonly everyMs?: number | undefined;
  readonly keep?: string | undefined;
  readonly recipients: readonly string[];
  readonly volumes?: VolumeBackupSpec | undefined;
}

/** Where the data in volumes is backed up, and how often. */
export interface VolumeBackupSpec extends Pick<BackupSpec, "to" | "everyMs" | "keep"> {
  readonly endpoint?: string | undefined;
  readonly hostKey?: string | undefined;
  readonly verifyEveryMs?: number | undefined;
}

/** How the watcher heals a cluster. */
export interface WatchSpec {
  readonly restartAfterMs: number;
  readonly replaceAfterMs: number;
  readonly growAfterMs: number;
  readonly shrinkAfterMs: number;
  /** What it may do, by the name of the group. */
  readonly heal: Readonly<Record<string, "off" | "restart" | "replace">>;
  /** The names of the machines with an installed watcher. The firewall counts their addresses among the operators. */
  readonly machines?: readonly string[] | undefined;
  /** Whether managers with an installed watcher may run tasks. */
  readonly onActiveManagers?: boolean | undefined;
  /** Absent in the journal's copy. */
  readonly notify?: {
    readonly webhook: Secret | undefined;
    readonly command: string | undefined;
    readonly heartbeat?: Secret | undefined;
  };
  /** A node is pruned if less than this is free on a disk: a share of it, or bytes; the other is 0. Absent in the journal's copy. */
  readonly prune?: { readonly share: number; readonly bytes: number } | undefined;
}

/** The user's commands around a machine's time out of service. They run on the host where belt runs. */
export interface HooksSpec {
  readonly beforeDrain?: string | undefined;
  readonly afterReturn?: string | undefined;
  /** How long each may run. */
  readonly timeoutMs: number;
}

/** A valid cluster file with all values filled in: pure data, without secrets. */
export interface ClusterSpec {
  readonly name: string;
  readonly provider: string;
  /** The third-party providers that the file names by path, as written; paths are relative to the file's folder. */
  readonly providerPaths?: Readonly<Record<string, string>> | undefined;
  /** The block of each provider in use, parsed with the plugin's schema. */
  readonly providerOptions: Readonly<Record<string, unknown>>;
  /** The image in the options of each provider whose block names none: this version's default, which later ones may change. */
  readonly defaultImages?: Readonly<Record<string, string>> | undefined;
  /** The keys that each provider's block leaves to their defaults. An existing cluster keeps the values that it first used. */
  readonly defaultKeys?: Readonly<Record<string, readonly string[]>> | undefined;
  readonly ssh: {
    readonly user: string | undefined;
    readonly authorizedKeys: readonly string[];
    /** As `ssh -J` takes it. */
    readonly jump?: string | undefined;
    /** Which address of a machine this host connects to: `public` if absent. */
    readonly reach?: "public" | "private" | undefined;
    /** Whether this host is a machine of the cluster: it needs no jump host, and has no operator's SSH configuration. */
    readonly isInside?: boolean;
  };
  readonly engine: EngineSpec;
  /** Absent in the journal's copy, and if the file has none. */
  readonly host?: HostSpec | undefined;
  /** The same for groups with settings of their own, by their names: the cluster's are in them. */
  readonly groupHosts?: Readonly<Record<string, HostSpec>> | undefined;
  readonly swarm: SwarmSpec;
  readonly limits: {
    readonly maxMachines: number;
    readonly maxFailures: number;
    /** In the provider's currency. */
    readonly maxHourlyPrice?: number | undefined;
  };
  /** Who may reach the machines from outside; absent if the file has no firewall. */
  readonly firewall?: FirewallSpec | undefined;
  /** Absent unless the file has it. */
  readonly balancer?: BalancerSpec | undefined;
  /** Absent unless the file has it. */
  readonly dns?: DnsSpec | undefined;
  /** Absent in the journal's copy, and if the file has none. */
  readonly hooks?: HooksSpec | undefined;
  /** Whether tasks may move without their local volumes. */
  readonly drain: { readonly how: "evacuate" | "at-once"; readonly localVolumes: "keep" | "move" };
  /** Whether deploys pin services to the node with their data. */
  readonly pinToData?: boolean | undefined;
  /** Whether tasks are spread evenly once new nodes have joined. */
  readonly rebalance?: "after-join" | undefined;
  /** What the file says of it; absent in the journal's copy. */
  readonly rollout?: Partial<RolloutSpec> | undefined;
  /** What groups say of it themselves, by their names; absent in the journal's copy. */
  readonly groupRollouts?: Readonly<Record<string, Partial<RolloutSpec>>> | undefined;
  /** Absent in the journal's copy. */
  readonly backup?: BackupSpec | undefined;
  /** Absent unless the file has it. */
  readonly watch?: WatchSpec | undefined;
  /** The machines that a watcher may add; absent in the journal's copy. */
  readonly extras?: readonly MachineSpec[] | undefined;
  readonly protect: boolean;
  /** Set if a group has `disks`, even a group without machines. */
  readonly hasDisks?: true | undefined;
  /** The names of the groups, in the order of the file; groups may be empty. */
  readonly groups: readonly string[];
  /** Every machine of every group, in the order of the file. */
  readonly machines: readonly MachineSpec[];
}

/** One thing wrong with a cluster file, with its place. Lines and columns count from 1. */
export interface SpecProblem {
  readonly file: string;
  readonly line: number;
  readonly column: number;
  /** The path of keys, such as `groups.managers.machines`; empty for the whole file. */
  readonly key: string;
  readonly message: string;
  /** The text of the line. */
  readonly lineText: string;
}

/** The group of machines that `belt create` made: outside the swarm, with or without an engine. */
export function ungroupedMachines(bare: boolean): { readonly group: string; readonly role: GroupRole } {
  return bare ? { group: "bare", role: "bare" } : { group: "loose", role: "none" };
}

/** How a group's machines are changed one after another: `rollout` of the group, else of the cluster, else the defaults. */
export function rolloutOf(
  { rollout, groupRollouts }: Pick<ClusterSpec, "rollout" | "groupRollouts">,
  group: string,
): RolloutSpec {
  return { holdMs: 30_000, batch: 1, canary: 1, surge: 1, pauseOnFailure: true, ...rollout, ...groupRollouts?.[group] };
}
