import { type ClusterContext, emit, machinesByName } from "../../core/context.ts";
import { querySwarm, readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import { type LockState, swarmHolder } from "../../core/run/lock-state.ts";
import { sourceName } from "../../core/run/outcome.ts";
import type { Machine } from "../../providers/provider.ts";
import {
  lastRollout,
  type Rollout,
  type RolloutState,
  rolloutState,
  undoing,
  unfinished,
} from "../../state/journal/rollouts.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { askToPause } from "../../swarm/swarm-lock.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { findUndoable, type Undoable } from "./undoable.ts";

/** The last rollout of a cluster, or the one of another operator. */
export interface RolloutStatus extends Omit<Rollout, "done" | "fence" | "left"> {
  readonly state: RolloutState;
  /** `undefined` for a rollout from another folder: its journal is there. */
  readonly done: readonly string[] | undefined;
  readonly left: readonly string[] | undefined;
  /** What `belt rollout undo` would bring back, until that was finished or undone: it may be more than the last rollout. */
  readonly undo: Pick<Undoable, "command" | "startedAt" | "machines"> | undefined;
  /** Who has asked to pause it, while it is under way. */
  readonly pausing: string | undefined;
  /** The words of the command that goes on with it, after `belt`; `undefined` if there is nothing to go on with here. */
  readonly next: readonly string[] | undefined;
}

/** The commands that upgrade machines one after another. */
const rolling = new Set(["belt upgrade engine", "belt upgrade hosts", "belt up", undoing]);

/** What the journal and the locks say about the last rollout; `undefined` if there was none. Changes nothing. */
export async function rolloutStatus(context: ClusterContext, signal: AbortSignal): Promise<RolloutStatus | undefined> {
  const folder = await context.lock.place.read();
  // The journal tells most of it, even if neither the provider nor the swarm answers.
  const machines = await machinesByName(context, signal).catch(() => signal.throwIfAborted());
  const swarm = machines && (await readSwarmLockHolder(context, machines, signal).catch(() => signal.throwIfAborted()));
  if (swarm && rolling.has(swarm.holder.command) && !isSame(swarm.holder, folder))
    return elsewhere(swarm.holder, swarm.nodes);
  const rollout = lastRollout(context.journal.records);
  if (!rollout) return undefined;
  const state = rolloutState(rollout, folder);
  const names = unfinished(rollout).filter((name) => machines?.has(name) ?? true);
  const canGoOn = state !== "done" && state !== "under way" && names.length > 0;
  return {
    ...rollout,
    ...{ state, stop: rollout.stop?.kind === state ? rollout.stop : undefined },
    pausing: state === "under way" ? swarm?.holder.pause : undefined,
    undo: undoIn(context),
    next: canGoOn ? nextWords(context, rollout, names) : undefined,
  };
}

function undoIn({ journal }: Pick<ClusterContext, "journal">): RolloutStatus["undo"] {
  const found = findUndoable(journal.records);
  if (!found || found.changed.length === 0 || found.unfinished.size === 0) return undefined;
  const { command, startedAt, changed: machines } = found;
  return { command, startedAt, machines };
}

/** Who holds the lock in the swarm now, and the swarm's nodes. */
async function readSwarmLockHolder(
  context: ClusterContext,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<{ readonly holder: Holder; readonly nodes: readonly SwarmNode[] } | undefined> {
  const answer = await querySwarm(context, machines, signal, readingDeadlineMs);
  if (answer.kind === "none") {
    const message = "no manager answers now, so a rollout that another operator has under way would not be shown";
    if (context.journal.state.swarmId !== undefined) emit(context, { event: "note", message });
    return undefined;
  }
  const holder = await swarmHolder(context, answer.by.engine, signal);
  return holder && !holder.expired ? { holder, nodes: answer.nodes } : undefined;
}

type Holder = NonNullable<LockState["swarm"]>;

/** Whether the command that holds the lock in the swarm is the one with the lock in this folder. */
function isSame({ pid, startTime, host }: Holder, folder: LockState["folder"]): boolean {
  return folder?.pid === pid && folder.startTime === startTime && folder.host === host;
}

/**
 * Asks the rollout that is under way to stop after the machine that it is on, wherever it was started. Resolves with the command.
 *
 * @throws BeltError `usage.invalid` if there is none, `swarm.no-leader` if no manager answers.
 */
export async function pauseRollout(
  context: ClusterContext,
  signal: AbortSignal,
): Promise<{ readonly command: string; readonly user: string; readonly host: string }> {
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  if (answer.kind === "none")
    throw new BeltError("swarm.no-leader", `cannot ask for a pause: ${answer.why}`, {
      hint: "Try again in a moment, or press Ctrl-C where the rollout runs: belt rollout resume goes on in any case.",
      retryable: true,
    });
  const holder = await swarmHolder(context, answer.by.engine, signal);
  if (!holder || holder.expired || !rolling.has(holder.command))
    throw new BeltError(
      "usage.invalid",
      `no rollout of ${context.spec.name} is under way`,
      lastRollout(context.journal.records) ? { hint: "See the last one: belt rollout status" } : {},
    );
  const { username, hostname } = context.deps;
  await askToPause(answer.by.engine, { owner: holder.owner, by: `${username} on ${hostname}` }, signal);
  return holder;
}

/** Upgrades name the machines that are left. `up` reads its cluster file again, also for any other command that restarts engines. */
function nextWords(context: ClusterContext, { command, flags }: Rollout, names: readonly string[]): readonly string[] {
  const [, ...words] = command.split(" ");
  if (command === undoing) return [...words, ...flags];
  return words[0] === "upgrade" ? [...words, compressNames(names), ...flags] : ["up", sourceName(context), ...flags];
}

/** What the swarm alone shows of another operator's rollout: the nodes that it has put aside. */
function elsewhere({ command, user, host, since, pause }: Holder, nodes: readonly SwarmNode[]): RolloutStatus {
  return {
    ...{ state: "under way", command, flags: [], startedAt: since, user, host, pausing: pause },
    ...{ done: undefined, failed: [], left: undefined, stop: undefined, undo: undefined, next: undefined },
    underWay: nodes.filter(wasCordoned).map(({ hostname }) => hostname),
  };
}
