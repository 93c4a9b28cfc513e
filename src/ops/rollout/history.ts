import type { WantedMake } from "../../core/observe/observed.ts";
import { missingMake } from "../../core/plan/drift.ts";
import type { Journal } from "../../state/journal/journal.ts";
import { type ChangeKind, isOver, type Rollouts } from "../../state/journal/rollout-value.ts";
import { type Rollout, undoing } from "../../state/journal/rollouts.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/**
 * What `belt rollout undo` brings back: engines as they were before a rollout, or before the first of several that follow on one
 * another although none was finished or undone.
 */
export interface Undoable extends Pick<Rollout, "command" | "startedAt" | "user" | "host"> {
  /** All commands that it takes back, such as `belt up`. */
  readonly commands: ReadonlySet<string>;
  /** The machines whose step has begun since: only these may be changed. */
  readonly machines: readonly string[];
  /** Those of them that undoing has not brought back yet. */
  readonly changed: readonly string[];
  /** The machines that were replaced by new ones, with what they were before, such as `image debian-12`. They cannot go back. */
  readonly replaced: ReadonlyMap<string, string>;
  /** The machines that have yet to finish their step, with the kind of change that was due; none once all is undone. */
  readonly unfinished: ReadonlyMap<string, ChangeKind>;
}

/** What could be undone, also if that was begun or finished; `undefined` if no engine was changed. */
export function findUndoable({ series }: Rollouts): Undoable | undefined {
  if (!series) return undefined;
  const { command, startedAt, user, host, commands, machines, changed, former } = series;
  const replaced = new Map(former.flatMap(({ machine, make, isReplaced }) => (isReplaced ? [[machine, make]] : [])));
  const unfinished = new Map(isOver(series) ? [] : series.unfinished.map(({ machine, kind }) => [machine, kind]));
  return { command, startedAt, user, host, commands: new Set(commands), machines, changed, replaced, unfinished };
}

/**
 * The command that brings back engines, if the change to one of them has failed. A rollout that an earlier command finished is not to
 * blame.
 */
export function wayBackAfter(
  failures: readonly { readonly machine: string }[],
  { state, earlierRollouts: earlier }: Journal,
): string | undefined {
  const { series } = state.rollouts;
  if (!series || (isOver(series) && series.fence === earlier.series?.fence)) return undefined;
  return failures.some(({ machine }) => series.changed.includes(machine)) ? undoing : undefined;
}

/**
 * {@link findUndoable}, or why there is nothing.
 *
 * @param existing the machines by name: those that were replaced, and are again what they were before, are then left out.
 * @throws BeltError `usage.invalid` if there was no rollout, or if it upgraded the hosts' packages, or only replaced machines.
 */
export function rolloutToUndo(rollouts: Rollouts, existing: ReadonlyMap<string, WantedMake> = new Map()): Undoable {
  const { wasHosts, planned, last, power } = rollouts;
  const series = findUndoable(rollouts);
  if (wasHosts && !series?.unfinished.size)
    throw new BeltError(
      "usage.invalid",
      "`belt upgrade hosts` cannot be undone: belt does not downgrade host packages or kernels",
      { reason: "unsupported", hint: "Resume it with `belt rollout resume`, or recreate the machines." },
    );
  if (!series)
    throw new BeltError("usage.invalid", "this folder has no record of a rollout that can be undone", {
      reason: "not-applicable",
      hint:
        (planned ?? power)
          ? "See what was done: belt rollout status"
          : "If the rollout was started from another folder, undo it there. To revert engine settings, correct the cluster file, then run: belt up",
    });
  if (series.unfinished.size === 0 && last?.isLive && last.unfinished.length > 0)
    throw new BeltError(
      "usage.invalid",
      "the last rollout changes only host settings, which belt rollout undo does not revert",
      { reason: "unsupported", hint: "Change `host` back in the cluster file, then run: belt up" },
    );
  const { command, machines, replaced } = series;
  const different = differentNow(replaced, existing);
  if (replaced.size > 0 && machines.length === 0)
    throw new BeltError("usage.invalid", `\`${command}\` cannot be undone: ${wereReplaced(replaced)}`, {
      reason: "unsupported",
      hint:
        different.size > 0
          ? wayBack(different)
          : "Nothing is left to revert: the new machines already match the old ones.",
    });
  if (machines.length === 0)
    throw new BeltError("usage.invalid", `\`${command}\` has changed no engine, so there is nothing to undo`, {
      reason: "not-applicable",
      hint: "See what was done: belt rollout status",
    });
  return { ...series, replaced: different };
}

/** Leaves out what the new machines have again. */
function differentNow(replaced: Undoable["replaced"], existing: ReadonlyMap<string, WantedMake>): Undoable["replaced"] {
  const makes = [...replaced].map(([name, former]) => {
    const machine = existing.get(name);
    return [name, machine ? missingMake(former, machine) : former] as const;
  });
  return new Map(makes.filter(([, make]) => make !== ""));
}

/** Says which machines were replaced. */
export function wereReplaced(replaced: Undoable["replaced"]): string {
  return `${compressNames([...replaced.keys()])} ${replaced.size === 1 ? "was replaced by a new machine" : "were replaced by new machines"}`;
}

/** Says how replaced machines get back what they were, which undoing does not do. */
export function wayBack(replaced: Undoable["replaced"]): string {
  const makes = [...new Set(replaced.values())].map((make) => {
    const names = [...replaced].flatMap(([name, one]) => (one === make ? [name] : []));
    return `${make} for ${compressNames(names)}`;
  });
  const machines = replaced.size === 1 ? "the machine as it was" : "the machines as they were";
  return `To recreate ${machines}, put this back into the cluster file: ${makes.join(", ")}. Then run: belt up --allow-remove`;
}
