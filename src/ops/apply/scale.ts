import { isNodeSpec } from "../../config/types.ts";
import type { ClusterContext, LiveCluster, SwarmContext } from "../../core/context.ts";
import { guardPrice } from "../../core/machines/price.ts";
import { refuseUnmakeable } from "../../core/machines/provider-check.ts";
import type { Leader } from "../../core/observe/leader.ts";
import { leaderAmong, leaderToJoin } from "../../core/observe/leader.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, guardCount, judgeChange } from "../../core/plan/guards.ts";
import { areAll, isPresent } from "../../core/plan/pick.ts";
import { conclude } from "../../core/run/outcome.ts";
import { flagsOf, type Leniency } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import { requireShown } from "../../core/run/shown.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import { requireAuthority } from "../../state/keys/keys.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { spreadAfterJoin } from "../drain/rebalance.ts";
import { guardNewManagers } from "../membership/engine-guard.ts";
import { removeStaleNodes } from "../membership/reconcile-roles.ts";
import { removeViews } from "../membership/remove.ts";
import { bringAbout } from "./bring-about.ts";
import { leaversIn, type ScalePlan, type ScaleTarget } from "./scale-plan.ts";

/** The options for applying a plan. */
export interface ScaleOptions {
  /** Whether to update the cluster file. */
  readonly writesFile: boolean;
  /** Whether every machine of a group may be replaced. */
  readonly replaceAll: boolean;
}

/** A plan to apply. */
export type Scaling = ScalePlan & Saving & ScaleOptions;

/**
 * Applies a plan: creates new machines first, then removes old ones, which are drained and leave the swarm before they are
 * destroyed.
 *
 * @throws BeltError `guard.*` before anything is done.
 */
export async function scale(
  context: ClusterContext,
  scaling: Scaling,
  overrides: Leniency,
  signal: AbortSignal,
): Promise<Outcome> {
  const { coming, targets, file, save, writesFile } = scaling;
  refuseReplacing(scaling);
  const observed = await letPass(context, scaling, overrides, signal);
  const through = await managerFor(context, coming, observed, signal);
  await save();
  const results = new RunResults(context, stoppedInstead(context, signal));
  if (writesFile && file.change.before !== file.change.after) results.changed = true;
  const made = await grow(context, { coming, observed, through }, { results, overrides }, signal);
  const gone = results.failures.length === 0 ? await shrink(context, scaling, { results, overrides }, signal) : [];
  if (made.length > 0 && results.failures.length === 0) await spreadAfterJoin(context, results, signal);
  const failed = results.failures.length > 0;
  if (!failed) await closeWhatIsDone(context, targets);
  return conclude(context, results, failed ? [...made, ...gone] : made, resumeCommand(targets, overrides, scaling));
}

/** @throws BeltError `guard.removal` */
function refuseReplacing({ replaced, replaceAll }: Scaling): void {
  if (replaced.length === 0 || replaceAll) return;
  const groups = replaced.length === 1 ? "group" : "groups";
  throw new BeltError("guard.removal", `this would replace every machine of the ${groups} ${replaced.join(" and ")}`, {
    hint: "Keep at least one existing machine, or confirm with --replace-all (in code: replaceAll).",
  });
}

interface Work {
  readonly results: RunResults;
  readonly overrides: Leniency;
}

/** The final guard checks before anything is done, with the state under the lock, which is returned. */
async function letPass(
  context: ClusterContext,
  { coming, going, shown }: Pick<ScalePlan, "coming" | "going" | "shown">,
  overrides: Leniency,
  signal: AbortSignal,
): Promise<Observed> {
  const observed = await observe(context, true, signal);
  const leaving = leaversIn(observed, going);
  requireShown(shown, leaving);
  const joining = context.spec.machines.filter(({ name }) => coming.includes(name));
  enforce(judgeChange("remove", leaving, { ...observed, joining }), overrides.acceptNoSpare);
  await guardVolumes(context, { observed, targets: leaving, removed: true }, overrides, signal);
  if (coming.length === 0) return observed;
  guardCount(context.spec, machinesIn(observed), coming);
  const managers = joining.flatMap(({ name, role }) => (role === "manager" ? [name] : []));
  await guardNewManagers(context, { names: managers, swarm: observed.nodes ?? [] }, overrides, signal);
  await requireAuthority(context.keys);
  await refuseUnmakeable(context, joining, signal);
  await guardPrice(context, machinesIn(observed), signal);
  return observed;
}

