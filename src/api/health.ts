import type { ClusterContext } from "../core/context.ts";
import type { Observed } from "../core/observe/observed.ts";
import { type Condition, type HealthOptions, healthOf } from "../ops/doctor/health.ts";
import { withDeadline } from "../util/async/deadline.ts";
import { messageOf } from "../util/errors.ts";

/** How late a backup may be, as a factor of the time between two: making one takes a while. */
const grace = 1.2;

/** How long the place of the backups may take to answer, in milliseconds: whoever lost a cluster is waiting. */
const listMs = 3000;

/** Everything that is wrong with a cluster now. */
export async function health(
  context: ClusterContext,
  observed: Observed,
  options: HealthOptions,
  signal: AbortSignal,
): Promise<readonly Condition[]> {
  return (await Promise.all([healthOf(context, observed, options, signal), overdueBackup(context, signal)])).flat();
}

/** What is wrong if the cluster file says how often backups are made, and the newest is older. */
async function overdueBackup(context: ClusterContext, signal: AbortSignal): Promise<readonly Condition[]> {
  const { spec, deps } = context;
  const { name, backup } = spec;
  if (backup?.everyMs === undefined) return [];
  const [{ storeOf }, { backupsIn }] = await Promise.all([
    import("./backup-store.ts"),
    import("../ops/backup/store.ts"),
  ]);
  const { place } = storeOf(context, deps);
  const condition = (kind: Condition["kind"], what: string) => [{ kind, name: "backup", what } as const];
  try {
    const late = { ms: listMs, what: "no answer" };
    const [newest] = await withDeadline(late, deps.clock, signal, (inner) => backupsIn(place, name, inner));
    if (!newest) return condition("warning", `there is no backup of ${name} in ${place.name}; belt backup makes one`);
    const ageMs = deps.clock.now() - newest.at;
    if (ageMs <= backup.everyMs * grace) return [];
    const age = `${Math.floor(ageMs / 3_600_000)} h old`;
    return condition(
      "warning",
      `the newest backup of ${name} is ${age}; belt backup timer prints a timer that makes them`,
    );
  } catch (error) {
    signal.throwIfAborted();
    return condition(
      "unknown",
      `cannot tell how old the newest backup of ${name} is: ${place.name}: ${messageOf(error)}`,
    );
  }
}
