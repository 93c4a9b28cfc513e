import type { HostName, MachineName, NodeId } from "../util/names.ts";
import type { Secret } from "../util/secret.ts";
import type { ServiceGoal, TaskDetails } from "./tasks/evidence.ts";

/** The reply to `GET /version`. */
export interface EngineVersion {
  readonly version: string;
  readonly apiVersion: string;
  readonly os: string;
  readonly architecture: string;
}

/** The swarm part of `GET /info`. */
export interface LocalSwarm {
  readonly state: "inactive" | "pending" | "active" | "error" | "locked";
  readonly nodeId: NodeId;
  readonly nodeAddress: string;
  readonly isManager: boolean;
  readonly error: string;
  /** The swarm's own id; known only on managers. */
  readonly swarmId: string | undefined;
  /** Addresses of managers that this node knows, each `host:port`. */
  readonly managers: readonly string[];
  /** The node ids of those managers. */
  readonly managerIds?: readonly string[];
}

export interface EngineInfo {
  readonly id: string;
  readonly hostname: HostName;
  readonly version: string;
  readonly swarm: LocalSwarm;
  readonly containersRunning: number;
  /** The engine's data root, if it reports one. */
  readonly rootFolder?: string;
  /** Such as `overlay2`. */
  readonly storageDriver?: string;
  /** Whether it keeps images in containerd. */
  readonly hasSnapshotter?: boolean;
  /** Whether it runs with `userns-remap`. */
  readonly remapsUsers?: boolean;
  /** Where containerd keeps its containers; reported by Docker Engine 27 and later. */
  readonly containerdNamespace?: string;
  /** Whether it runs with live-restore, which swarm mode does not support. */
  readonly liveRestore?: boolean;
  /** The time on its host, in milliseconds since the epoch. */
  readonly nowMs?: number;
}

/** Processors and memory; 0 for none. */
export interface Resources {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
}

/** One node as a manager sees it. */
export interface SwarmNode {
  readonly id: NodeId;
  readonly version: number;
  /** When it was last changed, by the leader's clock, in milliseconds since the epoch. */
  readonly updatedMs?: number;
  /** The name in the node's spec, which an update must send back; rarely set, and not the hostname. */
  readonly specName?: string;
  readonly hostname: HostName;
  /** The name of the cluster's machine that it runs or ran on. May be absent if that is the host name. */
  readonly machineName?: MachineName;
  readonly role: "manager" | "worker";
  readonly availability: "active" | "pause" | "drain";
  readonly labels: Readonly<Record<string, string>>;
  readonly status: "unknown" | "down" | "ready" | "disconnected";
  readonly message: string;
  readonly address: string;
  readonly engineVersion: string;
  /** Its system and processor, once it has reported, as constraints name them: `linux` and `x86_64` or `aarch64`. */
  readonly platform?: Pick<EngineVersion, "os" | "architecture">;
  /** The public key that has signed its certificate, once it has reported. */
  readonly issuer?: string;
  /** The node's CPUs and memory; `undefined` until the node has reported for the first time. */
  readonly resources?: Resources;
  readonly manager:
    | {
        readonly leader: boolean;
        readonly reachability: "unknown" | "unreachable" | "reachable";
        readonly address: string;
      }
    | undefined;
}

/** One task that runs on a node, or is about to. */
export interface SwarmTask {
  readonly nodeId: NodeId;
  readonly serviceId: string;
  /** Its place among the replicas; two tasks share it while one replaces the other. 0 for a global service. */
  readonly slot: number;
  readonly state: string;
  /** Whether the swarm wants it to stop, for example after a drain, or because its service was removed. */
  readonly isEnding: boolean;
  /** Whether it may not start yet, for example because the task before it has just failed. */
  readonly isHeld: boolean;
  /** Whether it belongs to a job and is to run to its end, which no drain changes. */
  readonly isJob?: boolean;
  /** Whether it is a migration's, which counts as a job although a drain would stop it. */
  readonly isMigration?: boolean;
  /** The volumes of this node that its spec mounts for writing, whether or not they hold data. */
  readonly localVolumes: readonly string[];
  /** The engine's error message for the task; empty if there is none. */
  readonly error: string;
  /** How long its service allows it to stop, in milliseconds; undefined for the engine's default of 10 seconds. */
  readonly stopGraceMs: number | undefined;
}

