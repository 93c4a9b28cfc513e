import { type ClusterContext, type LiveCluster, machinesByName, mayHaveDisks, reach } from "../../core/context.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import type { FirewallKeeper } from "../../core/hosts/firewall/host-firewall.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { areAll, isPresent, type PresentView, pickAgain, pickViews } from "../../core/plan/pick.ts";
import { releaseAddresses } from "../../core/resources/keep.ts";
import { type Approval, actionsOn, requireApproved } from "../../core/run/approval.ts";
import type { EditedFile } from "../../core/run/file-edit.ts";
import { conclude } from "../../core/run/outcome.ts";
import { flagsOf, type Overrides } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardDrained } from "../drain/data-guard.ts";
import { guardRemoval } from "../volumes/guard-removal.ts";
import { removeMachines } from "./destroy.ts";
import { leaveAll, leaveInOrder } from "./leave.ts";
import { abandoned } from "./release.ts";

/**
 * Removes machines. Nodes leave the swarm first: workers in parallel, then managers one at a time, the leader last. Only machines
 * that have left are destroyed. If all machines are removed, none has to leave first: the swarm ends with them.
 */
export async function removeNamed(
  context: LiveCluster & Pick<ClusterContext, "keys">,
  { names, file, save }: { readonly names: readonly string[]; readonly file: EditedFile | undefined } & Saving,
  overrides: Approval,
  signal: AbortSignal,
): Promise<Outcome> {
  const removal = await removalOf(context, names, overrides, signal);
  const { observed } = removal;
  const results = new RunResults(context);
  if (file && file.change.before !== file.change.after) results.changed = true;
  const removed = await remove(context, { ...removal, save }, { overrides, results }, signal);
  if (results.failures.length === 0) await closeRemovals(context, names, observed);
  const { failed } = results;
  const gone = new Set(removed.map(({ name }) => name).filter((name) => !failed.has(name)));
  const left = names.filter((name) => !gone.has(name));
  const resumeCommand = ["belt", "rm", compressNames(left), ...flagsOf(overrides, file !== undefined)];
  return conclude(context, results, removed, quoteCommand(resumeCommand));
}

/** Throws what {@link removeNamed} refuses before its first change. */
export async function checkRemoval(
  context: LiveCluster,
  names: readonly string[],
  approval: Approval,
  signal: AbortSignal,
): Promise<void> {
  await guardTasks(context, await removalOf(context, names, approval, signal), approval, signal);
}

/** The named machines as they are now. @throws BeltError `guard.changed`, `guard.quorum`, `guard.no-spare` */
async function removalOf(
  context: LiveCluster,
  names: readonly string[],
  approval: Approval,
  signal: AbortSignal,
): Promise<Removal> {
  const observed = await observe(context, true, signal);
  const targets = pickViews(names, observed.machines);
  requireApproved(approval, actionsOn("destroy", targets));
  enforce(judgeChange("remove", targets, observed), approval.acceptNoSpare);
  return { observed, targets, whole: areAll(targets, observed) };
}

/** @throws BeltError `guard.data` if data would be lost, `guard.quorum` if tasks cannot move. */
async function guardTasks(
  context: LiveCluster,
  { observed, targets, whole }: Removal,
  overrides: Overrides,
  signal: AbortSignal,
): Promise<void> {
  await guardRemoval(context, { observed, targets }, overrides, signal);
  if (!whole && !observed.nodes && !overrides.force) await refuseBusy(context, targets, signal);
}

/** Closes open intents for these machines, and for removals that were killed after their machines were gone. */
async function closeRemovals(
  { journal }: Pick<ClusterContext, "journal">,
  names: readonly string[],
  { machines }: Observed,
): Promise<void> {
  const there = new Set(machines.filter(isPresent).map(({ name }) => name));
  await journal.closeOpen(({ operation, on }) => names.includes(on) || (operation === "remove" && !there.has(on)));
}

/** The guards that the user overrode, and the results that collect failures. */
interface Work {
  readonly overrides: Overrides;
  readonly results: RunResults;
}

/** Removes machines as a step of another command, after observing them again. @throws BeltError `guard.data` */
export async function removeObserved(
  context: LiveCluster & Pick<ClusterContext, "keys">,
  machines: readonly Pick<Machine, "id">[],
  work: Work,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const observed = await observe(context, true, signal);
  const targets = pickAgain(machines, observed.machines);
  const whole = context.spec.machines.length === 0 && areAll(targets, observed); // the swarm outlives a replacement of all its machines
  return await remove(context, { observed, targets, whole }, work, signal);
}

