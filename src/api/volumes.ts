import type { ClusterContext } from "../core/context.ts";
import { observe } from "../core/observe/observe.ts";
import type { DataLossConsent } from "../core/run/overrides.ts";
import { underLock, type Work } from "../core/run/under-lock.ts";
import type { BackupChoice, VerifyOutcome } from "../ops/volumes/backup/catalog.ts";
import type { VolumeBackup } from "../ops/volumes/backup/restic.ts";
import type { RestoredVolume, VolumeRestore } from "../ops/volumes/backup/restore.ts";
import type { VolumeBackupOptions, VolumeBackupOutcome, VolumeBackupPlan } from "../ops/volumes/backup/take.ts";
import type { VolumeList } from "../ops/volumes/list.ts";
import type { VolumeMove, VolumeMoveOutcome, VolumeMovePlan } from "../ops/volumes/move/move.ts";
import type { NamedVolume } from "../ops/volumes/remove.ts";
import type { Outcome } from "../state/result.ts";
import type { Secret } from "../util/secret.ts";

/** The Docker volumes on the cluster's machines. Each `plan…` throws what its operation would refuse, and changes no volume or service. */
export interface Volumes {
  list(signal: AbortSignal): Promise<VolumeList>;
  /** Moves a volume to another node, with its services and their other volumes. @throws BeltError `guard.data`, `volume.failed` */
  move(move: VolumeMove, signal: AbortSignal): Promise<VolumeMoveOutcome>;
  /** `undefined` if the volume is there already. */
  planMove(move: VolumeMove, signal: AbortSignal): Promise<VolumeMovePlan | undefined>;
  /**
   * What `copyVolumes` would move off machines that are evacuated, or `removed`. If `othersCome`, no node needs to have room yet.
   */
  planCopy(
    names: readonly string[],
    options: { readonly removed?: boolean; readonly othersCome?: boolean } & DataLossConsent,
    signal: AbortSignal,
  ): Promise<readonly Pick<VolumeMovePlan, "volumes" | "from" | "services">[]>;
  /** Deletes volumes that nothing uses. @throws BeltError `guard.data` */
  remove(volumes: readonly NamedVolume[], signal: AbortSignal): Promise<Outcome>;
  /** The same volumes, each with its node. */
  planRemoval(volumes: readonly NamedVolume[], signal: AbortSignal): Promise<readonly NamedVolume[]>;
  /** Backs up the named volumes, or all, to the store of `backup.volumes`, and applies its retention. */
  backUp(names: readonly string[], signal: AbortSignal, options?: VolumeBackupOptions): Promise<VolumeBackupOutcome>;
  planBackup(names: readonly string[], signal: AbortSignal, options?: VolumeBackupOptions): Promise<VolumeBackupPlan>;
  /** The backups in the store, the newest first. Installs restic on a manager if no machine has it, as `planRestore` does. */
  backups(signal: AbortSignal): Promise<readonly VolumeBackup[]>;
  /** Without `volumes`, the outcome is `partial` if only some are restored. @throws BeltError `guard.data` before any change; `volume.failed` */
  restore(
    restore: VolumeRestore,
    signal: AbortSignal,
  ): Promise<Outcome & { readonly volumes: readonly RestoredVolume[] }>;
  planRestore(restore: VolumeRestore, signal: AbortSignal): Promise<readonly RestoredVolume[]>;
  /** Restores backups into scratch space, compares each file with its checksums, and tries their services on them in throwaway tasks. */
  verify(choice: BackupChoice & { readonly node?: string | undefined }, signal: AbortSignal): Promise<VerifyOutcome>;
  /** The password of the restic repository. */
  key(): Promise<Secret>;
}

/** The volumes of an open cluster. Each operation is loaded at first use. */
export function volumesOn(context: ClusterContext): Volumes {
  const locked = <Result extends Outcome>(verb: string, signal: AbortSignal, work: Work<Result>): Promise<Result> =>
    underLock(context, { command: `volume ${verb}`, machines: [], signal, takesAway: true }, work);
  const moving = () => import("../ops/volumes/move/move.ts");
  const removing = () => import("../ops/volumes/remove.ts");
  const taking = () => import("../ops/volumes/backup/take.ts");
  const catalog = () => import("../ops/volumes/backup/catalog.ts");
  const restoring = () => import("../ops/volumes/backup/restore.ts");
  return {
    list: async (signal) => (await import("../ops/volumes/list.ts")).listVolumes(context, signal),
    move: (move, outer) =>
      locked("move", outer, async ({ signal }) => (await moving()).moveVolume(context, move, signal)),
    planMove: async (move, signal) => (await moving()).planMove(context, move, signal),
    planCopy: async (names, options, signal) => {
      const observed = await observe(context, true, signal);
      const targets = observed.machines.filter(({ name }) => names.includes(name));
      const { checkClearing } = await import("../ops/volumes/move/clear.ts");
      return await checkClearing(context, { ...options, observed, targets }, signal);
    },
    remove: (volumes, outer) =>
      locked("rm", outer, async ({ signal }) => (await removing()).removeVolumes(context, volumes, signal)),
    planRemoval: async (volumes, signal) => (await removing()).planRemoval(context, volumes, signal),
    backUp: (names, signal, options) =>
      locked("backup", signal, async (held) => (await taking()).backUpVolumes(held, names, options)),
    planBackup: async (names, signal, options) => (await taking()).planBackup(context, names, signal, options),
    backups: async (signal) => (await (await catalog()).readCatalog(context, signal)).backups,
    restore: (restore, outer) =>
      locked("restore", outer, async ({ signal }) => (await restoring()).restoreVolumes(context, restore, signal)),
    planRestore: async (restore, signal) => (await restoring()).planRestore(context, restore, signal),
    verify: (choice, signal) =>
      locked("verify", signal, async (held) => {
        const outcome = await (await catalog()).verifyBackups(held, choice);
        return await (await import("../ops/volumes/backup/verified.ts")).recordVerification(held, choice, outcome);
      }),
    key: async () => (await import("../ops/volumes/backup/store.ts")).volumeKey(context),
  };
}
