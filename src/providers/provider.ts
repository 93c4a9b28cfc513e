import type { Connection } from "../ssh/connection.ts";
import type { Secret } from "../util/secret.ts";
import type { FileFault, FileWish } from "./file-request.ts";
import type { FirewallSpec } from "./firewall-spec.ts";
import type { GivenHost, HostEntry } from "./hosts.ts";
import type { ImageInfo } from "./image-info.ts";
import type { Pace } from "./pace.ts";

/**
 * The state of a machine, as its provider sees it. `waitedMs` is how long one was waited for that did not answer in time: it may only
 * be slow. `error` is what a connection to an existing host failed with.
 */
export type MachineState =
  | { readonly kind: "creating" }
  | { readonly kind: "running" }
  | { readonly kind: "stopped" }
  | { readonly kind: "removing" }
  | { readonly kind: "failed"; readonly reason: string; readonly waitedMs?: number; readonly error?: unknown };

/** An address and a port, as belt's own host reaches them. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** A port of `firewall.publish`, and where it answers. */
export interface PublishedPort {
  readonly port: number;
  readonly protocol: "tcp" | "udp";
  readonly at: Endpoint;
}

/** A host that a provider created or was given. */
export interface Machine {
  /** The provider's own id, never reused. */
  readonly id: string;
  readonly name: string;
  readonly group: string;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly provider: string;
  readonly state: MachineState;
  readonly publicAddress: string | undefined;
  readonly privateAddress: string | undefined;
  /** The user that SSH logs in as, and its port. */
  readonly user: string;
  readonly port: number;
  /**
   * Where its engine's port 2376 is forwarded to, if its own addresses cannot be reached. SSH then always goes to
   * {@link publicAddress} and {@link port}.
   */
  readonly engineEndpoint?: Endpoint | undefined;
  readonly size: string;
  readonly region: string;
  /** The zone of the region that it is in, if its provider has zones. */
  readonly zone?: string | undefined;
  readonly image: string;
  /** The image that {@link image} meant at the machine's creation, if that is a name for whichever release is the newest. */
  readonly release?: string | undefined;
  /** The provider's own id of the image, if its API shows one: the exact build of a release. */
  readonly imageId?: string | undefined;
  /** The SSH host key's public line (`ssh-ed25519 AAAA…`) if the provider can vouch for it. */
  readonly hostKey: string | undefined;
  /** ISO 8601. */
  readonly createdAt: string;
  /** A digest of what was requested at creation, to detect drift. */
  readonly specHash: string;
  /** Set for a host that existed before the cluster. */
  readonly given?: GivenHost;
}

/** An SSH key pair in OpenSSH's formats. */
export interface KeyPair {
  readonly publicKey: string;
  readonly privateKey: Secret;
}

/** What to create. The same name in the same cluster always means the same machine. */
export interface MachineRequest {
  readonly name: string;
  readonly group: string;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly role?: PlannedMachine["role"];
  readonly size: string | undefined;
  /** Public keys that may log in: the cluster's own first, then the operators'. */
  readonly authorizedKeys: readonly string[];
  /** The host key expected at first contact; the same for all requests of one call if the plugin's `hostKeys` is `call`. */
  readonly hostKey: KeyPair;
  /** The host to adopt, for a provider of existing hosts. */
  readonly host?: HostEntry;
  /**
   * To be called before anything is written on a host that is not adopted yet, with the addresses that it will have as a machine.
   * Rejects if it does not fit, and changes nothing.
   */
  readonly inspect?: (
    connection: Connection,
    at: Pick<Machine, "publicAddress" | "privateAddress">,
    signal: AbortSignal,
  ) => Promise<void>;
  readonly specHash: string;
  /** The provider's block of the cluster file, merged with the group's and parsed by the plugin's schema. */
  readonly options: unknown;
}

