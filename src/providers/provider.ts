import type { Connection } from "../ssh/connection.ts";
import type { Secret } from "../util/secret.ts";
import type { Account } from "./account.ts";
import type { DnsPlugin } from "./dns/dns.ts";
import type { FileFault, FileWish } from "./file-request.ts";
import type { GivenHost, HostEntry } from "./hosts.ts";
import type { ImageInfo } from "./image-info.ts";
import type { Endpoint, Machine } from "./machine.ts";
import type { Pace } from "./pace.ts";
import type { PlannedMachine, ProviderSpec } from "./provider-spec.ts";
import type { ResourceKind } from "./resources/resource.ts";
import type { SizeNames } from "./size-names.ts";

export type { Endpoint, Machine, MachineState } from "./machine.ts";
export type { PlannedMachine, ProviderSpec } from "./provider-spec.ts";

/** A port listed in `firewall.publish`, and the endpoint at which it is reachable. */
export interface PublishedPort {
  readonly port: number;
  readonly protocol: "tcp" | "udp";
  readonly at: Endpoint;
  /** Why it may not answer there, as a clause. */
  readonly caveat?: string;
}

/** An SSH key pair in OpenSSH's formats. */
export interface KeyPair {
  readonly publicKey: string;
  readonly privateKey: Secret;
}

/** A request to create one machine. The same name in the same cluster always means the same machine. */
export interface MachineRequest {
  readonly name: string;
  readonly group: string;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly role?: PlannedMachine["role"];
  readonly size: string | undefined;
  /** Public keys that may log in: the cluster's own first, then the operators'. */
  readonly authorizedKeys: readonly string[];
  /** The host key expected on the first SSH connection. All requests of one `create` call share it if the plugin's `hostKeys` is `call`. */
  readonly hostKey: KeyPair;
  /** The host to adopt, for a provider of existing hosts. */
  readonly host?: HostEntry;
  /**
   * A read-only check of a host that is about to be adopted. Call it before writing anything to the host, with the addresses that
   * the machine will have. Rejects if the host is unsuitable.
   *
   * @param privateAddress replaces that of `at`, so that the check can begin while the host is still being asked for it.
   */
  readonly inspect?: (
    connection: Connection,
    at: Pick<Machine, "publicAddress" | "privateAddress">,
    signal: AbortSignal,
    privateAddress?: Promise<string | undefined>,
  ) => Promise<void>;
  /** A digest of this request. The provider stores it and returns it as {@link Machine.specHash}. */
  readonly specHash: string;
  /** The provider's block of the cluster file, merged with the group's and parsed by the plugin's schema. */
  readonly options: unknown;
}

/** The result of one request: a new machine was `accepted`, a machine of that name already `exists`, or the request was `refused`. */
export type CreateOutcome =
  | { readonly kind: "accepted"; readonly machine: Machine }
  | { readonly kind: "exists"; readonly machine: Machine }
  | { readonly kind: "refused"; readonly name: string; readonly error: Error };

/** The result of removing one machine. */
export type RemoveOutcome =
  | { readonly kind: "removed"; readonly machine: Machine }
  | { readonly kind: "failed"; readonly machine: Machine; readonly error: Error };

/** A problem that must be solved before anything is created. */
export interface Problem {
  readonly message: string;
  readonly hint: string;
  /** An automatic fix, which is applied only if the user agrees to its `title`. */
  readonly fix?: { readonly title: string; apply(signal: AbortSignal): Promise<void> };
}

/** The resources that all machines of a cluster share, such as network, firewall and SSH key. Created before the machines, removed last. */
export interface SharedResources {
  /** The changes that `ensure` would make, as lines for the user ("open 80/tcp to any on workers"); empty if there are none. Saved plans are compared by these lines. */
  inspect(spec: ProviderSpec, signal: AbortSignal): Promise<readonly string[]>;
  /** Creates or updates the resources to match `spec`. Idempotent. */
  ensure(spec: ProviderSpec, signal: AbortSignal): Promise<void>;
  /** Removes the resources that beltkit created. May resolve with their names for the user ("the VPC shop-1f3a"); empty if none existed. */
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
   * Assigns the address reserved for a machine's name to the new, running machine, and reserves an address first if needed.
   * Idempotent. Resolves with the updated machine, or with the unchanged machine if the options ask for no reserved address.
   */
  attach(machine: Machine, planned: PlannedMachine, signal: AbortSignal): Promise<Machine>;
  /**
   * Releases the cluster's unassigned addresses, except those reserved for the `wanted` machines (`shared.remove` releases all).
   * Resolves with a description of each released address, for the user.
   */
  release(clusterId: string, wanted: readonly PlannedMachine[], signal: AbortSignal): Promise<readonly string[]>;
}

