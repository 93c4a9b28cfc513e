import type { ClusterContext, LiveCluster } from "../core/context.ts";
import type { Need } from "../core/observe/dial-ahead.ts";
import { observe } from "../core/observe/observe.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import { readingDeadlineMs } from "../core/observe/query-swarm.ts";
import { pickViews } from "../core/plan/pick.ts";
import type { RecentReads } from "../ops/apply/up.ts";
import type { Machine } from "../providers/provider.ts";
import { BeltError } from "../util/errors.ts";

/** Shares one observation among everything that a command only reads. */
export interface ObservationCache {
  /** Observes the cluster again. With `waitsForElection`, it waits as long for a manager as a command that changes something. */
  readonly observe: (
    swarm: boolean,
    signal: AbortSignal,
    options?: {
      readonly waitsForElection?: boolean;
      readonly timeoutMs?: number | undefined;
      readonly need?: Need | undefined;
    },
  ) => Promise<Observed>;
  /** Finds a machine in the last observation. @throws BeltError `usage.no-such-machine` */
  readonly find: (name: string, signal: AbortSignal) => Promise<Machine>;
  /** The machines of the last observation, unless it is too old or the journal has grown since. */
  readonly listed: () => Promise<ReadonlyMap<string, Machine> | undefined>;
  /** Keeps what a plan read from hosts, together with the observation that it was made from. */
  readonly keep: (observed: Promise<Observed>, readings: RecentReads["readings"]) => void;
  /** What the last plan read, unless it is too old or the journal has grown since. Hosts' answers are used once. */
  readonly recent: () => Promise<RecentReads | undefined>;
}

/** How long a list of machines counts as current, in milliseconds. A list that waits for one silent host is older when it is complete. */
const currentMs = 5000;

/** The same for hosts' answers, from the start of the plan: inspecting many takes a while. A manual change since waits for the next run. */
const readingsMs = 30_000;

/** The cache of an open cluster. */
export function cacheOn(context: LiveCluster & Pick<ClusterContext, "vault">): ObservationCache {
  let last: Promise<Observed> | undefined;
  let records = 0;
  let readings: RecentReads["readings"];
  const renew: ObservationCache["observe"] = (
    swarm,
    signal,
    { waitsForElection = false, timeoutMs = readingDeadlineMs, need } = {},
  ) => {
    records = context.journal.records.length;
    const pending = (async () => {
      if (swarm) await context.vault.unlock();
      return await observe(context, swarm, signal, waitsForElection ? undefined : timeoutMs, need);
    })();
    last = pending;
    readings = undefined;
    pending.catch(() => {
      if (last === pending) last = undefined;
    });
    return pending;
  };
  const find: ObservationCache["find"] = async (name, signal) => {
    const [view] = pickViews([name], (await (last ?? renew(false, signal))).machines);
    if (view) return view.machine;
    throw new BeltError("internal", `${name} was neither found nor missed`);
  };
  const keep: ObservationCache["keep"] = (observed, read) => {
    if (observed === last) readings = read;
  };
  const isYounger = (seen: Observed | undefined, ms: number): seen is Observed =>
    seen?.at !== undefined &&
    context.journal.records.length === records &&
    Math.abs(context.deps.clock.now() - seen.at) <= ms;
  const listed: ObservationCache["listed"] = async () => {
    const seen = await last?.catch(() => undefined);
    return isYounger(seen, currentMs) ? machinesIn(seen) : undefined;
  };
  const recent: ObservationCache["recent"] = async () => {
    const [seen, read] = [await last, readings];
    readings = undefined;
    if (isYounger(seen, currentMs)) return { machines: machinesIn(seen), readings: read };
    return read?.size && isYounger(seen, readingsMs) ? { readings: read } : undefined;
  };
  return { observe: renew, find, listed, keep, recent };
}
