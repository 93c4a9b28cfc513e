import { emit } from "../../../core/context.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import type { Drafting } from "./draft.ts";
import { expiredOf } from "./history.ts";
import { isLocked, isStall, type VolumeBackup } from "./restic.ts";

/** After so long, no command is at work on a draft any more, in milliseconds. */
const abandonedMs = 2 * 86_400_000;

/** Removes the backups that `keep` does not keep, and spent drafts. */
export async function forgetOld(
  { context, restic, at, signal }: Omit<Drafting, "readsAll" | "warn">,
  { own, drafts }: Readonly<Record<"own" | "drafts", readonly VolumeBackup[]>>,
): Promise<void> {
  const { keep } = context.spec.backup?.volumes ?? {};
  const old = expiredOf(own, keep, at);
  const spent = drafts.flatMap((one) =>
    one.at === at || Date.parse(at) - Date.parse(one.at) > abandonedMs ? one.id : [],
  );
  if (old.length + spent.length === 0) return;
  const text = forgetScript([...old, ...spent], old.length > 0);
  try {
    await restic.run({ title: old.length > 0 ? "remove old backups" : "remove drafts", text }, signal);
  } catch (error) {
    if (!isBeltError(error, "volume.failed") || (old.length > 0 && (isLocked(error) || isStall(error)))) throw error;
    // Drafts do no harm, and an append-only store keeps them.
    if (old.length > 0)
      throw new BeltError("volume.failed", error.message, {
        hint: "The new backups are stored. Let the store's credentials delete, or remove backup.volumes.keep from the cluster file.",
        cause: error,
      });
  }
  if (old.length > 0)
    emit(context, { event: "note", message: `removed what keep: ${keep} does not keep: ${old.join(", ")}` });
}

/** The job that removes snapshots. Some versions of restic end with 0 although the store has refused. */
export function forgetScript(ids: readonly string[], prunes: boolean): string {
  return `restic forget --quiet ${prunes ? "--prune" : ""} ${ids.join(" ")} >"$job/out" 2>&1 &&
  ! grep -q 'unable to remove' "$job/out" || { head -n 2 "$job/out"; exit 1; }`;
}
