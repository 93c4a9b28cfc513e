import { storeOf } from "../api/backup-store.ts";
import type { Cluster } from "../api/types.ts";
import type { Observed } from "../core/observe/observed.ts";
import { backupsIn } from "../ops/backup/store.ts";
import { withDeadline } from "../util/async/deadline.ts";
import { messageOf } from "../util/errors.ts";
import type { CliContext, Io } from "./context.ts";

/** How late a backup may be, as a factor of the time between two: making one takes a while. */
const grace = 1.2;

/** How long the place of the backups may take to answer, in milliseconds: whoever lost a cluster is waiting. */
const listMs = 3000;

/**
 * What would make a loss worse or likelier, as text: a backup that is overdue, and whatever endangers the managers. Measuring their
 * disks takes some seconds.
 */
export async function warningsOf(
  cluster: Pick<Cluster, "spec" | "source" | "warnings" | "backups">,
  observed: Observed,
  { io, signal }: Pick<CliContext, "io" | "signal">,
  measures = false,
): Promise<readonly string[]> {
  const [risks, strays, overdue] = await Promise.all([
    cluster.warnings(observed, { measures }, signal),
    cluster.backups.strayManagers(observed, signal),
    overdueBackup(cluster, io, signal),
  ]);
  return [...risks, ...strays.map(({ what, fix }) => `${what}. ${fix}`), ...(overdue === undefined ? [] : [overdue])];
}

/** What is wrong if the cluster file says how often backups are made, and the newest is older; `undefined` if nothing is. */
async function overdueBackup(
  cluster: Pick<Cluster, "spec" | "source">,
  io: Pick<Io, "cwd" | "env" | "clock">,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { name, backup } = cluster.spec;
  if (backup?.everyMs === undefined) return undefined;
  const { place } = storeOf(cluster, io);
  let newest: Awaited<ReturnType<typeof backupsIn>>[number] | undefined;
  try {
    const late = { ms: listMs, what: "no answer" };
    [newest] = await withDeadline(late, io.clock, signal, (inner) => backupsIn(place, name, inner));
  } catch (error) {
    signal.throwIfAborted();
    return `cannot tell how old the newest backup of ${name} is: ${place.name}: ${messageOf(error)}`;
  }
  if (!newest) return `there is no backup of ${name} in ${place.name}; belt backup makes one`;
  const ageMs = io.clock.now() - newest.at;
  if (ageMs <= backup.everyMs * grace) return undefined;
  return `the newest backup of ${name} is ${Math.floor(ageMs / 3_600_000)} h old; belt backup timer prints a timer that makes them`;
}
