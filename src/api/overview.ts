import { type ClusterContext, providerNames } from "../core/context.ts";
import { observedManagers } from "../core/observe/manager-client.ts";
import { observe } from "../core/observe/observe.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import { readingDeadlineMs } from "../core/observe/query-swarm.ts";
import type { Activity, BackupList, SwarmMap } from "../ops/overview/types.ts";
import type { Unfinished } from "../ops/overview/unfinished.ts";
import type { StackRevision } from "../swarm/stacks/types.ts";
import type { Ending } from "../swarm/tasks/endings.ts";
import { withDeadline } from "../util/async/deadline.ts";

/**
 * Reads a cluster for a display that stays open. Only `list` asks the providers, whose rate limits other commands need too; the
 * other methods work with the machines of the observation that they get. Nothing is changed, and no lock is taken.
 */
export interface Overview {
  /** The machines, and how long to wait before listing them again, in milliseconds. Asks for the passphrase of encrypted keys. */
  list(signal: AbortSignal): Promise<{ readonly listed: Observed; readonly everyMs: number }>;
  /** Observes the swarm again, with what runs where. If no manager answers, up to 128 machines are asked for their own tasks. */
  map(listed: Observed, signal: AbortSignal): Promise<{ readonly observed: Observed; readonly map: SwarmMap }>;
  /** The lock, the last rollout and the watchers. `observed` is that of `map`, as below. */
  activity(observed: Observed, signal: AbortSignal): Promise<Activity>;
  /** The revisions of each stack, the newest first; `undefined` if no manager answers. */
  revisions(
    observed: Observed,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, readonly StackRevision[]>> | undefined>;
  /** The backups where the cluster file keeps them, or else in the working folder. */
  backups(observed: Observed, signal: AbortSignal): Promise<BackupList>;
}

/** A list is repeated after so many of its provider's poll intervals for each 100 machines, but not sooner than `leastMs`. */
const listing = { polls: 5, perMachines: 100, leastMs: 2000 };

/** After how long unfinished work is read again in any case, in milliseconds. */
const unfinishedMs = 15_000;

/** How many backups are named. */
const newestBackups = 3;

/** The overview of an open cluster. */
export function overviewOn(context: ClusterContext): Overview {
  const { spec, vault, fleet, deps } = context;
  const endings = new Map<string, Ending>();
  let last: { readonly key: string; readonly atMs: number; readonly unfinished: Unfinished } | undefined;
  const within = (observed: Observed): ClusterContext => ({
    ...context,
    fleet: fleet.withList([...machinesIn(observed).values()]),
  });
  return {
    list: async (signal) => {
      await vault.unlock();
      const listed = await observe(context, false, signal);
      const paces = await Promise.all(providerNames(spec).map(async (name) => (await fleet.open(name)).plugin.pace));
      const hundreds = Math.ceil(listed.machines.length / listing.perMachines);
      return {
        listed,
        everyMs: Math.max(listing.leastMs, ...paces.map(({ pollMs }) => pollMs * listing.polls * hundreds)),
      };
    },
    map: async (listed, signal) => {
      const [observed, { swarmMap }] = await Promise.all([
        observe(within(listed), true, signal, readingDeadlineMs),
        import("../ops/overview/map.ts"),
      ]);
      const manager = await observedManagers(context, observed, signal);
      if (manager) return { observed, map: await swarmMap(context, { observed, manager, endings }, signal) };
      return { observed, map: await (await import("../ops/overview/own-map.ts")).ownMap(context, observed, signal) };
    },
    activity: async (observed, signal) => {
      const [{ activityOf }, { readUnfinished }, manager, lock] = await Promise.all([
        import("../ops/overview/activity.ts"),
        import("../ops/overview/unfinished.ts"),
        observedManagers(context, observed, signal),
        context.lock.place.read(),
      ]);
      // Its stores are large, and change only under the lock, which is in the folder and in the swarm.
      const key = [context.keyring.swarm?.version, !manager, lock?.owner, context.journal.records.length].join();
      const atMs = deps.clock.elapsed();
      if (last?.key !== key || atMs - last.atMs > unfinishedMs)
        last = { key, atMs, unfinished: await readUnfinished(within(observed), observed, signal) };
      return await activityOf(within(observed), manager, last.unfinished, signal);
    },
    revisions: async (observed, signal) => {
      const [{ revisionLabel, revisionsAmong }, { historyOf }] = await Promise.all([
        import("../swarm/stacks/revisions.ts"),
        import("../ops/stacks/history.ts"),
      ]);
      const configs = await (await observedManagers(context, observed, signal))?.configs.list(revisionLabel, signal);
      const stacks = configs && [...Map.groupBy(revisionsAmong(configs), ({ stack }) => stack)];
      return stacks && Object.fromEntries(stacks.map(([stack, own]) => [stack, historyOf(own)]));
    },
    backups: async (observed, signal) => {
      const [{ storeOf }, { backupsIn }, { readVolumeRecord }] = await Promise.all([
        import("./backup-store.ts"),
        import("../ops/backup/store.ts"),
        import("../ops/volumes/record.ts"),
      ]);
      const record = async (inner: AbortSignal) => {
        const manager = await observedManagers(context, observed, inner);
        return manager && (await readVolumeRecord(manager, inner));
      };
      const { place } = storeOf(context, deps);
      const [backups, volumes] = await Promise.all([
        backupsIn(place, spec.name, signal),
        // Backups matter most when the managers fail.
        withDeadline({ ms: readingDeadlineMs, what: "no answer" }, deps.clock, signal, record).catch(() => undefined),
      ]);
      return {
        place: place.name === deps.cwd ? "." : place.name,
        count: backups.length,
        newest: backups.slice(0, newestBackups).map(({ name, at, size }) => ({ name, atMs: at, bytes: size })),
        volumesAt: volumes?.backedUpAt,
      };
    },
  };
}
