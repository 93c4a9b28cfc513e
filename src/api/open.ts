import path from "node:path";
import type { Finding } from "../core/plan/planned.ts";
import { withPlugins } from "../core/plugins/registry-for.ts";
import type { Imported, Sealed } from "../ops/access/import-cluster.ts";
import type { ProviderPlugin } from "../providers/provider.ts";
import { providers } from "../providers/registry.ts";
import { createConnect } from "../ssh/connect.ts";
import type { Emit } from "../state/events.ts";
import type { Trust } from "../state/offered-provider.ts";
import { systemClock } from "../util/async/clock.ts";
import { answerTimeoutOf, lockWaitOf, withAnswerTimeout } from "../util/async/patience.ts";
import { pathExists } from "../util/fs/host-files.ts";
import { probePort } from "../util/net/probe-port.ts";
import { rejectsAtOnce } from "../util/net/rejects-at-once.ts";
import { runProcess } from "../util/process/processes.ts";
import { surroundings } from "../util/process/surroundings.ts";
import { jitter } from "../util/random.ts";
import type { Secret } from "../util/secret.ts";
import { type NamedStore, storeNamed } from "./backup-store.ts";
import { resolveTargetAround, type Target } from "./target.ts";
import type { Cluster } from "./types.ts";
import type { ClusterOpener, Workspace } from "./workspace.ts";
import { type Surroundings, workspaceOn } from "./workspace-on.ts";

/** Which cluster to open, and where to send events. */
export type OpenOptions = {
  /** The working folder: the state is in the nearest `.belt` at or above it. Default: the process's working folder. */
  readonly cwd?: string;
  readonly onEvent?: Emit;
  /** Values as for `--set`, each `key=value`; for a file or a template. */
  readonly set?: readonly string[];
  /** Additional providers by name, made with `defineProvider`. */
  readonly providers?: Readonly<Record<string, ProviderPlugin>>;
  /** Which providers found next to the cluster file may run: their names, or a function that decides. Default: none. */
  readonly trust?: readonly string[] | Trust;
  /** Whether to use a `.belt` that came with a clone, a copy or an archive. Default: refuse it. */
  readonly trustFolder?: boolean;
  /** The least time to wait for every answer, in milliseconds, for slow hosts or links. Default: `BELT_ANSWER_TIMEOUT`. */
  readonly answerTimeoutMs?: number;
  /** How long a change waits for the lock of another command, in milliseconds. Default: `BELT_WAIT_FOR_LOCK`, else only changes of stacks wait. */
  readonly lockWaitMs?: number;
  /** Whether a change that breaks something is kept. Default: it is taken back, and throws `change.harmful`. */
  readonly allowOutage?: boolean;
} & (
  | { readonly file: string }
  | { readonly template: string }
  /** An existing cluster. */
  | { readonly name: string }
  /**
   * A file, a template or a cluster, as for `belt up`. Without it, the cluster file here; else the cluster in use, or the only one;
   * else the template for a first cluster.
   */
  | { readonly target?: string }
);

/**
 * Opens a cluster by its cluster file, by a built-in template, or by its name. Nothing is written or created until a method
 * that changes something is called. Dispose of the cluster to close its connections.
 *
 * @throws BeltError `spec.invalid` with every problem of the file, `usage.no-cluster`, `usage.invalid`, `state.*`.
 */
export async function openCluster(options: OpenOptions = {}): Promise<Cluster> {
  const { onEvent = () => {}, set: sets = [] } = options;
  const workspace = workspaceFor(options);
  if ("name" in options) return await workspace.open(options.name, onEvent);
  return await workspace.openDescribed({ target: await targetOf(options, workspace), sets }, onEvent);
}

async function targetOf(
  options: Exclude<OpenOptions, { readonly name: string }>,
  workspace: Workspace,
): Promise<Target> {
  const { cwd, env } = surroundingsOf(options);
  if ("file" in options) return { kind: "file", path: path.resolve(cwd, options.file) };
  if ("template" in options) return { kind: "template", name: options.template };
  const templates = async () => (await workspace.templates()).map(({ name }) => name);
  const around = { ...workspace, cwd, env, exists: pathExists, templates };
  return (await resolveTargetAround({ argument: options.target }, around, true)).target;
}

/** Where a workspace is, and what it may use. */
export type WorkspaceOptions = Pick<
  OpenOptions,
  "cwd" | "providers" | "trust" | "trustFolder" | "answerTimeoutMs" | "lockWaitMs" | "allowOutage"
>;

/** Opens the nearest `.belt` at or above a folder, for what is not about one open cluster. Reads and writes nothing by itself. */
export function openWorkspace(options: WorkspaceOptions = {}): Workspace {
  return workspaceFor(options);
}

/**
 * Checks what this host supports for clusters and local machines, as `belt doctor` does. Changes nothing. Findings of the kind
 * `problem` have to be fixed first.
 */
export async function checkHost(options: Pick<OpenOptions, "cwd" | "trustFolder"> = {}): Promise<readonly Finding[]> {
  return await workspaceFor(options).checkHost();
}

/**
 * Imports a cluster that was exported with {@link Cluster.export} into the nearest `.belt` at or above a folder. It also takes a
 * backup, with an age identity in place of the passphrase if that was encrypted for recipients.
 *
 * @throws BeltError `usage.invalid` for a wrong passphrase, a damaged text, or a cluster name that exists.
 */
export async function importCluster(
  sealed: string,
  passphrase: Secret | { readonly identity: Secret },
  options: WorkspaceOptions & Pick<Sealed, "identity"> = {},
): Promise<Imported> {
  return await workspaceFor(options).importCluster(sealed, passphrase, options.identity);
}

/**
 * Opens a store for backups: a folder, or `s3://bucket/folder`. A name that ends with `.age` is one file in its store.
 *
 * @throws BeltError `usage.invalid`
 */
export function openBackupStore(location: string, options: Pick<OpenOptions, "cwd"> = {}): NamedStore {
  return storeNamed(location, surroundingsOf(options));
}

function workspaceFor(options: WorkspaceOptions): Workspace & ClusterOpener {
  const { providers: own = {}, trust = [], trustFolder = false } = options;
  const around = surroundingsOf(options);
  const parts = {
    run: runProcess,
    providers: withPlugins(providers, own),
    connect: createConnect({ clock: around.clock }),
    probePort,
    rejectsAtOnce,
  };
  return workspaceOn(around, async () => parts, {
    trust: typeof trust === "function" ? trust : ({ name }) => trust.includes(name),
    trustFolder: () => trustFolder,
  });
}

function surroundingsOf({ cwd = ".", answerTimeoutMs, lockWaitMs, allowOutage }: WorkspaceOptions): Surroundings {
  const own = surroundings();
  const clock = withAnswerTimeout(systemClock, answerTimeoutOf(answerTimeoutMs, own.env));
  return {
    ...own,
    cwd: path.resolve(own.cwd, cwd),
    clock,
    random: jitter,
    lockWaitMs: lockWaitOf(lockWaitMs, own.env),
    allowOutage,
  };
}
