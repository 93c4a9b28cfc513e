import { isNodeSpec, type MachineSpec, type NodeSpec } from "../../config/types.ts";
import { type ClusterContext, machinesByName } from "../../core/context.ts";
import { leaderAmong, leaderToJoin } from "../../core/observe/leader.ts";
import { observe } from "../../core/observe/observe.ts";
import { formerMake } from "../../core/plan/drift.ts";
import { type PresentView, pickAgain } from "../../core/plan/pick.ts";
import { surgeFor } from "../../core/plan/surge.ts";
import type { Machine } from "../../providers/provider.ts";
import { isManager } from "../../swarm/members.ts";
import { isBeltError } from "../../util/errors.ts";
import { reconcileRoles } from "../membership/reconcile-roles.ts";
import { removeObserved } from "../membership/remove.ts";
import { rollOrder } from "../rollout/order.ts";
import { type RolloutKind, Runner } from "../rollout/runner.ts";
import { bringUpAll, type Work } from "./bring-up-all.ts";

/**
 * Replaces machines with new machines of the same names, as a rollout. A temporary surge machine joins first and stands in for each
 * machine in turn, so that services keep all their tasks and the number of managers stays the same. The surge machine is removed at
 * the end, or when the rollout is paused. After a failure it stays, and the next command reuses it.
 */
export async function replaceRolling(
  context: ClusterContext,
  machines: readonly Machine[],
  work: Work,
  signal: AbortSignal,
): Promise<void> {
  const { machines: views, wanted } = await observe(context, true, signal);
  const targets = rollOrder(pickAgain(machines, views));
  const surges = new Map(
    targets.flatMap(({ name, group }) => {
      const surge = surgeFor(context.spec, specOf(context, name));
      return surge ? [[group, surge] as const] : [];
    }),
  );
  const dismissSurges = (except?: string) => removeSurges(context, [...surges.values()], { work, except }, signal);
  const former = Object.fromEntries(
    targets.flatMap(({ name, machine }) => {
      const make = wanted?.get(name);
      return make ? [[name, formerMake(machine, make)]] : [];
    }),
  );
  const kind: RolloutKind = {
    change: { kind: "apply", replaces: true },
    phase: "verify",
    former,
    method: () => "replace",
    prepare: ([view]) => dismissSurges(view?.group),
    apply: async (view) => {
      await replaceOne(context, view, { work, surge: surges.get(view.group) }, signal);
      return "replaced";
    },
  };
  try {
    await new Runner(context, kind, work.overrides, work.results).run(targets, signal);
  } catch (error) {
    if (isBeltError(error, "partial")) await dismissSurges();
    throw error;
  }
  if (work.results.failures.length === 0) await dismissSurges();
}

async function replaceOne(
  context: ClusterContext,
  view: PresentView,
  { work, surge }: { readonly work: Work; readonly surge: NodeSpec | undefined },
  signal: AbortSignal,
): Promise<void> {
  const { name, node } = view;
  const desired = specOf(context, name);
  const beside = surge ? withMachine(context, surge) : context;
  if (surge) {
    await createAndJoin(beside, surge, work, signal);
    if (node && isManager(node)) await handOver(beside, { from: name, to: surge.name }, work, signal);
  }
  await removeObserved(beside, [view.machine], work, signal);
  throwFirstFailure(work);
  if (desired) await createAndJoin(beside, desired, work, signal); // a surge manager is demoted once the new machine is a manager
}

/** Creates one machine, or finds it, and joins it to the swarm. */
async function createAndJoin(
  context: ClusterContext,
  desired: MachineSpec,
  work: Work,
  signal: AbortSignal,
): Promise<void> {
  const existing = await machinesByName(context, signal);
  const through = isNodeSpec(desired) ? await leaderToJoin(context, existing, signal) : undefined;
  await bringUpAll(context, [desired], { ...work, existing, through }, signal);
  throwFirstFailure(work);
}

/** Promotes the surge machine, then demotes the manager that it stands in for. */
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
  throwFirstFailure({ results });
}

/** Removes the existing surge machines, except for the surge machine of the group `except`. */
async function removeSurges(
  context: ClusterContext,
  surges: readonly NodeSpec[],
  { work, except }: { readonly work: Work; readonly except: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  const machines = await machinesByName(context, signal);
  const there = surges.filter(({ group }) => group !== except).flatMap(({ name }) => machines.get(name) ?? []);
  if (there.length > 0) await removeObserved(context, there, work, signal);
}

function withMachine(context: ClusterContext, machine: MachineSpec): ClusterContext {
  return { ...context, spec: { ...context.spec, machines: [...context.spec.machines, machine] } };
}

function specOf({ spec }: Pick<ClusterContext, "spec">, name: string): MachineSpec | undefined {
  return spec.machines.find((machine) => machine.name === name);
}

/** Ends a machine's step by throwing the first failure in the results, if there is one. */
function throwFirstFailure({ results }: Pick<Work, "results">): void {
  const [first] = results.failures;
  if (first) throw first.error;
}
