import { type ClusterContext, type LiveCluster, machinesByName } from "../../core/context.ts";
import { settingsDrift } from "../../core/hosts/settings-drift.ts";
import { refuseUnmakeable } from "../../core/machines/provider-check.ts";
import { keepShared } from "../../core/machines/provider-resources.ts";
import { releaseAddresses } from "../../core/machines/reserved-addresses.ts";
import { queryDoubtful } from "../../core/observe/identity.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe, observedFrom } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { isOfSize } from "../../core/plan/drift.ts";
import { refuseBadPin } from "../../core/plan/known-bad.ts";
import { refuseUnseen } from "../../core/plan/missing-machines.ts";
import { strandedManagers } from "../../core/plan/moved-managers.ts";
import { refuseOutdated } from "../../core/plan/outdated.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import { destructive, missing, newManagers, plan } from "../../core/plan/plan.ts";
import type { Change } from "../../core/plan/planned.ts";
import { surgesFor } from "../../core/plan/surge.ts";
import { type Agreement, disruptionsIn, requireAgreed } from "../../core/run/agreement.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import type { EditedFile } from "../../core/run/file-edit.ts";
import { conclude, upCommand } from "../../core/run/outcome.ts";
import type { Leniency } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import { stoppedInstead } from "../../core/run/stopped-instead.ts";
import type { Machine } from "../../providers/provider.ts";
import { requireAuthority } from "../../state/keys/keys.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { spreadAfterJoin } from "../drain/rebalance.ts";
import { guardNewManagers } from "../membership/engine-guard.ts";
import { allCurrent, secondSwarm } from "../membership/mark-rebuilt.ts";
import { standDown } from "../membership/stand-down.ts";
import { takenPools } from "../membership/swarm-pools.ts";
import { learnSwarm } from "../membership/swarm-settings.ts";
import { closedWindow } from "../rollout/order.ts";
import { closeRollout } from "../rollout/roll.ts";
import { wayBackAfter } from "../rollout/undoable.ts";
import { upgradeIn } from "../rollout/upgrade.ts";
import { bringAbout, type Work } from "./bring-about.ts";
import { renamedHost } from "./renamed-hosts.ts";
import { removeSeen, replaceRolling } from "./replace.ts";
import { reportExposed } from "./tell-exposed.ts";

/** The options of `up`. */
export interface UpOptions extends Leniency {
  /** Remove machines that are not in the file, and replace those that do not match it. */
  readonly allowRemove: boolean;
  /** Create the cluster even if its provider has another one of the same name. */
  readonly allowSameName?: boolean;
  /** Leave machines as they are that are not in the file, or do not match it. */
  readonly onlyAdds?: boolean;
  /** The confirmed changes, instead of `allowRemove`: anything beyond them is refused. */
  readonly agreed?: Agreement | undefined;
  /** The edited cluster file, which is written first. */
  readonly file?: EditedFile | undefined;
  /** Set if `plan` has just found no changes: the providers are then not asked for their machines again. */
  readonly followsPlan?: boolean;
}

/** What `up` gets under the lock. */
interface Applying extends UpOptions, Saving {
  /** The machines as they were listed a moment ago. No change is ever planned from them. */
  readonly listed?: ReadonlyMap<string, Machine> | undefined;
}

/**
 * Applies the whole cluster file: machines, engines, certificates, swarm, labels, roles; verified from a manager. Machines are
 * removed only if all of that succeeded, and only if it was confirmed.
 *
 * @throws BeltError `guard.removal` before anything is done, if machines would be removed without confirmation; `guard.bad-engine`
 *   for a pinned engine that is known to break swarms, and for managers that the leader's engine would damage;
 *   `guard.changed` if more would change than was confirmed; `guard.unseen` if all its machines seem gone; `provider.requirements` for machines that their provider would refuse.
 */