export type CreateOutcome =
  | { readonly kind: "accepted"; readonly machine: Machine }
  | { readonly kind: "exists"; readonly machine: Machine }
  | { readonly kind: "refused"; readonly name: string; readonly error: Error };

export type RemoveOutcome =
  | { readonly kind: "removed"; readonly machine: Machine }
  | { readonly kind: "failed"; readonly machine: Machine; readonly error: Error };

/** A problem that must be solved before anything is created. */
export interface Problem {
  readonly message: string;
  readonly hint: string;
  /** A way to solve the problem now, if the user agrees: a title and the action. */
  readonly fix?: { readonly title: string; apply(signal: AbortSignal): Promise<void> };
}

/** One machine to be created, with what `check`, `shared` and `prices` need to know about it. */
export interface PlannedMachine {
  readonly name: string;
  readonly group: string;
  /** Its role in the swarm; absent for a machine outside of it. */
  readonly role?: "manager" | "worker" | undefined;
  readonly size: string | undefined;
  /** Like {@link MachineRequest.options}. */
  readonly options: unknown;
}

/** The input of `check` and `shared`. */
export interface ProviderSpec {
  readonly clusterId: string;
  readonly clusterName: string;
  /** The machines to be created now. */
  readonly requests: readonly PlannedMachine[];
  /** How many machines the cluster is to have at this provider, with these: what its network must hold. */
  readonly machineCount?: number;
  /** The names of all groups whose machines come from this provider. */
  readonly groups: readonly string[];
  /** Public keys that may log in, for a provider that stores keys. Created at first use, so call it only to change something. */
  readonly authorizedKeys: () => Promise<readonly string[]>;
  /** Absent if the cluster file has none. */
  readonly firewall: FirewallSpec | undefined;
  /** The networks that overlay networks get their subnets from, if the file sets them: the machines' own must not overlap them. */
  readonly pools: readonly string[];
  /** The provider's block of the cluster file, parsed. */
  readonly options: unknown;
}

/** A cluster's shared parts that beltkit made: network, firewall, key. Ensured once before the machines, removed last. */
export interface SharedResources {
  /** What `ensure` would change, in the user's words ("open 80/tcp to any on workers"); empty if nothing. */
  inspect(spec: ProviderSpec, signal: AbortSignal): Promise<readonly string[]>;
  /** Idempotent. */
  ensure(spec: ProviderSpec, signal: AbortSignal): Promise<void>;
  /** May resolve with what was removed, in the user's words ("the VPC shop-1f3a"); empty if there was nothing. */
  // biome-ignore lint/suspicious/noConfusingVoidType: only `void` accepts a method that is declared to return nothing
  remove(clusterId: string, signal: AbortSignal): Promise<readonly string[] | void>;
}

/** Power control, if a provider has it: idempotent calls that resolve when the state is reached. Addresses may differ afterwards. */
export interface PowerControl {
  start(machine: Machine, signal: AbortSignal): Promise<void>;
  stop(machine: Machine, signal: AbortSignal): Promise<void>;
  restart(machine: Machine, signal: AbortSignal): Promise<void>;
}

/** Public addresses that outlive their machines, if a provider has them and its options ask for them. */
export interface ReservedAddresses {
  /**
   * Gives a new machine that runs the address reserved for its name; reserves one if there is none yet. Idempotent. Resolves with the
   * machine as it is reached from then on, or unchanged if the options ask for none.
   */
  attach(machine: Machine, planned: PlannedMachine, signal: AbortSignal): Promise<Machine>;
  /**
   * Releases a cluster's addresses that no machine has, except those of the wanted machines. `shared.remove` releases all. Resolves
   * with what was released, in the user's words.
   */
  release(clusterId: string, wanted: readonly PlannedMachine[], signal: AbortSignal): Promise<readonly string[]>;
}

