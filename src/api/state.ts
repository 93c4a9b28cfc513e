import type { ClusterContext } from "../core/context.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import { type Interrupted, interruptedIn, isEnding } from "../core/run/interrupted.ts";
import type { LockState } from "../core/run/lock-state.ts";
import { upCommand } from "../core/run/outcome.ts";
import { underLock } from "../core/run/under-lock.ts";
import type { Leftovers, Unfinished } from "../ops/overview/unfinished.ts";
import type { Undoable } from "../ops/rollout/history.ts";
import type { RolloutStatus } from "../ops/rollout/status.ts";
import type { JournalRecord } from "../state/journal/records.ts";
import { placeName } from "../state/journal/resource-place.ts";
import { lastStepMs, type StepKind, type UnfinishedRollout, unfinishedRollout } from "../state/journal/rollouts.ts";
import type { Outcome } from "../state/result.ts";
import type { Holder } from "../state/store.ts";

/** The cluster's journal, its lock, and the rollout that they tell of. */
export interface State {
  /** The durable record of what was done, oldest first. */
  journal(): readonly JournalRecord[];
  /** What the keys `balancer` and `dns` ask for, or once did, in words: "the balancer at hetzner". `down` removes them. Asks nobody. */
  resources(): Promise<readonly string[]>;
  /** Rebuilds the journal from what exists; nothing else is changed. */
  refresh(signal: AbortSignal): Promise<Outcome>;
  /** Who holds the cluster's lock. Commands that only read take no lock. */
  lock(signal: AbortSignal): Promise<LockState>;
  /** All work that commands have begun and not finished, here and in the swarm. `observed` is what was just seen. */
  unfinished(observed: Observed, signal: AbortSignal): Promise<Unfinished>;
  /** The command that was interrupted here and that nothing has completed since; `undefined` if there is none. */
  interrupted(): Promise<Interrupted | undefined>;
  /** Who is taking the cluster down now, from this folder; `undefined` if nobody is. */
  takenDownBy(): Promise<Pick<Holder, "host" | "since" | "user"> | undefined>;
  /** What an interrupted command of any operator has left in the swarm, of which `observed` is what was just seen. */
  leftovers(observed: Observed, signal: AbortSignal): Promise<Leftovers | undefined>;
  /** Takes the lock away from whoever holds it. */
  breakLock(signal: AbortSignal): Promise<void>;
  /** The last upgrade of machines one after another, also of another operator; `undefined` if there was none. */
  rollout(signal: AbortSignal): Promise<RolloutStatus | undefined>;
  /** The last one of this folder if it is unfinished. Asks nobody: `observed` is what was just seen. */
  unfinishedRollout(observed: Observed): Promise<UnfinishedRollout | undefined>;
  /** How long a machine took in the last rollout of this kind, in milliseconds; `undefined` if none was done. */
  stepMs(kind: StepKind): number | undefined;
  /** What `belt rollout undo` would bring back. @throws BeltError `usage.invalid` if there is nothing. */
  undoable(observed: Observed): Promise<Undoable>;
  /** Asks the rollout that is under way to stop after its current machine. @throws BeltError `usage.invalid` if there is none. */
  pauseRollout(signal: AbortSignal): Promise<Pick<RolloutStatus, "command" | "user" | "host">>;
}

/** The state of an open cluster. */
export function stateOn(context: ClusterContext): State {
  return {
    journal: () => context.journal.records,
    resources: async () => {
      const holdings = await (await import("../core/resources/holdings.ts")).optionalHoldings(context);
      return holdings.flatMap(({ kind, place, isFormer }) => {
        if (kind === "disk") return []; // they are kept
        const names = place?.at === "dns" && !isFormer ? (context.spec.dns?.records ?? []).map(({ name }) => name) : [];
        return place ? `${placeName(place)}${names.length > 0 ? ` (${names.join(", ")})` : ""}` : [];
      });
    },
    refresh: (outer) =>
      underLock(context, { command: "refresh", machines: [], signal: outer }, async ({ signal }) =>
        (await import("../ops/apply/refresh.ts")).refresh(context, signal),
      ),
    lock: async (signal) => (await import("../core/run/lock-state.ts")).lockState(context, signal),
    interrupted: async () =>
      interruptedIn(context.journal, await context.lock.place.read(), {
        name: context.spec.name,
        up: upCommand(context),
      }),
    takenDownBy: async () => {
      const lock = await context.lock.place.read();
      if (lock?.owner !== "alive" || !isEnding(lock)) return undefined;
      return { user: lock.user, host: lock.host, since: lock.since };
    },
    leftovers: async (observed, signal) =>
      (await (await import("../ops/overview/unfinished.ts")).unfinishedInSwarm(context, observed, signal)).leftovers,
    unfinished: async (observed, signal) =>
      (await import("../ops/overview/unfinished.ts")).readUnfinished(context, observed, signal),
    breakLock: async (signal) => (await import("../core/run/lock-state.ts")).breakLocks(context, signal),
    rollout: async (signal) => (await import("../ops/rollout/status.ts")).rolloutStatus(context, signal),
    unfinishedRollout: async (observed) =>
      unfinishedRollout(context.journal.state.rollouts, await context.lock.place.read(), machinesIn(observed)),
    stepMs: (kind) => lastStepMs(context.journal.state.rollouts, kind),
    undoable: async (observed) =>
      (await import("../ops/rollout/history.ts")).rolloutToUndo(context.journal.state.rollouts, machinesIn(observed)),
    pauseRollout: async (signal) => (await import("../ops/rollout/status.ts")).pauseRollout(context, signal),
  };
}
