import type { KnownNames, NewCluster } from "../api/clusters.ts";
import type { ListedProvider } from "../api/list-providers.ts";
import type { Target } from "../api/target.ts";
import type { Cluster } from "../api/types.ts";
import type { Managers } from "../core/hosts/adopt/hosts-file.ts";
import type { HostReport } from "../core/hosts/adopt/look.ts";
import type { Images } from "../core/machines/images.ts";
import type { Finding } from "../core/plan/planned.ts";
import type { Restored } from "../ops/backup/cluster-of-backup.ts";
import type { Dependencies } from "../state/dependencies.ts";
import type { Emit } from "../state/events.ts";
import type { TrustFolder } from "../state/home/foreign.ts";
import type { Trust } from "../state/offered-provider.ts";
import type { Secret } from "../util/secret.ts";

/** The cluster layer as the commands use it. The real one is in `real-library.ts`. */
export interface Library {
  /**
   * The same library, able to ask the user whether third-party code may run, whether a `.belt` from elsewhere may be used,
   * and for the passphrase of encrypted keys. It writes to the journal what the user has typed.
   */
  trusting(
    trust: Trust,
    folder: TrustFolder,
    askPassphrase: Dependencies["askPassphrase"],
    typed: string | undefined,
  ): Library;
  /** The folder with the state of all clusters; it may not exist yet. */
  home(): Promise<string>;
  clusterNames(): Promise<readonly string[]>;
  /** The cluster that commands act on if none is named. */
  currentCluster(): Promise<string | undefined>;
  /** @throws BeltError `usage.no-cluster`. */
  useCluster(name: string): Promise<void>;
  /** Opens a cluster that exists. @throws BeltError `usage.no-cluster`. */
  open(name: string, emit: Emit): Promise<Cluster>;
  /** The name of the cluster that a file describes. @throws BeltError `usage.no-cluster`, `usage.renamed`, `spec.invalid` */
  clusterOfFile(target: Extract<Target, { kind: "file" }>): Promise<string>;
  /** Opens the cluster that a file or a template describes, and creates it if it is new. */
  openDescribed(description: Description, emit: Emit): Promise<Cluster>;
  /** Finds the id of a cluster with a lost journal from its providers; `id` selects one if several have its name. */
  findLostId(description: Description, id: string | undefined, signal: AbortSignal): Promise<void>;
  /** Imports an exported cluster; `identity` is the file of the user's own SSH key. Resolves with its name and its file. */
  importCluster(
    sealed: string,
    passphrase: Secret,
    identity: string | undefined,
  ): Promise<{ readonly name: string; readonly file: string }>;
  /** The cluster of a backup: the one here with its id, or a copy beside it. Imports it if it is not here. */
  clusterOfBackup(restored: Restored): Promise<string>;
  /** Inspects hosts over the operator's own SSH, without changes; one result per host, in order. Also takes machine names. */
  probeHosts(
    words: readonly string[],
    options: {
      readonly description: Description | undefined;
      readonly jump: string | undefined;
      readonly hostKeys: "strict" | "accept-new";
    },
    signal: AbortSignal,
  ): Promise<readonly InspectedHost[]>;
  /** A cluster file for existing hosts, from words as the user types them or from a document, and what was understood. @throws BeltError `usage.invalid` */
  hostsFile(from: HostsFrom): Promise<{ readonly text: string; readonly understood: readonly string[] }>;
  /** A cluster file for a running swarm, read from one of its managers without changing anything. */
  swarmFile(
    manager: string,
    options: { readonly name: string; readonly jump: string | undefined },
    signal: AbortSignal,
  ): Promise<string>;
  /** Creates a cluster without machines on a provider, and selects it. */
  newCluster(wish: NewCluster): Promise<{ readonly file: string; readonly notes: readonly string[] }>;
  clusterFile(name: string): Promise<{ readonly path: string; readonly text: string }>;
  /** The names in a cluster from its file and its journal, without connecting to anything. */
  knownNames(name: string): Promise<KnownNames>;
  templates(): Promise<readonly Template[]>;
  /** @throws BeltError `usage.invalid` for an unknown template. */
  templateText(name: string): Promise<string>;
  /** The names of the providers available in the working folder. */
  providers(): Promise<readonly string[]>;
  /** The minimum permissions for a provider's credentials, if any. @throws BeltError `usage.invalid` for an unknown one. */
  policy(provider: string): Promise<string | undefined>;
  /** Every provider that this file, template or cluster can name; untrusted code is not run. */
  listProviders(target: Description["target"]): Promise<readonly ListedProvider[]>;
  /** The JSON Schema of the cluster file. */
  schema(): Promise<unknown>;
  /** Opens the images of a provider that builds its own. @throws BeltError `usage.invalid` for one that does not. */
  openImages(provider: string, emit: Emit): Promise<Images>;
  /** What this host supports, what it lacks, and what is unknown. Changes nothing. */
  checkHost(): Promise<readonly Finding[]>;
}

/** What `up` and `plan` were given. */
export interface Description {
  readonly target: Target;
  /** The values of `--set`, each `key=value`. */
  readonly sets: readonly string[];
  /** Keys to forget, whose values came from an earlier `--set` or environment. */
  readonly unset?: readonly string[];
}

/** One inspected host, or why it could not be inspected. */
export type InspectedHost =
  | { readonly kind: "seen"; readonly name: string; readonly report: HostReport }
  | { readonly kind: "failed"; readonly name: string; readonly error: unknown };

/** The inputs for a cluster file of existing hosts. */
export interface HostsFrom {
  readonly name: string;
  readonly words: readonly string[];
  /** A document with the hosts, if no words were given, and its file, unless it was piped in. */
  readonly input: { readonly text: string; readonly file?: string } | undefined;
  readonly managers: Managers | undefined;
  readonly jump: string | undefined;
}

export interface Template {
  readonly name: string;
  readonly summary: string;
}
