import path from "node:path";
import type { ClusterContext } from "../core/context.ts";
import { importedCopy } from "../core/load-spec.ts";
import { fromInside } from "../core/machine-address.ts";
import { observeSwarm } from "../core/observe/observe.ts";
import { stalledWatchers } from "../core/shared/older-watchers.ts";
import { livingWatchers, readRecord, type SharedRecord, updateRecord } from "../core/shared/record.ts";
import { type OtherRevision, otherRevision, specOf } from "../core/shared/revision.ts";
import { lastAlerts } from "../ops/watch/alerts.ts";
import { Watcher, type WatchOptions } from "../ops/watch/watcher.ts";
import { requireAuthority } from "../state/keys/keys.ts";
import { BeltError } from "../util/errors.ts";
import { type Classified, reportOf } from "../util/finding.ts";
import { serveText } from "../util/net/serve-text.ts";
import { inspecting } from "../util/read-only.ts";
import { storeOf } from "./backup-store.ts";
import { health } from "./health.ts";
import { installingOn, type WatchInstalling } from "./watch-install.ts";

/** What the swarm knows of its watchers. */
export interface WatchStatus {
  /** Who applied the cluster file that they follow, and when. */
  readonly revision: { readonly by: string; readonly at: string };
  readonly pausedBy: string | undefined;
  /** Those of the last day, with the age of their heartbeat in milliseconds. */
  readonly watchers: readonly {
    readonly who: string;
    readonly ageMs: number;
    readonly isAlive: boolean;
    /** Set if it is known to heal nothing, whatever its heartbeat says: why, and the command that renews it. */
    readonly stalled?: (Classified & { readonly what: string; readonly fix: string }) | undefined;
  }[];
  /** The repairs that were begun on machines that are not well again. */
  readonly tries: readonly { readonly machine: string; readonly restarts: number; readonly creates: number }[];
  /** The conditions that were alerted and have not ended. */
  readonly alerts: readonly string[];
  /** How many alerts a channel has not taken yet. */
  readonly undelivered?: number;
}

/** The watcher of a cluster whose file has `watch`. Without that, all but `otherRevision` and `uninstall` throw BeltError `usage.invalid`. */
export interface Watch extends WatchInstalling {
  /** Heals the cluster until the signal aborts, and then rejects with its reason. Resolves if the cluster is removed. */
  run(options: WatchOptions, signal: AbortSignal): Promise<void>;
  status(signal: AbortSignal): Promise<WatchStatus>;
  /** Keeps all watchers from beginning repairs. They still alert. */
  pause(signal: AbortSignal): Promise<void>;
  /** Ends a pause, and lets repairs be tried again that were given up. */
  resume(signal: AbortSignal): Promise<void>;
  /** The applied cluster file, if the one here is not based on it. `up` then needs its digest as `replacesRevision`. */
  otherRevision(signal: AbortSignal): Promise<OtherRevision | undefined>;
}

/** Opens the same cluster with another description. */
export type OpenAs = (described: Pick<ClusterContext, "given" | "spec">) => Promise<ClusterContext>;

