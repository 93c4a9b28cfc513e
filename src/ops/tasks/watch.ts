import type { LiveCluster } from "../../core/context.ts";
import { type OpenSwarm, openSwarm, SwarmFollower } from "../../core/observe/open-swarm.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { listingTimeMs } from "../../swarm/tasks/listing-time.ts";
import { isBeltError } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { explainedTasks, type Task } from "./list.ts";

/** The tasks at one moment. */
export interface TaskListing {
  readonly tasks: readonly Task[];
  /** When they were read, by this host's clock, in ISO 8601. */
  readonly readAt: string;
  /** Why they could not be read again since; `null` if they are current. */
  readonly staleReason: string | null;
}

interface Selection {
  readonly names: readonly string[];
  readonly all: boolean;
}

/** The pause between two listings. */
const pollMs = 2000;

/** How long a listing may take. It may wait for nodes twice, to explain tasks that have ended. */
const listingMs = 30_000;

/** Lists tasks again and again, until the signal aborts. Only the first listing can fail: later, the last one is repeated as stale. */
export async function* watchedTasks(
  context: LiveCluster,
  selection: Selection,
  signal: AbortSignal,
): AsyncGenerator<TaskListing, never> {
  const { clock } = context.deps;
  const current = (tasks: readonly Task[]): TaskListing => ({
    tasks,
    readAt: new Date(clock.now()).toISOString(),
    staleReason: null,
  });
  const first = await openSwarm(context, signal);
  const follower = new SwarmFollower(context, first);
  let listing = current(await explainedTasks(context, first, selection, signal));
  for (;;) {
    yield listing;
    await clock.sleep(pollMs, signal);
    try {
      if (await follower.read(readingDeadlineMs, signal, haveNodesChanged)) follower.outdate();
      const ms = listingMs + listingTimeMs(listing.tasks.length);
      listing = current(await follower.read(ms, signal, (swarm, inner) => remaining(context, swarm, selection, inner)));
    } catch (error) {
      signal.throwIfAborted();
      if (!isBeltError(error)) throw error;
      listing = { ...listing, staleReason: error.message };
    }
  }
}

async function haveNodesChanged({ nodes, observed }: OpenSwarm, signal: AbortSignal): Promise<boolean> {
  const summary = (some: readonly SwarmNode[]): string =>
    some
      .map(({ id, version, status }) => `${id} ${version} ${status}`)
      .sort()
      .join();
  return summary(await nodes.list(signal)) !== summary(observed.nodes);
}

/** The tasks of those names that still mean something. A service that was removed may be deployed again. */
async function remaining(
  context: LiveCluster,
  swarm: OpenSwarm,
  { names, all }: Selection,
  signal: AbortSignal,
): Promise<readonly Task[]> {
  try {
    return await explainedTasks(context, swarm, { names, all }, signal);
  } catch (error) {
    if (!isBeltError(error, "usage.no-such-task")) throw error;
    if (names.length < 2) return [];
    const found = await Promise.all(names.map((name) => remaining(context, swarm, { names: [name], all }, signal)));
    const distinct = new Map(found.flat().map((task) => [task.id, task]));
    return [...distinct.values()].sort((a, b) => naturalCompare(a.name, b.name));
  }
}