/** A task that ended with an error. */
export interface FailedTask extends Pick<SwarmTask, "nodeId" | "serviceId" | "slot" | "error"> {
  readonly id: string;
  /** Whether its node did not even try to start it, for example without its image. */
  readonly isRejected: boolean;
}

/** A task in any state, as far as the swarm remembers it. */
export interface TaskRecord extends Pick<SwarmTask, "nodeId" | "serviceId" | "slot" | "state" | "isEnding" | "error"> {
  /** When it was created, by the leader's clock, in milliseconds since the epoch. */
  readonly atMs: number;
}

/** One service, with its numbers of tasks from a manager. */
export interface SwarmService {
  readonly id: string;
  readonly name: string;
  /** Whether it is in replicated mode: a fixed number of tasks. */
  readonly isReplicated: boolean;
  /** Whether it has one task on each suitable node. A service that is neither replicated nor global is a job. */
  readonly isGlobal: boolean;
  /** What its spec asks of its tasks. */
  readonly goal: ServiceGoal;
  /** The engine's counts of its tasks. They are wrong for jobs and one-shots, on dead nodes and while tasks crash. */
  readonly running: number;
  readonly desired: number;
  /** The placement constraints of its tasks, as written: `node.labels.disk==ssd`. */
  readonly constraints: readonly string[];
  /** The platforms of its image, if the scheduler knows them. An empty value stands for any. */
  readonly platforms?: readonly Pick<EngineVersion, "os" | "architecture">[];
  /** The maximum number of its tasks per node; 0 for no limit. */
  readonly maxPerNode: number;
  /** The node labels over whose values its tasks are spread, the most important first. */
  readonly spreadOver: readonly string[];
  /** The resource reservations of each task. */
  readonly reserves: Resources;
  /** The ports that each of its tasks takes on its own node, each `80/tcp`. */
  readonly hostPorts: readonly string[];
  /** The ports that it publishes on all nodes through the routing mesh, each `80/tcp`; absent if there are none. */
  readonly meshPorts?: readonly string[];
  /** Whether an update of its tasks is running, or stopped after a failure. */
  readonly update: "none" | "running" | "paused";
  /** The update delay between two batches of tasks, in milliseconds; absent if there is none. */
  readonly updateDelayMs?: number;
  /** Whether that update, or the last one, is a rollback. */
  readonly isRollback?: boolean;
  /** Whether its owner made the last update, so that `docker service rollback` would undo that. */
  readonly isOwnersUpdate?: boolean;
  /** Rises with every change, also of the state of its update. */
  readonly version?: number;
  /** Which of its specs has the note of {@link excludingSpec}: its own, or only the one that a rollback would restore. */
  readonly note: "none" | "current" | "previous";
  /** The host names of the nodes with its data, while it is tied to them because they were stopped. */
  readonly waitsFor?: readonly HostName[] | undefined;
  /** The machines of those nodes, if they have other names. */
  readonly waitsForMachines?: readonly MachineName[] | undefined;
  /** What the spec mounts in each of its tasks. */
  readonly mounts?: readonly Mount[];
  /** The values of its labels `belt.data`, `belt.data.disposable` and `belt.move`, as written. */
  readonly dataLabel?: string | undefined;
  readonly disposableLabel?: string | undefined;
  readonly moveLabel?: string | undefined;
  /** Whether it has the label `belt.backup=off`. */
  readonly isBackupOff?: boolean;
  /** Whether it has the label `belt.backup.dump`. */
  readonly hasDump?: boolean;
}

/** One mount of a container. */
export interface Mount {
  /** `volume`, `bind`, `tmpfs`, … */
  readonly type: string;
  /** The volume's name, or the path on the machine. */
  readonly source: string;
  /** The path in the container. */
  readonly target: string;
  /** The option `device` of a volume, if a service's spec has it. */
  readonly device?: string;
  readonly isReadOnly: boolean;
}

