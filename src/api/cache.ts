import type { ClusterContext, LiveCluster } from "../core/context.ts";
import { observe } from "../core/observe/observe.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import { readingDeadlineMs } from "../core/observe/query-swarm.ts";
import { pickViews } from "../core/plan/pick.ts";
import type { Machine } from "../providers/provider.ts";
import { BeltError } from "../util/errors.ts";

/** Shares one observation among everything that a command only reads. */
export interface ObservationCache {
  /** Observes the cluster again. With `patient`, it waits as long for a manager as a command that changes something. */
  readonly look: (swarm: boolean, signal: AbortSignal, patient?: boolean, timeoutMs?: number) => Promise<Observed>;
  /** Finds a machine in the last observation. @throws BeltError `usage.no-such-machine` */
  readonly find: (name: string, signal: AbortSignal) => Promise<Machine>;
  /** The machines of the last observation by name, unless it is older than five seconds or the journal has grown since. */
  readonly justListed: () => Promise<ReadonlyMap<string, Machine> | undefined>;
}

/** How long a list of machines counts as current, in milliseconds. A list that waits for one silent host is older when it is complete. */
const currentMs = 5000;

/** The lookout of an open cluster. */
export function cacheOn(context: LiveCluster & Pick<ClusterContext, "vault">): ObservationCache {
  let last: Promise<Observed> | undefined;
  let records = 0;
  const look: ObservationCache["look"] = (swarm, signal, patient = false, timeoutMs = readingDeadlineMs) => {
    records = context.journal.records.length;
    const looking = (async () => {
      // Typing a passphrase, and the work of checking it, must not count against the managers' time to answer.
      if (swarm && (await context.vault.isLocked())) await context.vault.identity();
      return await observe(context, swarm, signal, patient ? undefined : timeoutMs);
    })();
    last = looking;
    looking.catch(() => {
      if (last === looking) last = undefined;
    });
    return looking;
  };
  const find: ObservationCache["find"] = async (name, signal) => {
    const [view] = pickViews([name], (await (last ?? look(false, signal))).machines);
    if (view) return view.machine;
    throw new BeltError("internal", `${name} was neither found nor missed`);
  };
  const justListed: ObservationCache["justListed"] = async () => {
    const seen = await last;
    if (seen?.at === undefined || context.journal.records.length !== records) return undefined;
    return Math.abs(context.deps.clock.now() - seen.at) <= currentMs ? machinesIn(seen) : undefined;
  };
  return { look, find, justListed };
}
