import { quoteArgument } from "../../../util/process/shell.ts";
import { incomingName } from "../volume-host.ts";
import type { Restic, VolumeBackup } from "./restic.ts";

/** Restores a backup into the incoming volume of a name, and compares each file with its checksums. A dump becomes the file `dump`. */
export async function fetchBackup(
  restic: Restic,
  { id, volume, method }: VolumeBackup,
  { name, labels }: { readonly name: string; readonly labels: Readonly<Record<string, string>> },
  signal: AbortSignal,
): Promise<void> {
  const { host } = restic;
  await host.install("restic", signal);
  await host.receive(name, labels, signal); // refuses a volume of somebody else's
  await host.remove(incomingName(name), signal);
  const text = `set -e
cd ${quoteArgument(await host.receive(name, labels, signal))}/..
sparse=$(command restic restore --help | grep -o -m 1 -e --sparse) || :
restic restore --no-lock --no-cache --quiet --verify $sparse --target restored ${id}
${method === "dump" ? "mv restored/dump _data/" : 'mv -T "restored/$(ls -A restored)" _data'}
rmdir restored
sync -f .`;
  try {
    await restic.run({ title: `restore ${volume} from the backup ${id}`, text }, signal);
  } catch (error) {
    await host.remove(incomingName(name), signal).catch(() => {}); // the next try removes it
    throw error;
  }
}