/** One container of an engine. */
export interface EngineContainer {
  readonly name: string;
  readonly isRunning: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly mounts: readonly Mount[];
}

/** One volume of an engine. */
export interface EngineVolume {
  readonly name: string;
  readonly driver: string;
  /** Where it is mounted on the machine; a plug-in may leave this empty. */
  readonly path: string;
  /** Whether its driver offers it on all machines. */
  readonly isShared: boolean;
  readonly labels: Readonly<Record<string, string>>;
  /** The options of its driver. */
  readonly options: Readonly<Record<string, string>>;
}

/** What one engine keeps on its own machine, in a swarm or not. */
export interface EngineStorage {
  /** All of them, also those that have stopped. */
  containers(signal: AbortSignal): Promise<readonly EngineContainer[]>;
  volumes(signal: AbortSignal): Promise<readonly EngineVolume[]>;
}

/** Part of a JSON document as the engine sent it, with keys that beltkit does not know. */
export type RawObject = Readonly<Record<string, unknown>>;

/** One service with its whole specs, because an update replaces all of it. Numbers too large for JavaScript keep their digits. */
export interface ServiceSpecs {
  readonly id: string;
  readonly name: string;
  readonly version: number;
  readonly spec: RawObject;
  /** What a rollback would restore. */
  readonly previous: RawObject | undefined;
}

/** The settings of a swarm, whether or not beltkit set them. */
export interface SwarmSettings extends LiveSettings {
  /** The UDP port of overlay traffic between nodes. */
  readonly dataPathPort: number;
  /** Where overlay networks get their subnets from, in CIDR notation, and the prefix length of each subnet. */
  readonly addressPools: readonly string[];
  readonly subnetSize: number;
  /** The URLs of the authorities that sign the nodes' certificates instead of the managers. */
  readonly externalCas: readonly string[];
}

/** The settings that a running swarm can change. */
export interface LiveSettings {
  /** How long a node's certificate is valid. */
  readonly certExpiryHours: number;
  /** How many tasks are kept for each slot of a service, the running one included. */
  readonly taskHistory: number;
  /** How many log entries of the managers lie between two snapshots. */
  readonly snapshotInterval: number;
  /** Whether a restarted manager waits for the unlock key. */
  readonly autolock: boolean;
}

/** {@link LiveSettings} to change, or to start with; what is absent is left alone. */
export type LiveChange = { readonly [Key in keyof LiveSettings]?: LiveSettings[Key] | undefined };

/** The reply to `GET /swarm`, as far as it is used. */
export interface SwarmObject {
  readonly id: string;
  readonly version: number;
  /** When it was last changed, by the clock of the leader of that time, in milliseconds since the epoch. */
  readonly updatedMs?: number | undefined;
  readonly labels: Readonly<Record<string, string>>;
  /** When the swarm was created, in milliseconds since the epoch. */
  readonly createdMs?: number | undefined;
  /** The root certificate that its nodes trust, PEM. */
  readonly root?: string | undefined;
  /** The public key of the new root certificate, during a root CA rotation. */
  readonly comingIssuer?: string;
  readonly workerToken: Secret;
  readonly managerToken: Secret;
  readonly settings: SwarmSettings;
}

/** The request to start a swarm. Absent settings get the engine's defaults. */
export interface InitRequest extends LiveChange {
  readonly advertiseAddress: string;
  readonly dataPathAddress: string;
  readonly listenAddress: string;
  readonly addressPools: readonly { readonly base: string; readonly size: number }[];
  readonly dataPathPort?: number | undefined;
  /** Labels of the cluster object, set in the same call, which identify the cluster that the swarm belongs to. */
  readonly labels: Readonly<Record<string, string>>;
}

export interface JoinRequest {
  readonly advertiseAddress: string;
  readonly dataPathAddress: string;
  readonly listenAddress: string;
  /** Each `host:2377`. */
  readonly managers: readonly string[];
  readonly token: Secret;
  /** `drain` for a node that gets no tasks from the beginning. */
  readonly availability?: "drain" | undefined;
}

