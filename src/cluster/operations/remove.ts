import type { Machine } from "../../providers/provider.ts";
import { compressNames } from "../../util/ranges.ts";
import { quoteCommand } from "../../util/shell.ts";
import { enforce, judgeChange } from "../decide/guards.ts";
import { flagsOf, type Leniency } from "../decide/leniency.ts";
import { areAll, isPresent, type PresentView, pickViews } from "../decide/pick.ts";
import { requireShown, type Shown } from "../decide/shown.ts";
import type { FirewallKeeper } from "../hosts/host-firewall.ts";
import { releaseAddresses } from "../machines/reserved-addresses.ts";
import { guardDrained, guardVolumes } from "../nodes/data-guard.ts";
import type { Leaving } from "../nodes/leave.ts";
import { leaveInOrder } from "../nodes/leave-in-order.ts";
import { letGo } from "../nodes/let-go.ts";
import { managerNow } from "../nodes/speaker.ts";
import type { Outcome, Saving } from "../record/result.ts";
import { type ClusterContext, type LiveCluster, machinesByName } from "../world/context.ts";
import { observe } from "../world/observe.ts";
import { machinesIn, type Observed } from "../world/observed.ts";
import { conclude } from "../world/outcome.ts";
import { Tally } from "../world/tally.ts";
import { removeMachines } from "./down.ts";
import type { EditedFile } from "./file-edit.ts";
import { abandoned } from "./release.ts";

/**
 * Removes machines. Nodes leave the swarm first: workers in parallel, then managers one at a time, the leader last. Only machines
 * that have left are destroyed. If all machines are removed, none has to leave first: the swarm ends with them.
 */
export async function removeNamed(
  context: LiveCluster & Pick<ClusterContext, "keys">,
  { names, file, save }: { readonly names: readonly string[]; readonly file: EditedFile | undefined } & Saving,
  { shown, ...leniency }: Leniency & { readonly shown?: Shown | undefined },
  signal: AbortSignal,
): Promise<Outcome> {
  const observed = await observe(context, true, signal);
  const targets = pickViews(names, observed.machines);
  if (shown) requireShown(shown, targets);
  enforce(judgeChange("remove", targets, observed), leniency.acceptNoSpare);
  await guardVolumes(context, { observed, targets, removed: true }, leniency, signal);
  await save();
  const tally = new Tally(context);
  if (file && file.change.before !== file.change.after) tally.changed = true;
  const removed = await removeViews(
    context,
    { targets, whole: areAll(targets, observed), among: machinesIn(observed) },
    { leniency, tally },
    signal,
  );
  if (tally.failures.length === 0) await closeRemovals(context, names, observed);
  const failed = new Set(tally.failures.map(({ machine }) => machine));
  const gone = new Set(removed.map(({ name }) => name).filter((name) => !failed.has(name)));
  const left = names.filter((name) => !gone.has(name));
  const goOn = ["belt", "rm", compressNames(left), ...flagsOf(leniency, file !== undefined)];
  return conclude(context, tally, removed, quoteCommand(goOn));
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

/** Machines to remove. */
interface Removal extends Pick<Leaving, "among"> {
  readonly targets: readonly PresentView[];
  /** Whether the swarm ends with them. */
  readonly whole: boolean;
}

/** The removal itself; failures go to the tally. Returns the machines that had left the swarm, or all if the whole swarm ends. */
export async function removeViews(
  context: LiveCluster & Pick<ClusterContext, "keys">,
  { targets, whole, among }: Removal,
  { leniency, tally }: { readonly leniency: Leniency; readonly tally: Tally },
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const left = whole
    ? targets
    : await leaveInOrder(context, targets, { leniency: { ...leniency, among, removes: true }, tally }, signal);
  signal.throwIfAborted();
  // Nodes were asked again after their drains; the other machines have waited for those.
  const views = left.filter(({ node }) => !node);
  if (!whole && views.length > 0 && targets.some(({ node }) => node))
    await guardDrained(context, { manager: await managerNow(context, signal), views }, leniency, signal);
  if (whole && !(await letGo(context, among, tally, signal))) return [];
  const machines = left.map(({ machine }) => (leniency.force ? abandoned(machine) : machine));
  await removeMachines(context, machines, tally, signal);
  await releaseAddresses(context, signal);
  if (!whole) await shutOut(context, signal);
  return machines;
}

/** Removes the addresses of removed machines from the firewalls of the remaining hosts. */
async function shutOut(context: FirewallKeeper & Pick<ClusterContext, "id">, signal: AbortSignal): Promise<void> {
  if (!context.spec.firewall) return;
  const { keepFirewallsOf } = await import("../hosts/host-firewall.ts");
  // Asked again: a machine whose removal failed must keep its access.
  const left = [...(await machinesByName(context, signal)).values()];
  await keepFirewallsOf(context, { members: left, hosts: left }, signal);
}
