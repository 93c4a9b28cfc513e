import type { ClusterContext } from "../core/context.ts";
import type { WatchInstallOptions, WatchInstallPlan, WatchUnitOptions } from "../ops/watch/install/install.ts";
import type { Outcome } from "../state/result.ts";

/** The watcher as a service of systemd. */
export interface WatchInstalling {
  /** The credentials that `install` would put on these machines, to show first. Changes nothing, and refuses what `install` refuses. */
  planInstall(names: readonly string[], options: WatchInstallOptions, signal: AbortSignal): Promise<WatchInstallPlan>;
  /**
   * Installs or updates the watcher on these machines, with the cluster's keys and the credentials in the environment. Notes them in the
   * cluster file, opens SSH to them, and waits for their heartbeats.
   *
   * @throws BeltError before anything is done: `guard.watcher` for a machine that may run tasks, `host.unfit` if the program cannot get
   *   there, `usage.invalid` if a credential is missing or the provider works only on this host, `state.no-authority`.
   */
  install(names: readonly string[], options: WatchInstallOptions, signal: AbortSignal): Promise<Outcome>;
  /** Undoes `install` on these machines; with `undefined`, on all that the cluster file notes. */
  uninstall(names: readonly string[] | undefined, signal: AbortSignal): Promise<Outcome>;
  /** The text of a unit that runs the watcher on this host. It has no secret. */
  unit(options: WatchUnitOptions): Promise<string>;
}

/** Loaded at first use: a running watcher needs none of it. */
export function installingOn(context: ClusterContext, notWatched: () => Error): WatchInstalling {
  const load = () => import("../ops/watch/install/install.ts");
  const watched = () => (context.spec.watch ? load() : Promise.reject(notWatched()));
  return {
    planInstall: async (names, options, signal) => (await watched()).planInstall(context, names, options, signal),
    install: async (names, options, signal) => (await watched()).install(context, names, options, signal),
    uninstall: async (names, signal) => (await load()).uninstall(context, names, signal),
    unit: async (options) => (await watched()).unitHere(context, options),
  };
}