/** A secret or a config without its content. */
export interface StoredObject {
  readonly kind: "secret" | "config";
  readonly id: string;
  readonly name: string;
}

/** The addresses with which a manager starts a swarm. */
export type ManagerAddresses = Pick<InitRequest, "advertiseAddress" | "dataPathAddress" | "listenAddress">;

/** The swarm as a whole, and this engine's membership in it. */
export interface EngineSwarm {
  /** Resolves with the new node's id. */
  init(request: InitRequest, signal: AbortSignal): Promise<string>;
  /**
   * Makes this manager the only one of its swarm (`--force-new-cluster`). Everything that it knows stays: services, secrets, nodes
   * and their ids. The other managers stay in the list of nodes without a vote.
   */
  startAlone(request: ManagerAddresses & Pick<LiveSettings, "autolock">, signal: AbortSignal): Promise<void>;
  /** @throws BeltError `swarm.join`, `retryable` if the engine stopped waiting but continues in the background. */
  join(request: JoinRequest, signal: AbortSignal): Promise<void>;
  /** Also succeeds if the node is no longer in a swarm. */
  leave(force: boolean, signal: AbortSignal): Promise<void>;
  /** Whether it runs as a manager, answered at once even without a leader. Always `false` before Docker Engine 23. */
  isActiveManager?(signal: AbortSignal): Promise<boolean>;
  /** Needs a manager, as do the methods below. */
  inspect(signal: AbortSignal): Promise<SwarmObject>;
  /**
   * Sets the labels of the swarm's cluster object, if it still has this version.
   *
   * @throws BeltError `engine.conflict` if it was changed since.
   */
  setLabels(labels: Readonly<Record<string, string>>, version: number, signal: AbortSignal): Promise<void>;
  /** Changes these settings and keeps all others. @throws BeltError `engine.conflict` if something else changed the swarm. */
  configure(change: LiveChange, signal: AbortSignal): Promise<void>;
  rotateTokens(signal: AbortSignal): Promise<void>;
  /** All secrets and configs. */
  stored(signal: AbortSignal): Promise<readonly StoredObject[]>;
  /** The names of the overlay networks that encrypt their traffic. */
  encryptedNetworks(signal: AbortSignal): Promise<readonly string[]>;
  /** The networks that belong to the swarm. */
  networks(signal: AbortSignal): Promise<readonly { readonly id: string; readonly name: string }[]>;
  /** What a restarted manager is unlocked with; `undefined` if the swarm has no autolock. */
  unlockKey(signal: AbortSignal): Promise<Secret | undefined>;
  /** Replaces the unlock key. A manager that is off needs the former one when it starts. */
  rotateUnlockKey(signal: AbortSignal): Promise<void>;
  /** Unlocks this manager after a restart. @throws BeltError `swarm.locked` for another key. */
  unlock(key: Secret, signal: AbortSignal): Promise<void>;
}

/** What to change in a node's spec; everything absent stays. */
export type NodeUpdate = Partial<Pick<SwarmNode, "labels" | "availability" | "role">>;

/** The swarm's nodes. Needs a manager. */
export interface EngineNodes {
  list(signal: AbortSignal): Promise<readonly SwarmNode[]>;
  /** `undefined` if the swarm has no such node. */
  get(nodeId: NodeId, signal: AbortSignal): Promise<SwarmNode | undefined>;
  /**
   * The ids of the nodes that got a certificate for a join, but that no engine has become; `list` and `get` leave them out. Call it
   * after `list`: if that met none, the manager is not asked again.
   */
  unclaimed(signal: AbortSignal): Promise<readonly NodeId[]>;
  /** @throws BeltError `engine.conflict` if the node was changed since it was read. */
  update(node: SwarmNode, change: NodeUpdate, signal: AbortSignal): Promise<void>;
  /** Also succeeds if the node is already removed. */
  remove(nodeId: NodeId, force: boolean, signal: AbortSignal): Promise<void>;
}