/** Machines to remove. */
interface Removal extends Partial<Saving> {
  readonly observed: Observed;
  readonly targets: readonly PresentView[];
  /** Whether the swarm ends with them. */
  readonly whole: boolean;
}

/**
 * The removal that all commands share, from the data guard to the firewall update; failures go to the results. Returns the machines that had left the swarm, or
 * all if the whole swarm ends.
 */
async function remove(
  context: LiveCluster & Pick<ClusterContext, "keys">,
  { observed, targets, whole, save }: Removal,
  { overrides, results }: Work,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const { copyVolumes, ...others } = overrides;
  if (copyVolumes) {
    const { clearVolumes } = await import("../volumes/move/clear.ts");
    await clearVolumes(context, { observed, targets, removed: true, allowDataLoss: others.allowDataLoss }, signal);
  }
  await guardTasks(context, { observed, targets, whole }, others, signal);
  await save?.();
  const among = machinesIn(observed);
  if (context.spec.hasDisks && observed.nodes && !whole)
    await (await import("../drain/on-disks.ts")).holdForDisks(
      context,
      await managerNow(context, signal),
      targets,
      signal,
    );
  const left = whole
    ? targets
    : await leaveInOrder(context, targets, { overrides: { ...overrides, among, removes: true }, results }, signal);
  signal.throwIfAborted();
  // Nodes were checked for data again after their drain. Machines outside the swarm waited meanwhile, so check them again too.
  const views = left.filter(({ node }) => !node);
  if (!whole && views.length > 0 && targets.some(({ node }) => node))
    await guardDrained(context, { manager: await managerNow(context, signal), views }, overrides, signal);
  const of = left.map(({ machine }) => machine);
  await trafficOf(context)?.takeOut({ of, reason: "remove", force: overrides.force }, signal); // those that were no nodes
  if (whole && !(await leaveAll(context, among, results, signal))) return [];
  const machines = left.map(({ machine }) => (overrides.force ? abandoned(machine) : machine));
  await removeMachines(context, machines, results, signal);
  await releaseAddresses(context, signal);
  if (!whole) await updateFirewalls(context, signal);
  if (mayHaveDisks(context)) {
    const gone = machines.flatMap(({ name }) => (results.failed.has(name) ? [] : name));
    await (await import("../../core/resources/disks/kept.ts")).reportKept(context, gone, signal);
  }
  return machines;
}

/**
 * Refuses to destroy machines that run tasks while no manager answers: nothing would drain them, or start those tasks elsewhere.
 *
 * @throws BeltError `guard.quorum`
 */
async function refuseBusy(context: LiveCluster, targets: readonly PresentView[], signal: AbortSignal): Promise<void> {
  if (context.journal.state.swarmId === undefined) return;
  const running = targets.filter(({ machine }) => machine.state.kind === "running" && !machine.given);
  const answers = await mapBounded(running, maxQueriesAtOnce, async ({ name, machine }) => {
    const containers = await (await reach(context, machine, signal)).engine.storage.containers(signal);
    return containers.some(({ isRunning, labels }) => isRunning && labels["com.docker.swarm.service.id"]) ? [name] : [];
  });
  signal.throwIfAborted();
  const busy = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  if (busy.length > 0)
    throw new BeltError("guard.quorum", `no manager answers, so the tasks on ${compressNames(busy)} cannot move`, {
      hint: `Bring the managers back first. To kill those tasks without their grace periods: ${quoteCommand(["belt", "rm", compressNames(busy), "--allow-data-loss", "--force"])}`,
    });
}

/** Removes the addresses of removed machines from the firewalls of the remaining hosts. */
async function updateFirewalls(
  context: FirewallKeeper & Pick<ClusterContext, "id">,
  signal: AbortSignal,
): Promise<void> {
  if (!context.spec.firewall) return;
  const { keepFirewallsOf } = await import("../../core/hosts/firewall/host-firewall.ts");
  // Listed again: a machine whose removal failed must keep its access.
  const left = [...(await machinesByName(context, signal)).values()];
  await keepFirewallsOf(context, { members: left, hosts: left }, signal);
}
