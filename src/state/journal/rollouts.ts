import type { SeenLock } from "../store.ts";
import { inOrder } from "./rollout-moves.ts";
import type { ChangeKind, Rollouts, RolloutValue } from "./rollout-value.ts";

/** The last rollout, which changes machines one after another. */
export interface Rollout extends RolloutValue {
  /** Such as `belt upgrade engine`, with its options as flags. */
  readonly command: string;
  readonly flags: readonly string[];
  /** When it was started, and by whom; another command may have resumed it. */
  readonly startedAt: string;
  /** When it was last stored. */
  readonly storedAt: string;
  readonly user: string;
  readonly host: string;
  /** The fencing number of the last command that worked on it. */
  readonly fence: number;
  readonly done: readonly string[];
  /** Begun without an end; those of a command that was interrupted, too. */
  readonly underWay: readonly string[];
  /** Those that failed in the last run of the command that gave any machine its step. */
  readonly failed: readonly FailedTurn[];
  /** Not begun in the last run of the command. */
  readonly left: readonly string[];
  readonly stop: RolloutStop | undefined;
}

/** A machine that failed in its step, and the code of its error. */
export interface FailedTurn {
  readonly at: string;
  readonly machine: string;
  readonly code: string;
  /** The spare machine that was to take its work, if that one failed. */
  readonly spare?: string;
}

/** The machine that needs a look after a failed step. */
export function culprit({ machine, spare }: Pick<FailedTurn, "machine" | "spare">): string {
  return spare ?? machine;
}

/** Why a rollout stopped, if it says so: on request, or after a machine failed. */
export type RolloutStop =
  { readonly kind: "paused"; readonly at: string; readonly by: string } | ({ readonly kind: "failed" } & FailedTurn);

/** `interrupted` by Ctrl-C, a kill or a crash. */
export type RolloutState = "under way" | "paused" | "failed" | "interrupted" | "done";

/** The last rollout. A restart or a resize hides another one only while it is unfinished, or if both are finished. */
export function lastRollout({ power, last }: Rollouts): Rollout | undefined {
  const progress = [power, last].find((one) => one && one.unfinished.length > 0) ?? power ?? last;
  if (!progress) return undefined;
  const { change, options, command, flags, startedAt, storedAt, user, host, fence, done, pause } = progress;
  const [underWay, , left] = inOrder(progress);
  const failed = progress.failures.flatMap(({ stands, at, machine, code, spare }) =>
    stands ? { at, machine, code, ...(spare !== undefined && { spare }) } : [],
  );
  const stop: Rollout["stop"] = pause ? { kind: "paused", ...pause } : failed[0] && { kind: "failed", ...failed[0] };
  const head = { change, options, command, flags, storedAt, startedAt, user, host, fence };
  return { ...head, done, underWay, failed, left, stop };
}

/** A rollout's change and options as the flags of its command. */
export function flagsFor({ change, options }: RolloutValue): readonly string[] {
  const { holdMs, moveLocalVolumes, force, allowBadEngine } = options;
  return [
    change.kind === "engine" && change.to !== undefined && ["--to-version", change.to],
    change.kind === "apply" && change.replaces && "--allow-remove",
    change.kind === "restart" && change.atOnce && "--together",
    change.kind === "restart" && change.engineOnly && "--engine",
    change.kind === "resize" && !change.writesFile && "--no-file",
    holdMs !== undefined && ["--hold", `${holdMs / 1000}s`],
    moveLocalVolumes && "--allow-data-loss",
    options.copyVolumes && "--copy-volumes",
    force && "--force",
    allowBadEngine && "--allow-bad-engine",
  ].flatMap((flag) => flag || []);
}

const firstSpellings: Readonly<Record<string, string>> = {
  "--to-version": "--to",
  "--together": "--at-once",
  "--allow-data-loss": "--move-local-volumes",
};

/** The flags as {@link Rollout.flags} holds them: in their first spelling, which programs may compare. */
export function recordedFlagsFor(value: RolloutValue): readonly string[] {
  return flagsFor(value).map((flag) => firstSpellings[flag] ?? flag);
}

/** The command that undoes a rollout, which is one itself. */
export const undoing = "belt rollout undo";

/** The machines that a rollout has yet to finish, in their order. */
export function unfinished({
  underWay,
  failed,
  left,
}: Pick<Rollout, "failed" | "left" | "underWay">): readonly string[] {
  return [...underWay, ...failed.map(({ machine }) => machine), ...left];
}

/** The state of a rollout, given who holds the lock in the cluster's folder. */
export function rolloutState(rollout: Rollout, lock: Pick<SeenLock, "number" | "owner"> | undefined): RolloutState {
  if (unfinished(rollout).length === 0) return "done";
  if (lock?.owner === "alive" && lock.number === rollout.fence) return "under way";
  return rollout.stop?.kind ?? "interrupted";
}

/** The last rollout, if it has yet to change machines that exist. */
export interface UnfinishedRollout extends Pick<Rollout, "command" | "host" | "user"> {
  readonly state: Exclude<RolloutState, "done">;
  readonly machines: readonly string[];
  /** Those that have failed, or the spare machines in their place. */
  readonly failed: readonly string[];
  /** The command that resumes it or, while it is under way, shows it. */
  readonly next: string;
}

/** What the journal and the lock in the cluster's folder know of an unfinished rollout; `undefined` if there is none. */
export function unfinishedRollout(
  rollouts: Rollouts,
  lock: Pick<SeenLock, "number" | "owner"> | undefined,
  existing: ReadonlyMap<string, unknown>,
): UnfinishedRollout | undefined {
  const rollout = lastRollout(rollouts);
  if (!rollout) return undefined;
  const state = rolloutState(rollout, lock);
  const machines = unfinished(rollout).filter((name) => existing.has(name));
  if (state === "done" || machines.length === 0) return undefined;
  const { command, user, host } = rollout;
  const failed = rollout.failed.map(culprit);
  const next = state === "under way" ? "belt rollout status" : "belt rollout resume";
  return { command, user, host, state, machines, failed, next };
}

/** A kind of rollout, and whether it replaces machines, which takes longer than changes in place. */
export interface StepKind {
  readonly kind: ChangeKind;
  readonly replaces: boolean;
}

/**
 * How long a machine took on average in the last rollout of this kind, in milliseconds, with the wait for its services; `undefined` if
 * none was done.
 */
export function lastStepMs({ times }: Rollouts, { kind, replaces }: StepKind): number | undefined {
  const last = times.find((one) => one.kind === kind && one.replaces === replaces);
  return last && last.ms / last.steps;
}
