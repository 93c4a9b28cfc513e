import type { ClusterContext } from "../../core/context.ts";
import { settingsDrift } from "../../core/hosts/settings-drift.ts";
import { observe } from "../../core/observe/observe.ts";
import type { Change } from "../../core/plan/planned.ts";
import { disruptionsIn, namesWith, partOf, propose } from "../../core/plan/proposal.ts";
import { type Approval, requireApproved } from "../../core/run/approval.ts";
import { conclude } from "../../core/run/outcome.ts";
import { flagsOf } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { execute } from "./execute.ts";
import { enforcePreflight } from "./preflight.ts";
import { leaversIn, type ScalePlan } from "./scale-plan.ts";

/** The options for applying a plan. */
export interface ScaleOptions {
  /** Whether to update the cluster file. */
  readonly writesFile: boolean;
  /** Whether every machine of a group may be replaced. */
  readonly replaceAll: boolean;
}

/**
 * Applies the part of the edited file that is about the machines that come and go. New machines are created first.
 *
 * @param approval its actions are the removals; a machine that comes gets whatever its bootstrap needs.
 * @throws BeltError `guard.*` before anything is done.
 */
export async function scale(
  context: ClusterContext,
  scaling: ScalePlan & Saving & ScaleOptions,
  { actions, ...overrides }: Approval,
  signal: AbortSignal,
): Promise<Outcome> {
  const { spec, journal } = context;
  const { targets, replaced, replaceAll, file, save, writesFile } = scaling;
  if (replaced.length > 0 && !replaceAll) throw replacesAll(replaced);
  const seen = await observe(context, true, signal);
  const observed = { ...seen, settings: await settingsDrift(context, seen) };
  const leaving = leaversIn(observed, scaling.going);
  const [coming, going] = [new Set(scaling.coming), new Set(leaving.map(({ name }) => name))];
  const whole = propose(spec, observed);
  // Stale nodes go with any change of size: a dead manager among them counts against the majority.
  const hasStale = coming.size > 0 || leaving.some(({ machine }) => !machine);
  const stale = hasStale
    ? namesWith(whole.changes, "remove").difference(namesWith(whole.changes, "destroy"))
    : undefined;
  const isSelected = ({ action, machine, group }: Change): boolean =>
    going.has(machine) || (coming.has(machine) && action !== "replace") || (group === "" && !!stale?.has(machine));
  const proposal = partOf(spec, whole, isSelected, coming);
  const removals = disruptionsIn(spec, proposal).actions.filter(({ action }) => action === "destroy");
  requireApproved({ actions }, removals);
  const approval = { ...overrides, allowRemove: true };
  await enforcePreflight({ ...proposal, context, approval }, signal);
  const results = new RunResults(context, stoppedInstead(context, signal));
  results.changed = writesFile && file.change.before !== file.change.after;
  const { running, removed } = await execute(context, proposal, { approval, results, save }, signal);
  const sizes = targets.map(({ group, to }) => `${group}=${"count" in to ? to.count : to.names.join(",")}`);
  const flags = [...(replaceAll ? ["--replace-all"] : []), ...flagsOf(overrides, writesFile)];
  const resumeCommand = quoteCommand(["belt", "scale", ...sizes, ...flags]);
  if (results.failures.length > 0) return conclude(context, results, [...running, ...removed], resumeCommand);
  // Intents that an earlier command left open are done with, except for machines of other groups.
  const others = spec.machines.filter(({ group }) => targets.every((target) => target.group !== group));
  await journal.closeOpen(({ on }) => others.every(({ name }) => name !== on));
  return conclude(context, results, running, resumeCommand);
}

function replacesAll(groups: readonly string[]): BeltError {
  const which = `${groups.length === 1 ? "group" : "groups"} ${groups.join(" and ")}`;
  return new BeltError("guard.removal", `this would replace every machine of the ${which}`, {
    hint: "Keep at least one existing machine, or confirm with --replace-all (in code: replaceAll).",
  });
}