/** Resizing an existing machine, if a provider can. */
export interface ResizeControl {
  /** Whether the machine is off for a moment while its size changes. */
  readonly restarts: boolean;
  /** What prevents this size now, asked before anything is changed. `resize` may still refuse. */
  check?(machine: Machine, size: string, signal: AbortSignal): Promise<Problem | undefined>;
  /** Resolves when the machine runs (or is off, if it was) with the new size. Idempotent. */
  resize(machine: Machine, size: string, signal: AbortSignal): Promise<void>;
}

/** What machines cost, if the provider reports prices. */
export interface PriceList {
  /** ISO 4217, such as `USD`. */
  readonly currency: string;
  /** The hourly price of each machine, in the order asked; undefined if the provider does not report one. */
  hourly(machines: readonly PlannedMachine[], signal: AbortSignal): Promise<readonly (number | undefined)[]>;
}

/** A machine's console, if the provider keeps one. */
export interface ConsoleLog {
  /** The last bytes of the console as text. */
  read(machine: Machine, signal: AbortSignal): Promise<string>;
  /** The console as it grows, until the signal aborts. */
  follow(machine: Machine, signal: AbortSignal): AsyncIterable<string>;
}

/** Base images, for a provider that builds its own (`local`). */
export interface ImageStore {
  list(signal: AbortSignal): Promise<readonly ImageInfo[]>;
  /** Builds a base image from the distribution's packages; does nothing if it exists. `onLine` gets the tool's output. */
  build(name: string, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /** Powers a machine off and saves its changes as a layer on top of its base image. */
  keep(machine: Machine, name: string, engine: string, signal: AbortSignal): Promise<void>;
  /** Runs `work` while no other command on this host builds the same image; waits for one that does. */
  exclusively<T>(name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T>;
  /** @throws BeltError `usage.invalid` for an unknown image, `guard.removal` for one that machines use. */
  remove(name: string, signal: AbortSignal): Promise<void>;
}

/** A provider, open and configured. Missing capabilities are absent, never methods that throw. */
export interface Provider extends AsyncDisposable {
  readonly name: string;
  /** Everything that would make a creation fail, found before anything is created. */
  check(spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]>;
  /** What the user should know before these machines are created, although nothing prevents it, and a way to avoid it. */
  advise?(spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]>;
  /**
   * All machines of a cluster that exist now, each once. One call per page, for all machines.
   *
   * beltkit creates a machine anew if it is gone, and concludes that only from lists that began {@link Pace.settleMs}, and at least
   * a minute, after the machine was accepted or last listed. A list of several pages does not show one moment: machines that come
   * and go while it is read shift the pages, and one that exists may be on none of them. So the provider asks by id for each
   * machine that it has accepted or listed before and that the pages lack, and leaves out only what does not exist.
   */
  list(clusterId: string, signal: AbortSignal): Promise<readonly Machine[]>;
  /** The {@link Machine.imageId} that a machine would get now; undefined if that is not known. Absent if images never change. */
  imageId?(machine: PlannedMachine, signal: AbortSignal): Promise<string | undefined>;
  /** The ids of the clusters of this name that have machines here, in case the journal was lost. */
  clusters?(name: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Creates in bulk; returns once accepted. The same name is the same machine. Outcomes are in the order of the requests. */
  create(requests: readonly MachineRequest[], signal: AbortSignal): Promise<readonly CreateOutcome[]>;
  /** Notes where a host is now, for a provider of hosts that may move: its {@link GivenHost.formerAddress} is then forgotten. */
  remember?(machine: Machine): Promise<void>;
  /** A machine that is already gone counts as removed. */
  remove(machines: readonly Machine[], signal: AbortSignal): Promise<readonly RemoveOutcome[]>;
  /** Where the cluster's published ports answer, for a plugin that {@link ProviderPlugin.publishes} them. */
  published?(clusterId: string, signal: AbortSignal): Promise<readonly PublishedPort[]>;
  readonly shared?: SharedResources;
  readonly power?: PowerControl;
  readonly resize?: ResizeControl;
  readonly addresses?: ReservedAddresses;
  readonly prices?: PriceList;
  readonly console?: ConsoleLog;
  readonly images?: ImageStore;
}

/** A provider plugin: what the registry holds. */
export interface ProviderPlugin {
  readonly name: string;
  readonly title: string;
  readonly pace: Pace;
  /** `taken` if the machines exist beforehand and stay after removal; then beltkit's changes on them are undone first. */
  readonly machines?: "taken";
  /**
   * How first contact is authenticated: each machine gets the host key of its own request before it boots (`each`); all machines
   * of one call get the same key in user data, which is replaced at first contact (`call`); the host already has its own key, and
   * `create` vouches for it in `machine.hostKey` (`own`).
   */
  readonly hostKeys: "each" | "call" | "own";
  /** Who enforces the file's `firewall`: the provider (the file must then have one), beltkit on each host, or nobody has to. */
  readonly firewall: "provider" | "host" | "none";
  /** Whether it forwards the ports of `firewall.publish` to its machines, although it has no firewall. */
  readonly publishes?: true;
  /** Whether each machine can be given a zone: its options then have `zones`, the preferred one first. */
  readonly zones?: true;
  /** The largest packet in bytes that the machines' private network carries, if that is less than 1500. */
  readonly mtu?: number;
  /** The minimum permissions of the credentials, in the format of the provider's own console. */
  readonly policy?: string;
  /** The schema of the provider's block in the cluster file (a zod schema). */
  readonly options: import("zod").ZodType;
  /**
   * The fallbacks of the default size: the option `otherSizes` of a new cluster whose file does not set it, for machines whose size the
   * file does not name.
   */
  readonly defaultFallbacks?: readonly string[];
  /** The provider's own name for a size in the file, if the file may write it differently. */
  sizeOf?(size: string): string;
  /** What a cluster file asks for that can never be created, as far as that is known without calling the provider. */
  fileFaults?(wish: FileWish): readonly FileFault[];
  /** The image that a request with these options gets, and the default size; for the plan and for `ls`. */
  describe(options: unknown): {
    readonly image: string;
    readonly region: string;
    readonly defaultSize: string;
    /**
     * The fallback sizes in the option of the same name, as machines report them. A machine that has one has not drifted. beltkit
     * takes those that the price limit does not cover out of a request's option.
     */
    readonly otherSizes?: readonly string[];
  };
  open(context: ProviderContext): Promise<Provider>;
}

/** The cluster that a provider is opened for. */
export interface ProviderCluster {
  readonly name: string;
  /** The provider's block of the cluster file, parsed; undefined if the file has none. */
  readonly options: unknown;
  /** The hosts that the cluster file lists for this provider. */
  readonly hosts: readonly HostEntry[];
  /** The cluster's own folder for the provider's records; it exists after the first write. */
  readonly folder: string;
  /** The pinned host keys of a machine of the cluster; none for one that was never created or adopted. */
  hostKeys(name: string): Promise<readonly string[]>;
  /** The connection to a machine with a pinned host key, logged in with the cluster's key; shared by the whole command. */
  connect(machine: Machine, signal: AbortSignal): Promise<Connection>;
  /** The least time to wait for a machine, in milliseconds. It grows while {@link connect} finds the machine alive and slow. */
  patienceMs?(machine: Machine): number;
}

/** What a plugin gets from beltkit. */
export interface ProviderContext {
  /** Absent if the provider is opened without a cluster. */
  readonly cluster?: ProviderCluster;
  readonly clock: import("../util/async/clock.ts").Clock;
  readonly random: () => number;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly run: import("../util/process/processes.ts").RunProcess;
  /** Shows the user one line while the provider works; absent if nothing displays it. */
  readonly note?: (message: string) => void;
  /** The numeric user id of this process, and the operating system's name as `process.platform` gives it. */
  readonly uid: number;
  readonly platform: string;
  /** Called when a machine takes long to do something. */
  readonly onWaiting?: import("../ssh/waiting.ts").OnWaiting;
}
