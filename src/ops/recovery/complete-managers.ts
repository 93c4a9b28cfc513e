import { isNodeSpec, type NodeSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { obtainMachines } from "../../core/machines/obtain.ts";
import type { Task } from "../../core/machines/task.ts";
import { rememberOrphan } from "../../core/observe/former-node.ts";
import { observe, observeSwarm } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { nodeName } from "../../core/plan/findings.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { hasMoved } from "../../core/plan/moved-managers.ts";
import { isPresent } from "../../core/plan/pick.ts";
import { cautious } from "../../core/run/overrides.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { membersOf } from "../../swarm/members.ts";
import { faultToleranceOf } from "../../swarm/quorum.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { bringUp } from "../apply/bring-up.ts";
import { changeOneByOne } from "../membership/change-nodes.ts";
import { expiredAs } from "../membership/expired.ts";
import { removeStaleNodes } from "../membership/reconcile-roles.ts";
import { verify } from "../membership/verify.ts";
import { isElsewhere, lostForGood, missingManagers } from "./repair.ts";

/** A swarm that has too few managers, and the managers that cannot come back now. */
export interface Incomplete extends Allowing {
  readonly results: RunResults;
  readonly givenUp: ReadonlySet<string>;
  /** The machines of a move. Their pipelines record their new addresses. */
  readonly moved?: readonly string[] | undefined;
}

/**
 * Gives a swarm all managers of the file again, after one of them was started alone or some were lost: removes the nodes whose
 * machines are gone, then starts or creates the managers that are missing, and joins them one at a time. A manager that advertises
 * an address which its machine does not have is demoted and promoted again, once others can spare it. Workers whose
 * certificates have expired join again. Failures go to the results.
 *
 * The nodes of lost managers whose machines still exist stay in the list. When such a machine is switched on, the leader tells it
 * that it was removed, and it becomes a manager again by itself. Without its node in the list nobody would tell it: two of them
 * would continue as a second swarm.
 *
 * @throws BeltError `swarm.no-leader` if no manager answers.
 */
export async function completeManagers(
  context: ClusterContext,
  { results, givenUp, moved = [], allowBadEngine = false }: Incomplete,
  signal: AbortSignal,
): Promise<void> {
  const observed = await observeSwarm(context, signal);
  const { leader } = observed;
  const machines = machinesIn(observed);
  const desired = [
    ...new Set([
      ...missingManagers(context.spec, observed, givenUp),
      ...(await expiredWorkers(context, observed, signal)),
      ...context.spec.machines
        .filter(isNodeSpec)
        .filter(({ name }) => moved.includes(name) && hasMoved(machines.get(name))),
    ]),
  ];
  const obtain = await obtainMachines(context, desired, machines, signal);
  const tasks = desired.map((node): Task => {
    const { name } = node;
    return { name, node, bootstrap: true, existed: machines.has(name), ...obtain(name) };
  });
  const { members } = await bringUp({ context, results, through: leader, allowBadEngine }, tasks, signal);
  const now = await forgetLost(context, results, signal);
  await removeStaleNodes(context, { results, leader, machines: now, overrides: cautious }, signal);
  await verify(context, { members, leader }, results, signal);
  await correctAddresses(context, { results, allowBadEngine }, signal);
}

/** How many workers are asked at a time. */
const atOnce = 32;

/** The workers that cannot return by themselves. Those that are ready, or do not answer, are left alone. */
async function expiredWorkers(
  context: ClusterContext,
  { machines }: Observed,
  signal: AbortSignal,
): Promise<readonly NodeSpec[]> {
  const returning = machines
    .filter(isPresent)
    .filter(
      ({ role, machine, node }) => role === "worker" && machine.state.kind === "running" && node?.status !== "ready",
    );
  const expired = new Set<string>();
  await mapBounded(returning, atOnce, async ({ name, machine }) => {
    if (await expiredAs(context, machine, signal)) expired.add(name);
  });
  signal.throwIfAborted();
  return context.spec.machines.filter(isNodeSpec).filter(({ name }) => expired.has(name));
}

/** Removes the nodes of lost managers that no machine can come back as. Resolves with the machines that it saw. */
export async function forgetLost(
  context: ClusterContext,
  results: RunResults,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Machine>> {
  const observed = await observeSwarm(context, signal);
  for (const node of lostForGood(observed)) {
    const name = nodeName(node, observed);
    const forget = async (): Promise<PhaseResult> => {
      await rememberOrphan(context, node, observed);
      await observed.leader.managers.nodes.remove(node.id, true, signal);
      return { effect: "changed", detail: "its old node was removed" };
    };
    await results.phase(name, "leave", () => context.journal.around("leave", name, forget));
  }
  return machinesIn(observed);
}

/** A manager keeps the address that it had when it joined: the others would look for it there. */
async function correctAddresses(
  context: ClusterContext,
  { results, allowBadEngine }: { readonly results: RunResults; readonly allowBadEngine: boolean },
  signal: AbortSignal,
): Promise<void> {
  const observed = await observe(context, true, signal);
  const targets = observed.machines.filter(isPresent).filter(({ node, machine }) => node && isElsewhere(node, machine));
  const members = membersOf(observed.nodes ?? []);
  if (targets.length === 0 || faultToleranceOf(members) < 1) return;
  const among = machinesIn(observed);
  for (const kind of ["demote", "promote"] as const) {
    const wanted = {
      ...cautious,
      acceptNoSpare: true,
      allowBadEngine,
      change: { kind },
      names: targets.map(({ name }) => name),
      among,
    };
    await changeOneByOne(context, targets, { request: wanted, results }, signal);
  }
}