/** A manager for the new machines to join; `undefined` if they need none, or start the swarm. @throws BeltError `swarm.no-leader` */
async function managerFor(
  context: Pick<ClusterContext, "journal"> & SwarmContext,
  coming: readonly string[],
  observed: Observed,
  signal: AbortSignal,
): Promise<Leader | undefined> {
  // A cluster that was never up starts its own swarm.
  const hasSwarm = context.journal.state.swarmId !== undefined || observed.nodes !== undefined;
  const joins = context.spec.machines.some((machine) => coming.includes(machine.name) && isNodeSpec(machine));
  return joins && hasSwarm ? await leaderToJoin(context, machinesIn(observed), signal) : undefined;
}

interface Growth extends Pick<ScalePlan, "coming"> {
  readonly observed: Observed;
  readonly through: Leader | undefined;
}

async function grow(
  context: ClusterContext,
  { coming, observed, through }: Growth,
  work: Work,
  signal: AbortSignal,
): ReturnType<typeof bringAbout> {
  const wanted = context.spec.machines.filter(({ name }) => coming.includes(name));
  if (wanted.length === 0) return [];
  return await bringAbout(context, wanted, { ...work, existing: machinesIn(observed), through }, signal);
}

/** Removes machines, after nodes whose machines are already gone: a manager among those counts against the majority. */
async function shrink(
  context: LiveCluster & Pick<ClusterContext, "keys">,
  { going, coming }: Pick<ScalePlan, "going" | "coming">,
  { results, overrides }: Work,
  signal: AbortSignal,
): ReturnType<typeof removeViews> {
  if (going.length === 0) return [];
  let observed = await observe(context, true, signal); // the new machines are there now
  if (leaversIn(observed, going).some((view) => !isPresent(view))) {
    const machines = machinesIn(observed);
    const leader = await leaderAmong(context, machines, signal);
    await removeStaleNodes(context, { results, leader, machines, overrides }, signal);
    if (results.failures.length > 0) return [];
    observed = await observe(context, true, signal);
  }
  const targets = leaversIn(observed, going).filter(isPresent);
  if (targets.length === 0) return [];
  // Again, since the new machines took their time.
  if (coming.length > 0) await guardVolumes(context, { observed, targets, removed: true }, overrides, signal);
  return await removeViews(
    context,
    { targets, whole: areAll(targets, observed), among: machinesIn(observed) },
    { results, overrides },
    signal,
  );
}

/** Closes the open intents of earlier commands, except for machines of other groups. */
async function closeWhatIsDone(
  { journal, spec }: Pick<ClusterContext, "journal" | "spec">,
  targets: readonly ScaleTarget[],
): Promise<void> {
  const scaled = new Set(targets.map(({ group }) => group));
  const others = new Set(spec.machines.filter(({ group }) => !scaled.has(group)).map(({ name }) => name));
  await journal.closeOpen(({ on }) => !others.has(on));
}

function resumeCommand(
  targets: readonly ScaleTarget[],
  overrides: Leniency,
  { writesFile, replaceAll }: ScaleOptions,
): string {
  const replacing = replaceAll ? ["--replace-all"] : [];
  const words = targets.map(({ group, to }) => `${group}=${"count" in to ? to.count : to.names.join(",")}`);
  return quoteCommand(["belt", "scale", ...words, ...replacing, ...flagsOf(overrides, writesFile)]);
}