export async function up(context: ClusterContext, options: Applying, signal: AbortSignal): Promise<Outcome> {
  const results = new RunResults(context, stoppedInstead(context, signal));
  const { allowRemove, agreed } = options;
  const mayRemove = allowRemove || agreed?.actions.some(({ action }) => action === "destroy" || action === "replace");
  const resumeCommand = `${upCommand(context)}${mayRemove ? " --allow-remove" : ""}`;
  const earlier = context.journal.records.length;
  const outcome = conclude(context, results, await applyFile(context, options, results, signal), resumeCommand);
  return { ...outcome, back: wayBackAfter(outcome.failures, context.journal.records, earlier) };
}

/** Does the work of {@link up} as a part of another command. Resolves with the machines that were brought up. */
export async function applyFile(
  context: ClusterContext,
  options: Applying,
  results: RunResults,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const { existing, changes, observed } = await observeUnderLock(context, options.listed, signal);
  refuseOutdated(observed);
  const renamed = renamedHost(context.spec, observed);
  if (renamed) throw renamed;
  const going = options.onlyAdds ? [] : destructive(changes);
  if (options.agreed) requireAgreed(options.agreed, disruptionsIn(context.spec, changes, observed));
  else if (!options.allowRemove) refuseRemoval(going);
  refuseBadPin(context.spec, changes, options);
  const overrides = options.agreed ? { ...options, acceptNoSpare: options.agreed.noSpare } : options;
  const creates = changes.some(({ action }) => action === "create" || action === "replace");
  if (creates) await requireAuthority(context.keys);
  const { plugin } = await context.fleet.open(context.spec.provider);
  if (creates) refuseUnseen(context.spec, context.journal.state, { listed: existing.size, plugin });
  // Whoever agreed to a plan has seen the requirements with it.
  if (creates && !options.agreed) await refuseUnmakeable(context, missing(context.spec, observed), signal);
  if (going.length > 0) await guardGoing(context, { going, seen: observed }, options, signal);
  await guardStaying(context, { changes, observed }, options, signal);
  // Report a missing key file now, not after an image was built.
  if (creates) await context.authorizedKeys();
  const taken = observed.nodes ? undefined : await takenPools(context, [...existing.values()], signal);
  if (taken) throw taken;
  const stranded = strandedManagers(context.spec, observed) ?? (await secondSwarm(context, observed, signal));
  if (stranded) throw stranded;
  // An upgrade comes first, and may remove the fault; a restore goes on with its workers. Each manager is guarded again in its turn.
  const isUpgrading = [...(observed.settings?.values() ?? [])].some((parts) => parts.includes("version"));
  if (!options.onlyAdds && !isUpgrading)
    await guardNewManagers(context, { names: newManagers(changes), swarm: observed.nodes ?? [] }, options, signal);
  await options.save();
  await reportExposed(context, existing, observed);
  if (existing.size > 0) await keepShared(context, results, signal);
  await standDown(context, observed, results, signal);
  const replaced = new Set(changes.flatMap(({ action, machine }) => (action === "replace" ? [machine] : [])));
  const { due, waiting } = outdatedIn(context, { seen: observed, replaced }, overrides);
  if (!(await upgradeOutdated(context, { names: due, seen: observed }, { results, overrides }, signal))) return [];
  const unasked = unaskedIn(context, observed, options.agreed);
  const work = { results, existing, overrides, unasked, waiting, replaced };
  const machines = await bringAbout(context, context.spec.machines, work, signal);
  if (results.failures.length === 0)
    await removeAndReplace(context, { going, seen: observed }, { results, overrides }, signal);
  const joins = observed.nodes && changes.some(({ action }) => action === "join" || action === "replace");
  if (joins && results.failures.length === 0) await spreadAfterJoin(context, results, signal);
  // An earlier command may have been killed between a machine's end and that of its address.
  if (results.failures.length === 0) await releaseAddresses(context, signal);
  if (results.failures.length === 0) {
    await context.journal.closeOpen();
    await allCurrent(context);
    await closeRollout(context, "belt up");
  }
  if (going.length === 0) return machines;
  const now = await machinesByName(context, signal);
  return machines.map((machine) => now.get(machine.name) ?? machine); // some may have been replaced
}

