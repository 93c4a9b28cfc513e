import { isNodeSpec, type MachineSpec, type NodeSpec, type RolloutSpec } from "../../config/types.ts";
import { type ClusterContext, machinesByName } from "../../core/context.ts";
import { leaderAmong, leaderToJoin } from "../../core/observe/leader.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { formerMake } from "../../core/plan/drift.ts";
import { areAll, type PresentView, pickAgain } from "../../core/plan/pick.ts";
import { surgeFor } from "../../core/plan/surge.ts";
import { flagsOf } from "../../core/run/overrides.ts";
import type { Machine } from "../../providers/provider.ts";
import { isManager } from "../../swarm/members.ts";
import { isBeltError } from "../../util/errors.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { reconcileRoles } from "../membership/reconcile-roles.ts";
import { removeViews } from "../membership/remove.ts";
import { servicesBefore, untilConverged } from "../rollout/converged.ts";
import { untilHealthy } from "../rollout/healthy.ts";
import { rollOrder } from "../rollout/order.ts";
import { inTurn } from "../rollout/roll.ts";
import { bringAbout, type Work } from "./bring-about.ts";

/**
 * Replaces machines by new ones of the same names, one after another as {@link inTurn} says. A spare machine joins first and takes
 * the work of each, so that services keep all their tasks, and managers their number; it is removed at the end, or if someone pauses.
 * After a failure it stays, and the next command goes on with it.
 */
export async function replaceRolling(
  context: ClusterContext,
  machines: readonly Machine[],
  work: Work,
  signal: AbortSignal,
): Promise<void> {
  const { machines: views, wanted } = await observe(context, true, signal);
  const targets = rollOrder(pickAgain(machines, views));
  const spares = new Map(
    targets.flatMap(({ name, group }) => {
      const spare = surgeFor(context.spec, specOf(context, name));
      return spare ? [[group, spare] as const] : [];
    }),
  );
  const dismiss = (group?: string) => removeSurges(context, [...spares.values()], { work, except: group }, signal);
  const change = async ([view]: readonly PresentView[], rollout: RolloutSpec): Promise<readonly PresentView[]> => {
    if (!view) return [];
    await dismiss(view.group);
    const turn = () => replaceOne(context, view, { work, rollout, spare: spares.get(view.group) }, signal);
    await context.journal.around("upgrade", view.name, turn).catch((error: unknown) => {
      signal.throwIfAborted();
      if (work.results.failures.length === 0) throw error;
    });
    return work.results.failures.length === 0 ? [view] : [];
  };
  const former = Object.fromEntries(
    targets.flatMap(({ name, machine }) => {
      const make = wanted?.get(name);
      return make ? [[name, formerMake(machine, make)]] : [];
    }),
  );
  const flags = ["--allow-remove", ...flagsOf(work.overrides, true)];
  try {
    await inTurn(context, targets, { ...work, phase: "create", flags, alone: true, former, change }, signal);
  } catch (error) {
    if (isBeltError(error, "partial")) await dismiss();
    throw error;
  }
  if (work.results.failures.length === 0) await dismiss();
}

/** Removes machines from the swarm and from their providers. Failures go to the results. @throws BeltError `guard.data` */
export async function removeSeen(
  context: ClusterContext,
  machines: readonly Pick<Machine, "id">[],
  work: Work,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const observed = await observe(context, true, signal); // after everything that was brought up
  const targets = pickAgain(machines, observed.machines);
  const whole = context.spec.machines.length === 0 && areAll(targets, observed); // the swarm outlives a replacement of all its machines
  await guardVolumes(context, { observed, targets, removed: true }, work.overrides, signal); // the first check may be long ago
  return await removeViews(context, { targets, whole, among: machinesIn(observed) }, work, signal);
}

interface Turn {
  readonly work: Work;
  readonly rollout: RolloutSpec;
  readonly spare: NodeSpec | undefined;
}

async function replaceOne(
  context: ClusterContext,
  view: PresentView,
  { work, rollout, spare }: Turn,
  signal: AbortSignal,
): Promise<void> {
  const { name, node, group } = view;
  const wanted = specOf(context, name);
  const before = node ? await servicesBefore(context, await managerNow(context, signal), signal) : [];
  const beside = spare ? withMachine(context, spare) : context;
  if (spare) {
    await bring(beside, spare, work, signal);
    if (node && isManager(node)) await handOver(beside, { from: name, to: spare.name }, work, signal);
  }
  await removeSeen(beside, [view.machine], work, signal);
  refuseFailed(work);
  if (!wanted) return;
  await bring(beside, wanted, work, signal); // a spare that leads is demoted once this one does
  await work.results.phase(name, "verify", async () => {
    const machine = (await machinesByName(context, signal)).get(name);
    if (machine) await untilHealthy(context, { machine, group }, signal);
    await untilConverged(context, { name, before, holdMs: rollout.holdMs }, signal);
    return { effect: "changed", detail: "replaced" };
  });
}

/** Creates one machine, or finds it, and joins it to the swarm. */
async function bring(context: ClusterContext, wanted: MachineSpec, work: Work, signal: AbortSignal): Promise<void> {
  const existing = await machinesByName(context, signal);
  const through = isNodeSpec(wanted) ? await leaderToJoin(context, existing, signal) : undefined;
  await bringAbout(context, [wanted], { ...work, existing, through }, signal);
  refuseFailed(work);
}

/** Makes the spare machine a manager, then a worker of the one that it stands in for. */
async function handOver(
  context: ClusterContext,
  { from, to }: { readonly from: string; readonly to: string },
  { results, overrides }: Work,
  signal: AbortSignal,
): Promise<void> {
  const machines = await machinesByName(context, signal);
  const leader = await leaderAmong(context, machines, signal);
  const roles = context.spec.machines.map((machine): MachineSpec => {
    if (machine.name === to) return { ...machine, role: "manager" };
    return machine.name === from ? { ...machine, role: "worker" } : machine;
  });
  const swapped = { ...context, spec: { ...context.spec, machines: roles } };
  await reconcileRoles(swapped, { results, leader, machines, overrides }, signal);
  refuseFailed({ results });
}

/** Removes the spare machines that exist, but not that of the group whose turn it is. */
async function removeSurges(
  context: ClusterContext,
  spares: readonly NodeSpec[],
  { work, except }: { readonly work: Work; readonly except: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  const machines = await machinesByName(context, signal);
  const there = spares.filter(({ group }) => group !== except).flatMap(({ name }) => machines.get(name) ?? []);
  if (there.length > 0) await removeSeen(context, there, work, signal);
}

function withMachine(context: ClusterContext, machine: MachineSpec): ClusterContext {
  return { ...context, spec: { ...context.spec, machines: [...context.spec.machines, machine] } };
}

function specOf({ spec }: Pick<ClusterContext, "spec">, name: string): MachineSpec | undefined {
  return spec.machines.find((machine) => machine.name === name);
}

/** Ends a machine's turn once something has failed, which is in the results. */
function refuseFailed({ results }: Pick<Work, "results">): void {
  const [first] = results.failures;
  if (first) throw first.error;
}
