import { isNodeSpec } from "../../config/types.ts";
import type { ClusterContext, LiveCluster, SwarmAsker } from "../../core/context.ts";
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
import { Tally } from "../../core/run/results.ts";
import { requireShown } from "../../core/run/shown.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import { requireAuthority } from "../../state/keys/keys.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { spreadAfterJoin } from "../drain/rebalance.ts";
import { guardNewManagers } from "../membership/engine-guard.ts";
import { forgetGhosts } from "../membership/reconcile-roles.ts";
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
  leniency: Leniency,
  signal: AbortSignal,
): Promise<Outcome> {
  const { coming, targets, file, save, writesFile } = scaling;
  refuseReplacing(scaling);
  const observed = await letPass(context, scaling, leniency, signal);
  const through = await managerFor(context, coming, observed, signal);
  await save();
  const tally = new Tally(context, stoppedInstead(context, signal));
  if (writesFile && file.change.before !== file.change.after) tally.changed = true;
  const made = await grow(context, { coming, observed, through }, { tally, leniency }, signal);
  const gone = tally.failures.length === 0 ? await shrink(context, scaling, { tally, leniency }, signal) : [];
  if (made.length > 0 && tally.failures.length === 0) await spreadAfterJoin(context, tally, signal);
  const failed = tally.failures.length > 0;
  if (!failed) await closeWhatIsDone(context, targets);
  return conclude(context, tally, failed ? [...made, ...gone] : made, goOn(targets, leniency, scaling));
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
  readonly tally: Tally;
  readonly leniency: Leniency;
}

/** The final guard checks before anything is done, with the state under the lock, which is returned. */
async function letPass(
  context: ClusterContext,
  { coming, going, shown }: Pick<ScalePlan, "coming" | "going" | "shown">,
  leniency: Leniency,
  signal: AbortSignal,
): Promise<Observed> {
  const observed = await observe(context, true, signal);
  const leaving = leaversIn(observed, going);
  requireShown(shown, leaving);
  const joining = context.spec.machines.filter(({ name }) => coming.includes(name));
  enforce(judgeChange("remove", leaving, { ...observed, joining }), leniency.acceptNoSpare);
  await guardVolumes(context, { observed, targets: leaving, removed: true }, leniency, signal);
  if (coming.length === 0) return observed;
  guardCount(context.spec, machinesIn(observed), coming);
  const managers = joining.flatMap(({ name, role }) => (role === "manager" ? [name] : []));
  await guardNewManagers(context, { names: managers, swarm: observed.nodes ?? [] }, leniency, signal);
  await requireAuthority(context.keys);
  await refuseUnmakeable(context, joining, signal);
  await guardPrice(context, machinesIn(observed), signal);
  return observed;
}

/** A manager for the new machines to join; `undefined` if they need none, or start the swarm. @throws BeltError `swarm.no-leader` */
async function managerFor(
  context: Pick<ClusterContext, "journal"> & SwarmAsker,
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
  { tally, leniency }: Work,
  signal: AbortSignal,
): ReturnType<typeof removeViews> {
  if (going.length === 0) return [];
  let observed = await observe(context, true, signal); // the new machines are there now
  if (leaversIn(observed, going).some((view) => !isPresent(view))) {
    const machines = machinesIn(observed);
    const leader = await leaderAmong(context, machines, signal);
    await forgetGhosts(context, { tally, leader, machines, leniency }, signal);
    if (tally.failures.length > 0) return [];
    observed = await observe(context, true, signal);
  }
  const targets = leaversIn(observed, going).filter(isPresent);
  if (targets.length === 0) return [];
  // Again, since the new machines took their time.
  if (coming.length > 0) await guardVolumes(context, { observed, targets, removed: true }, leniency, signal);
  return await removeViews(
    context,
    { targets, whole: areAll(targets, observed), among: machinesIn(observed) },
    { tally, leniency },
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

function goOn(targets: readonly ScaleTarget[], leniency: Leniency, { writesFile, replaceAll }: ScaleOptions): string {
  const replacing = replaceAll ? ["--replace-all"] : [];
  const words = targets.map(({ group, to }) => `${group}=${"count" in to ? to.count : to.names.join(",")}`);
  return quoteCommand(["belt", "scale", ...words, ...replacing, ...flagsOf(leniency, writesFile)]);
}