/** The watcher of an open cluster. */
export function watchOn(context: ClusterContext, openAs: OpenAs): Watch {
  const { spec, deps } = context;
  const notWatched = () =>
    new BeltError("usage.invalid", `the applied cluster file of ${spec.name} has no watch section`, {
      reason: "setting",
      hint: "Add watch: {} to the cluster file, then run: belt up",
    });
  const change = async (of: (record: SharedRecord) => Partial<SharedRecord>, signal: AbortSignal) => {
    if (!spec.watch) throw notWatched();
    const { engine } = (await observeSwarm(context, signal)).leader;
    const record = await updateRecord(engine, of, signal);
    if (!record.revision) throw notWatched();
    return { engine, revision: record.revision };
  };
  return {
    ...installingOn(context, notWatched),
    run: async (options, signal) => {
      if (!spec.watch) throw notWatched();
      const { runsOn } = options;
      if (runsOn !== undefined && ![...spec.machines, ...(spec.extras ?? [])].some(({ name }) => name === runsOn))
        throw new BeltError("usage.invalid", `${spec.name} has no machine ${runsOn}`, {
          reason: "not-found",
          hint: "See the names: belt ls",
        });
      if (!options.dryRun) await requireAuthority(context.keys);
      // On a machine, it reaches the others from inside, and goes by that machine's name.
      const openHere: OpenAs = async (described) => {
        if (runsOn === undefined) return await openAs(described);
        const opened = await openAs({ ...described, spec: fromInside(described.spec) });
        return { ...opened, deps: { ...opened.deps, hostname: runsOn } };
      };
      const own = runsOn === undefined ? context : await openHere({ spec, given: context.given });
      await using _fleet = own === context ? undefined : own.fleet;
      await using _sessions = own === context ? undefined : own.sessions;
      await using watcher = new Watcher(own, {
        ...options,
        backups: (inner) => storeOf(inner, deps).place,
        health,
        open: async (revision) => {
          const opened = await openHere({ spec: await specOf(context, revision), given: revision.given });
          const { operatorKeys } = revision;
          const authorizedKeys = async () => [(await opened.keys()).ssh.publicKey, ...operatorKeys];
          // A backup must get the applied file and those that it names, not the ones in this folder.
          const {
            source,
            deps: { store },
          } = opened;
          const own = source.kind === "file" ? source.path : opened.folder.ownFile;
          const copies = Object.entries(revision.files).map(
            ([name, text]) => [path.resolve(path.dirname(own), importedCopy(name)), text] as const,
          );
          const texts = new Map([...copies, ...(source.kind === "file" ? [[own, revision.text] as const] : [])]);
          const read: typeof store.specs.read = async (file, how) =>
            texts.get(file) ?? (await store.specs.read(file, how));
          // An edit, such as the new address of an installed watcher, is only published: the file here is its user's.
          const specs = { ...store.specs, read, write: async () => {} };
          const applied = { ...opened.deps, lockWaitMs: 0, store: { ...store, specs } };
          return { ...opened, deps: applied, authorizedKeys, operatorsKeys: async () => operatorKeys };
        },
      });
      const { metrics } = options;
      using _served =
        metrics === undefined ? undefined : await serveText(metrics, "/metrics", () => watcher.metrics.text(spec.name));
      await (options.dryRun ? inspecting(() => watcher.run(signal)) : watcher.run(signal));
    },
    status: async (signal) => {
      const { engine, revision } = await change(() => ({}), signal);
      const [record, { nowMs = deps.clock.now() }] = await Promise.all([
        readRecord(engine, signal),
        engine.info(signal),
      ]);
      const found = await stalledWatchers(context, { manager: engine, record }, "now", signal);
      const stalls = new Map([...found].map(([id, one]) => [id, { ...reportOf(one), fix: `${one.fix}` }]));
      const living = livingWatchers(record, nowMs);
      return {
        revision: { by: revision.by, at: revision.at },
        pausedBy: record.pausedBy,
        watchers: Object.entries(record.watchers).map(([id, { who, atMs }]) => ({
          who,
          ageMs: Math.max(0, Math.round(nowMs - atMs)),
          isAlive: living.includes(id),
          stalled: stalls.get(id),
        })),
        tries: Object.entries(record.tries).map(([machine, { restarts, creates }]) => ({ machine, restarts, creates })),
        alerts: [...lastAlerts(record.alerts).values()],
        undelivered: record.outbox.length,
      };
    },
    pause: async (signal) => void (await change(() => ({ pausedBy: `${deps.username} on ${deps.hostname}` }), signal)),
    resume: async (signal) => {
      // A machine that was requested stays the watcher's to complete.
      const anew = ({ tries }: SharedRecord) =>
        Object.entries(tries).flatMap(([name, { creates }]) =>
          creates > 0 ? [[name, { restarts: 0, creates: 1 }]] : [],
        );
      await change((record) => ({ pausedBy: undefined, tries: Object.fromEntries(anew(record)) }), signal);
    },
    otherRevision: (signal) => otherRevision(context, signal),
  };
}