/** The swarm's tasks that run, or are about to. Needs a manager. */
export interface EngineTasks {
  /** Those on one node, or all. */
  list(nodeId: NodeId | undefined, signal: AbortSignal): Promise<readonly SwarmTask[]>;
  /** Those of some services, or on some nodes. A manager lists these much sooner than all. */
  listOf(owners: TaskOwners, signal: AbortSignal): Promise<readonly SwarmTask[]>;
  /** How many each node has, by node id, without nodes that have none. */
  countByNode(signal: AbortSignal): Promise<ReadonlyMap<string, number>>;
  /** How many wait for a suitable node. */
  countPending(signal: AbortSignal): Promise<number>;
  /** Those that failed or were rejected, as far as the swarm remembers them. */
  failed(signal: AbortSignal): Promise<readonly FailedTask[]>;
  /** All of them, with those that have ended, the oldest first. */
  history(signal: AbortSignal): Promise<readonly TaskDetails[]>;
  /** The same for some services, or some nodes. */
  historyOf(owners: TaskOwners, signal: AbortSignal): Promise<readonly TaskDetails[]>;
  /** The latest error of a service's tasks, also of those that ended; empty if there is none. */
  lastError(serviceId: string, signal: AbortSignal): Promise<string>;
}

/** Services or nodes, by their ids. Some of them may be gone. */
export type TaskOwners =
  | {
      readonly services: readonly string[];
      /** Leaves out the tasks that the swarm has told to stop, which are four in five with Docker's default history. */
      readonly wantedOnly?: boolean;
    }
  | { readonly nodes: readonly string[] };

/** The swarm's services. Needs a manager. */
export interface EngineServices {
  /** All of them, with the number of their running tasks. */
  list(signal: AbortSignal): Promise<readonly SwarmService[]>;
  /** `undefined` if the swarm has no such service. */
  specs(serviceId: string, signal: AbortSignal): Promise<ServiceSpecs | undefined>;
  /**
   * Replaces its spec, if the service still has this version. `previous` asks for the engine's own rollback.
   *
   * @throws BeltError `engine.conflict` if it was changed since it was read.
   */
  replaceSpec(service: ServiceSpecs, spec: RawObject | "previous", signal: AbortSignal): Promise<void>;
}

/** One config of the swarm. */
export interface SwarmConfig {
  readonly id: string;
  readonly version: number;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly data: Uint8Array;
}

/** The swarm's configs. Needs a manager. */
export interface EngineConfigs {
  /** Those with a label: `key`, or `key=value`. */
  list(label: string, signal: AbortSignal): Promise<readonly SwarmConfig[]>;
  create(config: Pick<SwarmConfig, "name" | "labels" | "data">, signal: AbortSignal): Promise<void>;
  /** @throws BeltError `engine.conflict` if it was changed since it was read. */
  setLabels(config: SwarmConfig, labels: SwarmConfig["labels"], signal: AbortSignal): Promise<void>;
  /** Also succeeds if it is already removed. */
  remove(id: string, signal: AbortSignal): Promise<void>;
}

/** The calls that any manager answers for the swarm, and that are safe to repeat. */
export interface ManagerApi extends Pick<Engine, "configs" | "info" | "name" | "nodes" | "services" | "tasks"> {
  readonly swarm: Pick<
    EngineSwarm,
    "configure" | "encryptedNetworks" | "inspect" | "networks" | "setLabels" | "stored" | "unlockKey"
  >;
  /** For callers that must not wait for an election. Absent if this one does not wait either. */
  readonly withoutWaiting?: ManagerApi;
}

/**
 * One engine's API by subject, over any stream that reaches it. Callers take the subjects that they use. The API version is
 * negotiated at the first call, never pinned.
 */
export interface Engine extends AsyncDisposable {
  /** The machine's name, for messages. */
  readonly name: MachineName;
  version(signal: AbortSignal): Promise<EngineVersion>;
  info(signal: AbortSignal): Promise<EngineInfo>;
  readonly swarm: EngineSwarm;
  readonly nodes: EngineNodes;
  readonly tasks: EngineTasks;
  readonly services: EngineServices;
  readonly configs: EngineConfigs;
  readonly storage: EngineStorage;
}