interface Looked {
  readonly existing: ReadonlyMap<string, Machine>;
  readonly observed: Observed;
  readonly changes: readonly Change[];
}

/** The changes to make, from the current state under the lock. */
async function observeUnderLock(
  context: ClusterContext,
  listed: Applying["listed"],
  signal: AbortSignal,
): Promise<Looked> {
  const existing = listed ?? (await machinesByName(context, signal));
  const answer = await checkSwarmLock(context, existing, signal);
  const swarm = await learnSwarm(context, { machines: existing, answer }, signal);
  const nodes = answer?.kind === "answered" ? answer.nodes : undefined;
  const words = nodes && (await queryDoubtful(context, [...existing.values()], nodes, signal));
  const swarmKnown = context.journal.state.swarmId !== undefined;
  const silence = answer?.kind === "none" ? { swarmError: answer.why, trouble: answer.trouble } : {};
  const seen = { ...(await observedFrom(context, existing, { nodes, words })), ...silence, swarmKnown };
  const observed = { ...seen, swarm, settings: await settingsDrift(context, seen) };
  const changes = plan(context.spec, observed);
  const isDoubtful = changes.length > 0 || answer?.kind === "none";
  return listed && isDoubtful ? await observeUnderLock(context, undefined, signal) : { existing, observed, changes };
}

/**
 * The names of nodes that are to get another version of the engine, which the file pins: those due now, and those whose window is
 * closed. Machines that are to be replaced are neither: their apt may not have it.
 */
function outdatedIn(
  { deps, spec }: Pick<ClusterContext, "deps" | "spec">,
  {
    seen: { settings = new Map(), machines },
    replaced,
  }: { readonly seen: Observed; readonly replaced: ReadonlySet<string> },
  overrides: Leniency,
): { readonly due: readonly string[]; readonly waiting: ReadonlySet<string> } {
  const at = { spec, atMs: deps.clock.now() };
  const outdated = machines.filter(({ name }) => settings.get(name)?.includes("version") && !replaced.has(name));
  const waiting = outdated.filter(({ group }) => closedWindow(group, at, overrides));
  const due = outdated.filter((view) => !waiting.includes(view));
  return { due: due.map(({ name }) => name), waiting: new Set(waiting.map(({ name }) => name)) };
}

/** Upgrades the engines of these nodes. Returns whether all were upgraded. */
async function upgradeOutdated(
  context: ClusterContext,
  { names, seen }: { readonly names: readonly string[]; readonly seen: Observed },
  { results, overrides }: Work,
  signal: AbortSignal,
): Promise<boolean> {
  if (names.length === 0) return true;
  const aside = seen.machines.filter(({ node }) => node && wasCordoned(node)).map(({ name }) => name); // by a failed upgrade
  const all = [...new Set([...aside, ...names])];
  const accepted = { ...overrides, acceptNoSpare: overrides.acceptPause ?? false }; // these engines restart
  return (await upgradeIn(context, { ...accepted, what: "engine", names: all, results }, signal)).length === 0;
}

/**
 * The ids of running machines whose engines must not be restarted, because the confirmed plan did not say so. Those that are yet to
 * enter the cluster are not among them: their bootstrap is in the plan. Empty if the caller accepted all changes.
 */
function unaskedIn(
  { journal }: Pick<ClusterContext, "journal">,
  { nodes, machines }: Observed,
  agreed: Agreement | undefined,
): ReadonlySet<string> {
  if (!agreed) return new Set();
  const { swarmId, bootstrapped } = journal.state;
  const asked = new Set(agreed.actions.flatMap(({ action, id }) => (action === "restart-engine" ? [id] : [])));
  return new Set(
    machines.flatMap(({ name, machine, node, role }) => {
      const mayBeNode = nodes ? node !== undefined : swarmId !== undefined;
      const isIn = role === undefined ? bootstrapped.has(name) : mayBeNode;
      return isIn && machine?.state.kind === "running" && !asked.has(machine.id) ? [machine.id] : [];
    }),
  );
}