/** Resizing an existing machine, if a provider can. */
export interface ResizeControl {
  /** Whether resizing restarts the machine. */
  readonly restarts: boolean;
  /** The problem that prevents resizing to `size`, if any. Called before anything is changed; `resize` may still refuse. */
  check?(machine: Machine, size: string, signal: AbortSignal): Promise<Problem | undefined>;
  /** Resolves when the machine has the new size and is back in its previous power state. Idempotent. */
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
  /** Streams console output until the signal aborts. */
  follow(machine: Machine, signal: AbortSignal): AsyncIterable<string>;
}

/** Base images, for a provider that builds its own (`local`, `docker`). */
export interface ImageStore {
  list(signal: AbortSignal): Promise<readonly ImageInfo[]>;
  /** Builds a base image from the distribution's packages; does nothing if it exists. `onLine` gets the tool's output. */
  build(name: string, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /** Powers a machine off and saves its changes as a layer on top of its base image. */
  keep(machine: Machine, name: string, engine: string, signal: AbortSignal): Promise<void>;
  /** Runs `work` under this host's build lock for the image; waits if another command holds the lock. */
  exclusively<T>(name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T>;
  /** @throws BeltError `usage.invalid` for an unknown image, `guard.removal` for an image that is in use. */
  remove(name: string, signal: AbortSignal): Promise<void>;
}

/** A provider, open and configured. Omit a capability that the provider lacks; do not implement it as a method that throws. */
export interface Provider extends AsyncDisposable {
  readonly name: string;
  /** The problems that would make `create` fail. Called before anything is created. */
  check(spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]>;
  /** Warnings to show before these machines are created. Unlike the problems of `check`, they do not block creation. */
  advise?(spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]>;
  /**
   * Lists every existing machine of a cluster exactly once. Use one API call per page, not one per machine.
   *
   * beltkit recreates a machine that is missing from the list, but only if the listing began {@link Pace.settleMs} (at least a
   * minute) after the machine was accepted or last listed. A paged list is not a snapshot: machines that are created or removed
   * meanwhile shift the pages, so an existing machine may appear on no page. If the pages lack a machine that the provider has
   * accepted or listed before, the provider must look it up by id, and omit it only if it does not exist.
   */
  list(clusterId: string, signal: AbortSignal): Promise<readonly Machine[]>;
  /** The {@link Machine.imageId} that a machine would get now; undefined if that is not known. Absent if images never change. */
  imageId?(machine: PlannedMachine, signal: AbortSignal): Promise<string | undefined>;
  /** The ids of the clusters of this name that have machines at this provider. Used to find a cluster whose journal was lost. */
  clusters?(name: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Creates machines in bulk, and resolves once the requests are accepted. Never creates a name twice. Outcomes are in request order. */
  create(requests: readonly MachineRequest[], signal: AbortSignal): Promise<readonly CreateOutcome[]>;
  /** Records a host's current address and clears its {@link GivenHost.formerAddress}. For providers whose hosts can change address. */
  remember?(machine: Machine): Promise<void>;
  /** Removes machines. A machine that is already gone counts as removed. */
  remove(machines: readonly Machine[], signal: AbortSignal): Promise<readonly RemoveOutcome[]>;
  /** The endpoints of the cluster's published ports, for a plugin that sets {@link ProviderPlugin.publishes}. */
  published?(clusterId: string, signal: AbortSignal): Promise<readonly PublishedPort[]>;
  /** What it makes besides machines, by kind. If present, beltkit calls neither `shared` nor `addresses`. */
  readonly resources?: readonly ResourceKind[];
  readonly shared?: SharedResources;
  readonly power?: PowerControl;
  readonly resize?: ResizeControl;
  readonly addresses?: ReservedAddresses;
  readonly prices?: PriceList;
  readonly console?: ConsoleLog;
  readonly images?: ImageStore;
}

/** A provider plugin: the provider's static description, and `open`, which returns a {@link Provider}. */
export interface ProviderPlugin {
  readonly name: string;
  readonly title: string;
  readonly pace: Pace;
  /** `taken` if the provider adopts existing hosts. Removal then undoes beltkit's changes on a host, and the host keeps existing. */
  readonly machines?: "taken";
  /**
   * How a machine is authenticated on the first SSH connection. `each`: every machine gets the host key of its own request before
   * it boots. `call`: all machines of one `create` call get the same key in user data, and beltkit replaces it on first connection.
   * `own`: the host already has a key, which `create` verifies and returns in `machine.hostKey`.
   */
  readonly hostKeys: "each" | "call" | "own";
  /** Who enforces the cluster file's `firewall`: the `provider` (the key is then required), beltkit on each `host`, or `none`. */
  readonly firewall: "provider" | "host" | "none";
  /** Set if the provider has no firewall, but forwards the ports in `firewall.publish` to its machines. */
  readonly publishes?: true;
  /** Set if machines can be placed in zones. The provider's options then have `zones`, in order of preference. */
  readonly zones?: true;
  /** The MTU of the machines' private network in bytes, if it is less than 1500. */
  readonly mtu?: number;
  /** The minimum permissions of the credentials, in the format of the provider's own console. */
  readonly policy?: string;
  /** Set if its `resources` have the kind `balancer`. */
  readonly balances?: true;
  /** Set if its `resources` have the kind `disk`. */
  readonly hasDisks?: true;
  /** A third-party DNS service, which `dns.provider` selects by this plugin's name. */
  readonly dnsService?: DnsPlugin;
  /** Its environment variables. Without them, no watcher can be installed on a machine of its clusters. */
  readonly account?: Account;
  /** The schema of the provider's block in the cluster file (a zod schema). */
  readonly options: import("zod").ZodType;
  /**
   * The default value of the option `otherSizes` (fallback sizes) for a new cluster. It applies only to machines that have no size
   * in the cluster file.
   */
  readonly defaultFallbacks?: readonly string[];
  /** Converts a size from the cluster file to the provider's own name for it. Needed only if the two can differ. */
  sizeOf?(size: string): string;
  /** How the names of its sizes tell their CPUs, if they do. */
  readonly sizeNames?: SizeNames;
  /** Validates the cluster file offline: returns the sizes and options that can never work, without calling the provider's API. */
  fileFaults?(wish: FileWish): readonly FileFault[];
  /** The image, region and default size that these options select. Shown in the plan and by `belt ls`. */
  describe(options: unknown): {
    readonly image: string;
    readonly region: string;
    readonly defaultSize: string;
    /**
     * The fallback sizes from the option `otherSizes`, spelled as machines report them. A machine with a fallback size does not
     * count as drifted. beltkit removes sizes that would exceed the price limit from a request's `otherSizes`.
     */
    readonly otherSizes?: readonly string[];
  };
  /** Opens the provider. The caller disposes of it. */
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
  /** The pinned host keys of a machine of the cluster; empty if the machine was never created or adopted. */
  hostKeys(name: string): Promise<readonly string[]>;
  /** The connection to a machine with a pinned host key, logged in with the cluster's key; shared by the whole command. */
  connect(machine: Machine, signal: AbortSignal): Promise<Connection>;
  /** Whether the cluster has machines, and so keys. Until then, no other copy of it can have adopted a host. */
  hasMachines?(): boolean;
  /** Asks for the passphrase of encrypted keys. Call it before a deadline for {@link connect} begins. */
  unlockKeys?(): Promise<void>;
  /** The minimum timeout for a machine, in milliseconds. It grows when {@link connect} finds that the machine responds slowly. */
  patienceMs?(machine: Machine): number;
  /** Whether the cluster's SSH key comes from a backup. It may then be one that was replaced since, and is needed all the same. */
  isKeyRestored?(): Promise<boolean>;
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
  /** Called when a machine is slow to respond, so that the wait can be shown. */
  readonly onWaiting?: import("../ssh/waiting.ts").OnWaiting;
}
