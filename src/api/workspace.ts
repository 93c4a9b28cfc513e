import type { Managers } from "../core/hosts/adopt/hosts-file.ts";
import type { HostReport } from "../core/hosts/adopt/probe-hosts.ts";
import type { Images } from "../core/machines/images.ts";
import type { Finding } from "../core/plan/planned.ts";
import type { Imported } from "../ops/access/import-cluster.ts";
import type { Restored } from "../ops/backup/cluster-of-backup.ts";
import type { Emit } from "../state/events.ts";
import type { Secret } from "../util/secret.ts";
import type { CheckedRestore, RestoreToCheck } from "./check-restore.ts";
import type { KnownNames, NewCluster } from "./clusters.ts";
import type { ListedProvider } from "./providers.ts";
import type { Target } from "./target.ts";
import type { Cluster } from "./types.ts";

/** A working folder with its `.belt`: everything that is not about one open cluster. */
export interface Workspace {
  /** The folder with the state of all clusters; it may not exist yet. */
  home(): Promise<string>;
  clusterNames(): Promise<readonly string[]>;
  /** The cluster that commands act on if none is named. */
  currentCluster(): Promise<string | undefined>;
  /** @throws BeltError `usage.no-cluster` */
  useCluster(name: string): Promise<void>;
  /** Creates a cluster without machines on a provider, and selects it. */
  newCluster(cluster: NewCluster): Promise<{ readonly file: string; readonly notes: readonly string[] }>;
  /** The text of the cluster file that `newCluster` would write. Changes nothing, and refuses what `newCluster` refuses. */
  draftCluster(cluster: NewCluster): Promise<string>;
  clusterFile(name: string): Promise<{ readonly path: string; readonly text: string }>;
  /** The name of the cluster that a file describes. @throws BeltError `usage.no-cluster`, `usage.renamed`, `spec.invalid` */
  clusterOfFile(target: Extract<Target, { kind: "file" }>): Promise<string>;
  /** The names in a cluster from its file and its journal, without connecting to anything. */
  knownNames(name: string): Promise<KnownNames>;
  /** Finds the id of a cluster with a lost journal from its providers; `id` selects one if several have its name. */
  findLostId(description: Description, id: string | undefined, signal: AbortSignal): Promise<void>;
  /** Imports an export or a backup, which an age identity may open in place of a passphrase. The last argument is the file of the user's own SSH key. Resolves with its name and its file. */
  importCluster(
    sealed: string,
    passphrase: Secret | { readonly identity: Secret },
    identity?: string,
  ): Promise<Imported>;
  /** The name of the cluster that `importCluster` would import. Changes nothing, and refuses what `importCluster` refuses. */
  checkImport(sealed: string, passphrase: Secret | { readonly identity: Secret }, identity?: string): Promise<string>;
  /**
   * Checks a restore up to its first change, as `belt backup verify` does. Open the cluster with the values that it resolves with.
   *
   * @throws BeltError `spec.invalid`, `usage.invalid`, `usage.plugin`, `guard.quorum`
   */
  checkRestore(restore: RestoreToCheck): Promise<CheckedRestore>;
  /**
   * The name of a backup's cluster: the one here with its id, or a copy beside it. Imports it if it is not here. Open it, and call
   * `backups.restore`.
   */
  clusterOfBackup(restored: Restored): Promise<string>;
  /** Inspects hosts over the operator's own SSH without changes, as `belt adopt` does; one result per host, in order. */
  probeHosts(hosts: readonly string[], options: ProbeHosts, signal: AbortSignal): Promise<readonly InspectedHost[]>;
  /** A cluster file for existing hosts, as `belt init` prints it, and what was understood. @throws BeltError `usage.invalid` */
  hostsFile(from: HostsFrom): Promise<{ readonly text: string; readonly understood: readonly string[] }>;
  /** A cluster file for a running swarm, read from one of its managers without changing anything. */
  swarmFile(
    manager: string,
    options: { readonly name: string; readonly jump?: string | undefined },
    signal: AbortSignal,
  ): Promise<string>;
  templates(): Promise<readonly Template[]>;
  /** The template for a first command without a file: the one whose provider works on this host. */
  firstTemplate(): Promise<string>;
  /** @throws BeltError `usage.invalid` for an unknown template. */
  templateText(name: string): Promise<string>;
  /** The built-in stack files. */
  stackTemplates(): Promise<readonly Template[]>;
  /** The text of a built-in stack file. @throws BeltError `usage.invalid` for an unknown template. */
  stackTemplateText(name: string): Promise<string>;
  /** The names of the providers available in the working folder. */
  providers(): Promise<readonly string[]>;
  /**
   * The minimum permissions for the credentials of a provider or a DNS service, if any. With `dns`, those for a provider's own DNS.
   *
   * @throws BeltError `usage.invalid` for an unknown one.
   */
  policy(provider: string, options?: { readonly dns?: boolean }): Promise<string | undefined>;
  /** Every provider that this file, template or cluster can name; untrusted code is not run. */
  listProviders(target: Target): Promise<readonly ListedProvider[]>;
  /** The JSON Schema of the cluster file. */
  schema(): Promise<unknown>;
  /** Opens the images of a provider that builds its own. @throws BeltError `usage.invalid` for one that does not. */
  openImages(provider: string, onEvent?: Emit): Promise<Images>;
  /** What this host supports, what it lacks, and what is unknown. Changes nothing. */
  checkHost(): Promise<readonly Finding[]>;
}

/** The two ways in which `openCluster` and the command line open a cluster. */
export interface ClusterOpener {
  /** Opens a cluster that exists. @throws BeltError `usage.no-cluster` */
  open(
    name: string,
    emit: Emit,
    /** The cluster file here, for an imported cluster that has applied none yet. */
    file?: string,
  ): Promise<Cluster>;
  /** Opens the cluster that a file or a template describes, which may be new. */
  openDescribed(description: Description, emit: Emit): Promise<Cluster>;
}

/** A cluster file, a template or a cluster, with values for it. */
export interface Description {
  readonly target: Target;
  /** The values of `--set`, each `key=value`. */
  readonly sets: readonly string[];
  /** Keys to forget, whose values came from an earlier `--set` or environment. */
  readonly unset?: readonly string[];
}

/** How to reach the hosts that are inspected. */
export interface ProbeHosts {
  /** The cluster whose machine names may stand for hosts. */
  readonly description?: Description | undefined;
  readonly jump?: string | undefined;
  /** `accept-new` adds unknown host keys to the operator's known hosts. Default: `strict`. */
  readonly hostKeys?: "strict" | "accept-new";
  /** Gets a `waiting` event for each host that is slow. */
  readonly onEvent?: Emit;
}

/** One inspected host, or why it could not be inspected. */
export type InspectedHost =
  | { readonly kind: "seen"; readonly name: string; readonly report: HostReport }
  | { readonly kind: "failed"; readonly name: string; readonly error: unknown };

/** The inputs for a cluster file of existing hosts. */
export interface HostsFrom {
  /** The cluster's name. */
  readonly name: string;
  /** Hosts as for `belt init`: `mg1=ops@203.0.113.11`. */
  readonly hosts?: readonly string[];
  /** A document with the hosts instead, and the name of its file. */
  readonly input?: { readonly text: string; readonly file?: string } | undefined;
  /** The folder of a docker-machine store instead, such as `.docker/machine`, or that of one of its machines. */
  readonly machineStore?: string | undefined;
  readonly managers?: Managers | undefined;
  readonly jump?: string | undefined;
}

/** A built-in cluster file or stack file. */
export interface Template {
  readonly name: string;
  readonly summary: string;
}