/** Refuses changes that destroy machines. @throws BeltError `guard.removal` naming them. */
export function refuseRemoval(going: readonly Change[]): void {
  const [first] = going;
  if (!first) return;
  const names = (action: Change["action"]) =>
    going.filter((one) => one.action === action).map(({ machine }) => machine);
  const parts = [
    ...(names("destroy").length > 0 ? [`remove ${compressNames(names("destroy"))} (not in the cluster file)`] : []),
    ...(names("replace").length > 0 ? [`replace ${compressNames(names("replace"))} (${first.reason})`] : []),
  ];
  const replaced = going.filter(({ action }) => action === "replace");
  const keeps = replaced.length > 0 && replaced.every(({ reason }) => reason.split("; ").every(isOfSize));
  const other = keeps ? "belt resize changes their size, and keeps their data" : "belt plan shows all changes";
  throw new BeltError("guard.removal", `this would ${parts.join(", and ")}; nothing was changed`, {
    hint: `Confirm with --allow-remove, or change the cluster file to match what exists. ${other}.`,
  });
}

/** The changes that destroy machines, and the observation that they were planned from. */
interface Going {
  readonly going: readonly Change[];
  readonly seen: Observed;
}

/**
 * Checks for local data on all machines that will be removed or replaced, before anything is done.
 *
 * @throws BeltError `guard.data`
 */
async function guardGoing(
  context: LiveCluster,
  { going, seen }: Going,
  overrides: Leniency,
  signal: AbortSignal,
): Promise<void> {
  const names = new Set(going.map(({ machine }) => machine));
  // If no manager answered in time, wait for one: machines may hold data.
  const observed = seen.nodes ? seen : await observe(context, true, signal);
  const targets = observed.machines.filter(({ name }) => names.has(name));
  await guardVolumes(context, { observed, targets, removed: true }, overrides, signal);
}

/** The same for the nodes that stay, but lose their tasks to an engine's restart or to a drain. @throws BeltError `guard.data` */
async function guardStaying(
  context: LiveCluster,
  { changes, observed }: Pick<Looked, "changes" | "observed">,
  options: UpOptions,
  signal: AbortSignal,
): Promise<void> {
  // The confirmed plan also has the restarts that only an inspection finds.
  const agreed = (options.agreed?.actions ?? []).map(({ action, name }) => ({ action, machine: name }));
  const restarted = [...changes, ...agreed].filter(({ action }) => action === "restart-engine");
  const drained = changes.filter(({ action, risk }) => action === "availability" && risk === "moves-work");
  for (const some of [restarted, drained]) {
    const names = new Set(some.map(({ machine }) => machine));
    const targets = observed.machines.filter(({ name, node }) => node && names.has(name));
    await guardVolumes(context, { observed, targets, returns: some === restarted }, options, signal);
  }
}

/** Removes machines that are not in the file, then replaces, one at a time, those that do not match it. */
async function removeAndReplace(
  context: ClusterContext,
  { going, seen }: Going,
  work: Work,
  signal: AbortSignal,
): Promise<void> {
  const before = machinesIn(seen);
  const machines = (action: Change["action"]) =>
    going.filter((one) => one.action === action).flatMap(({ machine }) => before.get(machine) ?? []);
  const replaced = machines("replace");
  // Those that an interrupted command left go on with their work, and are removed with it.
  const spares = new Set(surgesFor(context.spec, going).map(({ name }) => name));
  const leaving = machines("destroy").filter(({ name }) => !spares.has(name));
  if (leaving.length > 0) await removeSeen(context, leaving, work, signal);
  if (replaced.length === 0 || work.results.failures.length > 0) return;
  const names = newManagers(going); // before the first one goes: it might not get back in
  if (names.length > 0)
    await guardNewManagers(context, { names, swarm: await managerNow(context, signal) }, work.overrides, signal);
  await replaceRolling(context, replaced, work, signal);
}
