import path from "node:path";
import { listTemplates } from "../config/templates.ts";
import type { Finding } from "../core/plan/planned.ts";
import { withGiven } from "../core/plugins/given-plugins.ts";
import { pluginSource } from "../core/plugins/plugin-source.ts";
import type { Sealed } from "../ops/access/import-cluster.ts";
import type { ProviderPlugin } from "../providers/provider.ts";
import { providers } from "../providers/registry.ts";
import { createConnect } from "../ssh/connect.ts";
import type { Dependencies } from "../state/dependencies.ts";
import type { Emit } from "../state/events.ts";
import { folderStore } from "../state/folder-store.ts";
import { admitted } from "../state/home/foreign.ts";
import { clusterNames, currentCluster, findHome, type Home } from "../state/home/home.ts";
import type { Trust } from "../state/offered-provider.ts";
import { systemClock } from "../util/async/clock.ts";
import { pathExists } from "../util/fs/host-files.ts";
import { runProcess } from "../util/process/processes.ts";
import { type Surroundings, surroundings } from "../util/process/surroundings.ts";
import { thisHost } from "../util/process/this-host.ts";
import { jitter } from "../util/random.ts";
import type { Secret } from "../util/secret.ts";
import { providersHere } from "./clusters.ts";
import { openNamed } from "./open-cluster.ts";
import { openTarget } from "./open-target.ts";
import { resolveTargetAround, type Target } from "./target.ts";
import type { Cluster } from "./types.ts";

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
  const deps = dependencies(options);
  const home = await homeFor(deps, options);
  if ("name" in options) return await openNamed(home, options.name, deps);
  return await openTarget(home, { target: await targetOf(options, home, deps), sets: options.set ?? [] }, deps);
}

async function targetOf(
  options: Exclude<OpenOptions, { readonly name: string }>,
  home: Home,
  { cwd, env }: Dependencies,
): Promise<Target> {
  if ("file" in options) return { kind: "file", path: path.resolve(cwd, options.file) };
  if ("template" in options) return { kind: "template", name: options.template };
  const around = {
    ...{ cwd, env, exists: pathExists, home: async () => home.path },
    clusterNames: () => clusterNames(home),
    currentCluster: () => currentCluster(home),
    templates: async () => listTemplates().map(({ name }) => name),
  };
  return (await resolveTargetAround({ word: options.target }, around, true)).target;
}

/**
 * Checks what this host supports for clusters and local machines, as `belt doctor` does. Changes nothing. Findings of the kind
 * `problem` have to be fixed first.
 */
export async function checkHost(options: Pick<OpenOptions, "cwd" | "trustFolder"> = {}): Promise<readonly Finding[]> {
  const { checkHost: check } = await import("../ops/doctor/check-host.ts");
  const deps = dependencies(options);
  const home = (): Promise<Home> => homeFor(deps, options);
  return await check({
    ...{ host: thisHost(), env: deps.env, home },
    providers: async () => await providersHere(await home(), deps),
  });
}

type Around = Pick<OpenOptions, "cwd" | "onEvent" | "providers" | "trust" | "trustFolder">;

async function homeFor({ cwd, env, uid }: Surroundings, { trustFolder = false }: Around): Promise<Home> {
  return await admitted(await findHome(cwd, env, uid), () => trustFolder, env);
}

function dependencies({ cwd, onEvent, providers: given = {}, trust = [], ...more }: Around): Dependencies {
  const own = surroundings();
  const folder = cwd === undefined ? own.cwd : path.resolve(own.cwd, cwd);
  const home = (): Promise<Home> => homeFor({ ...own, cwd: folder }, more);
  const agreed: Trust = typeof trust === "function" ? trust : ({ name }) => trust.includes(name);
  return {
    ...own,
    cwd: folder,
    clock: systemClock,
    random: jitter,
    run: runProcess,
    emit: onEvent ?? (() => {}),
    providers: withGiven(providers, given),
    plugins: pluginSource({ home, clock: systemClock, trust: agreed }),
    connect: createConnect({ clock: systemClock }),
    store: folderStore,
  };
}

/**
 * Imports a cluster that was exported with {@link Cluster.export} into the nearest `.belt` at or above a folder.
 *
 * @throws BeltError `usage.invalid` for a wrong passphrase, a damaged text, or a cluster name that exists.
 */
export async function importCluster(
  sealed: string,
  passphrase: Secret,
  options: Pick<OpenOptions, "cwd" | "providers" | "trust" | "trustFolder"> & Pick<Sealed, "identity"> = {},
): Promise<{ readonly name: string; readonly file: string }> {
  const deps = dependencies(options);
  const { importCluster: unpack } = await import("../ops/access/import-cluster.ts");
  return await unpack(await homeFor(deps, options), { sealed, passphrase, identity: options.identity }, deps);
}
