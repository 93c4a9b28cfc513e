import type { Allowing } from "../../decide/known-bad.ts";
import type { Backup } from "../../record/bundle.ts";
import type { Outcome } from "../../record/result.ts";
import { type ClusterContext, requireFresh } from "../../world/context.ts";
import type { Watching } from "../recovery/watch-swarm.ts";
import { underLock } from "../under-lock.ts";
import type { BackupOptions, BackupSource, TakenBackup } from "./take-backup.ts";

/** Backups of an open cluster. */
export interface Backups {
  /** The manager that a backup would be copied from. Changes nothing. @throws BeltError `swarm.no-leader` */
  source(signal: AbortSignal): Promise<BackupSource>;
  /**
   * Makes a backup, reads it again and opens it. It takes no lock: the engine is paused for a moment, and nothing is changed.
   *
   * @throws BeltError `guard.quorum`, `guard.no-spare`, `state.no-authority`, `disk.*`
   */
  take(options: BackupOptions, signal: AbortSignal): Promise<TakenBackup>;
  /**
   * Brings back the swarm from a backup when no manager is left, and then the whole cluster as `up` does. Watches it as `recover`
   * does. `again` is the command that goes on if this one is interrupted: `belt restore …`.
   *
   * @throws BeltError `guard.quorum` before anything is done, if a manager may still have the swarm.
   */
  restore(
    backup: Backup,
    options: Watching & Allowing & { readonly again: string },
    signal: AbortSignal,
  ): Promise<Outcome>;
}

/** The backups of an open cluster, loaded at first use. */
export function backupsOn(context: ClusterContext): Backups {
  const load = () => import("./take-backup.ts");
  return {
    source: async (signal) => (await load()).backupSource(context, signal),
    take: async (options, signal) => (await load()).takeBackup(context, options, signal),
    restore: (backup, { again, allowBadEngine, ...watching }, outer) => {
      const machines = context.spec.machines.map(({ name }) => name);
      return underLock(context, { command: "restore", machines, signal: outer }, async ({ signal }) =>
        (await import("./restore-swarm.ts")).restoreSwarm(
          requireFresh(context),
          { backup, watching, again, allowBadEngine },
          signal,
        ),
      );
    },
  };
}
