import { type ClusterContext, requireFresh } from "../../core/context.ts";
import type { Damage } from "../../core/observe/manager-state.ts";
import type { Observed } from "../../core/observe/observed.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { underLock } from "../../core/run/under-lock.ts";
import type { Backup } from "../../state/bundle.ts";
import type { Watching } from "../recovery/watch-swarm.ts";
import type { BackupProof } from "./prove-backup.ts";
import type { RestoreOutcome } from "./restore-swarm.ts";
import type { BackupOptions, BackupSource, TakenBackup } from "./take-backup.ts";

/** Backups of an open cluster. */
export interface Backups {
  /** The manager that a backup would be copied from. Changes nothing. @throws BeltError `swarm.no-leader` */
  source(signal: AbortSignal): Promise<BackupSource>;
  /**
   * Makes a backup from the first manager whose state loads in a throwaway engine and holds what the leader holds. It takes no lock:
   * the engine is paused for a moment, and nothing is changed.
   *
   * @throws BeltError `swarm.damaged`, `guard.quorum`, `guard.no-spare`, `state.no-authority`, `disk.*`
   */
  take(options: BackupOptions, signal: AbortSignal): Promise<TakenBackup>;
  /**
   * Loads a backup of this cluster in a throwaway engine on one of its managers.
   *
   * @returns what the engine found, or why no machine could try it.
   * @throws BeltError `swarm.damaged`
   */
  prove(backup: Backup, signal: AbortSignal): Promise<BackupProof | { readonly untried: string }>;
  /**
   * The followers whose state differs from the leader's. Those with another snapshot than the leader's are loaded in a throwaway engine.
   */
  damagedManagers(observed: Observed, signal: AbortSignal): Promise<readonly Damage[]>;
  /** The managers that were given up in a restore or a recovery, and lead the swarm from before again. Asks no others. */
  strayManagers(observed: Observed, signal: AbortSignal): Promise<readonly Damage[]>;
  /**
   * Brings back the swarm from a backup when no manager is left, and then the whole cluster as `up` does. Watches it as `recover`
   * does. `again` is the command that resumes if this one is interrupted: `belt restore …`. `lost` names managers that are off for
   * good.
   *
   * @throws BeltError `guard.quorum` before anything is done, if a manager may still have the swarm.
   */
  restore(
    backup: Backup,
    options: Watching & Allowing & { readonly again: string; readonly lost?: readonly string[] },
    signal: AbortSignal,
  ): Promise<RestoreOutcome>;
  /** Throws what `restore` would refuse. Changes nothing. */
  checkRestore(
    backup: Backup,
    options: { readonly again: string; readonly lost?: readonly string[] },
    signal: AbortSignal,
  ): Promise<void>;
}

/** The backups of an open cluster, loaded at first use. */
export function backupsOn(context: ClusterContext): Backups {
  const load = () => import("./take-backup.ts");
  return {
    source: async (signal) => (await load()).backupSource(context, signal),
    take: async (options, signal) => (await load()).takeBackup(context, options, signal),
    prove: async (backup, signal) => (await import("./prove-backup.ts")).proveBackup(context, backup, signal),
    damagedManagers: async ({ machines }, signal) => {
      const { damagedFollowers, damageOf } = await import("../../core/observe/manager-state.ts");
      return (await damagedFollowers(context, machines, signal)).map(damageOf);
    },
    strayManagers: async (observed, signal) =>
      context.journal.state.rebuilt
        ? (await import("../membership/mark-rebuilt.ts")).strayManagers(context, observed, signal)
        : [],
    checkRestore: async (backup, { again, lost = [] }, signal) =>
      (await import("./restore-swarm.ts")).checkRestore(context, { backup, again, lost }, signal),
    restore: (backup, { again, allowBadEngine, lost = [], ...watching }, outer) => {
      const machines = context.spec.machines.map(({ name }) => name);
      return underLock(
        context,
        { command: "restore", machines, signal: outer, endsRestore: true },
        async ({ signal }) =>
          (await import("./restore-swarm.ts")).restoreSwarm(
            requireFresh(context),
            { backup, watching, again, lost, allowBadEngine },
            signal,
          ),
      );
    },
  };
}
