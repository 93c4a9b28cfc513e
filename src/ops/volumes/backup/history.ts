/** What follows from the earlier backups of a volume: whether a new one has collapsed, and which may go. All pure. */
import { parseKeep, superfluous } from "../../../util/retention.ts";
import type { VolumeRecord } from "../record.ts";
import type { VolumeBackup } from "./restic.ts";

type Dated = Pick<VolumeBackup, "at" | "id" | "machineId" | "shrunkFrom" | "volume">;
type Sized = Pick<VolumeBackup, "bytes" | "method" | "shrunkFrom" | "storedBytes">;

/** By machine, so that the backups of an empty volume on a successor never push out those of the machine that was lost. */
export function seriesIn<T extends Dated>(backups: readonly T[]): readonly (readonly T[])[] {
  return [...Map.groupBy(backups, ({ volume, machineId }) => `${volume} ${machineId}`).values()];
}

/** The ids that `keep` does not keep. @param backups the newest first. */
export function expiredOf(backups: readonly Dated[], keep: string | undefined, now: string): readonly string[] {
  if (keep === undefined) return [];
  return seriesIn(backups).flatMap((series) => {
    if (series[0]?.shrunkFrom !== undefined) return [];
    const timed = series.map(({ id, at, shrunkFrom }) => ({ id, at: Date.parse(at), shrunkFrom }));
    const going = (some: typeof timed) => superfluous(some, parseKeep(keep), Date.parse(now));
    // A collapsed backup never takes the place of a whole one.
    const whole = going(timed.filter(({ shrunkFrom }) => shrunkFrom === undefined));
    return [...whole, ...going(timed).filter(({ shrunkFrom }) => shrunkFrom !== undefined)].map(({ id }) => id);
  });
}

/** The size from which a backup has collapsed, if it has. Later backups inherit that until they have nearly that size again. */
export function collapseOf(now: Sized, previous: Sized | undefined): number | undefined {
  if (!previous) return undefined;
  const { storedBytes = now.bytes } = now;
  if (previous.shrunkFrom !== undefined)
    return storedBytes < 0.9 * previous.shrunkFrom ? previous.shrunkFrom : undefined;
  const isDump = now.method === "dump";
  const isAlike = previous.storedBytes !== undefined && isDump === (previous.method === "dump");
  const [from, to] = isAlike ? [previous.storedBytes, storedBytes] : [previous.bytes, now.bytes];
  // A few small files halve in ordinary use.
  return to < from / (isDump || from >= 2 ** 20 ? 2 : 10) ? from : undefined;
}

/** The time of the last recorded run, if a store that had it lacks it now. That stands until the store has older backups again. */
export function lackedBy(
  name: string,
  stored: readonly Pick<Dated, "at">[],
  { store, backups: [last] }: Pick<VolumeRecord, "backups" | "store">,
): string | undefined {
  if (store?.name !== name) return undefined;
  const { lacks } = store;
  if (lacks !== undefined) return stored.some(({ at }) => at <= lacks) ? undefined : lacks;
  return last && !stored.some(({ at }) => at >= last.at) ? last.at : undefined;
}
