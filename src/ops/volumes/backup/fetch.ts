import { quoteArgument } from "../../../util/process/shell.ts";
import type { Restic, VolumeBackup } from "./restic.ts";

/**
 * Restores a backup into a stage, and compares each file with its checksums. Files become its `_data`, and a dump the file `dump`: in
 * `_data` if that is wanted `asFile`, and otherwise beside it.
 */
export async function fetchBackup(
  restic: Restic,
  { id, volume, method, storedBytes }: VolumeBackup,
  { stage, asFile }: { readonly stage: string; readonly asFile: boolean },
  signal: AbortSignal,
): Promise<void> {
  await restic.host.install("restic", signal);
  // A bind mount may be a single file.
  const ofFiles = `one=restored/$(ls -A restored)
if [ -d "$one" ]; then mv -T "$one" _data; else ${asFile ? "" : "rm -d _data; "}mv "$one" _data; fi`;
  // restic's own repair cuts what is lost out of a snapshot, and keeps its tags.
  const isWhole = `[ $(wc -c <restored/dump) -ge ${storedBytes ?? 0} ] || { echo "the dump is shorter than it was stored"; exit 1; }`;
  const text = `set -e
cd ${quoteArgument(stage)}
sparse=$(command restic restore --help | grep -o -m 1 -e --sparse) || :
restic restore --no-lock --no-cache --quiet --verify $sparse --target restored ${id} || exit
${method === "dump" ? `${isWhole}; mv restored/dump ${asFile ? "_data/" : "."}` : ofFiles}
rmdir restored
sync -f .`;
  await restic.run({ title: `restore ${volume} from the backup ${id}`, text }, signal);
}
