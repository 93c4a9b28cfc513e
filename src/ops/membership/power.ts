import {
  type ClusterContext,
  emit,
  type HostKeeper,
  hasPowerSwitch,
  type LiveCluster,
  machinesByName,
} from "../../core/context.ts";
import { nodesByMachine } from "../../core/observe/identity.ts";
import { managerOrNone } from "../../core/observe/leader.ts";
import { managerAmong, managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { stoppedLabel } from "../../core/plan/owned-labels.ts";
import { type PresentView, pickViews } from "../../core/plan/pick.ts";
import { keepLockBeyond } from "../../core/run/check-swarm-lock.ts";
import { conclude } from "../../core/run/outcome.ts";
import type { DataLossConsent } from "../../core/run/overrides.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { EmptyStop } from "../../state/journal/records.ts";
import type { Outcome } from "../../state/result.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { keepAccess } from "../access/keep-access.ts";
import { bringBack } from "../drain/bring-back.ts";
import { guardStop } from "../drain/data-guard.ts";
import { type Holds, holdServices, releaseReturned } from "../drain/held-services.ts";
import { changeEach, unpaused } from "../drain/move-tasks.ts";
import { withTasksStopped } from "../drain/stop-tasks.ts";
import { lastLook } from "../drain/stopped-empty.ts";
import { warnOfLostManagers } from "./lost-managers.ts";
import { type Certified, noteCertificates, type Returning, reachAgain } from "./reach-again.ts";
import { holdUnlockKey, unlockAgain } from "./unlock.ts";

/** What can be done with a machine's power. */
export type PowerAction = "start" | "stop" | "restart";

/** How many machines change their power at a time. */
export const maxPowerAtOnce = 16;

/** The machines to start or stop. */
export interface PowerChange extends DataLossConsent {
  readonly action: "start" | "stop";
  readonly names: readonly string[];
  readonly acceptNoSpare: boolean;
}

/** Starts or stops machines. Those that are already in that state are left alone. @throws BeltError `guard.*` */
export async function changePower(
  context: LiveCluster & HostKeeper,
  change: PowerChange,
  signal: AbortSignal,
): Promise<Outcome> {
  const { action } = change;
  const { observed, targets, holds } = await checkPower(context, change, signal);
  const mark = `${context.deps.username} ${new Date(context.deps.clock.now()).toISOString()}`;
  if (action === "stop") {
    await keepLockBeyond(context, targets, observed, signal);
    const running = targets.flatMap(({ machine }) => (machine.state.kind === "stopped" ? [] : machine));
    await trafficOf(context)?.takeOut({ of: running, reason: "stop" }, signal);
    if (holds) await holdServices(context, holds, signal);
    await markStopped(context, targets, mark, signal);
    await markStoppedOutside(context, targets, mark, signal);
  }
  await context.journal.recordAssumed(); // that a stopped machine was seen running
  const results = new RunResults(context);
  const done = await powerAll(context, { action, targets, observed, results, mark }, signal);
  // A node reports to the managers some seconds after its engine answers, and gets no traffic until then.
  const started = action === "start" ? done.map(({ name }) => name) : [];
  const errors = started.length > 0 ? await trafficOf(context)?.putBack(started, signal) : undefined;
  for (const [name, error] of errors ?? []) await results.fail(name, "power", error);
  return conclude(context, results, done, quoteCommand(["belt", action, compressNames([...results.failed])]));
}

/** The guards of {@link changePower}. Changes nothing. `holds` are the services to tie to their nodes before a stop. */
export async function checkPower(
  context: LiveCluster,
  { action, names, acceptNoSpare, allowDataLoss = false }: PowerChange,
  signal: AbortSignal,
): Promise<{
  readonly observed: Observed;
  readonly targets: readonly PresentView[];
  readonly holds: Holds | undefined;
}> {
  const observed = await observe(context, action === "stop", signal);
  const targets = pickViews(names, observed.machines);
  await requirePower(context, action, targets);
  if (action !== "stop") return { observed, targets, holds: undefined };
  enforce(judgeChange(action, targets, observed), acceptNoSpare);
  return { observed, targets, holds: await guardStop(context, { observed, targets }, { allowDataLoss }, signal) };
}

/** Tells watchers to leave these nodes alone, and other operators that what they know of an earlier stop is outdated. */
async function markStopped(
  context: LiveCluster,
  targets: readonly PresentView[],
  mark: string,
  signal: AbortSignal,
): Promise<void> {
  const nodes = targets.flatMap(({ machine, node }) => {
    const isDue = machine.state.kind !== "stopped" || (context.spec.watch && !node?.labels[stoppedLabel]);
    return node && isDue ? [node] : [];
  });
  if (nodes.length === 0) return;
  const marked = ({ labels }: SwarmNode) => ({ labels: { ...labels, [stoppedLabel]: mark } });
  await changeEach(context, { manager: await managerNow(context, signal), nodes }, marked, signal);
}

/** Machines outside the swarm have no node to label, so their mark is in the watchers' record. */
async function markStoppedOutside(
  context: LiveCluster,
  targets: readonly PresentView[],
  stopped: string,
  signal: AbortSignal,
): Promise<void> {
  const own = targets.filter(({ role, node }) => !role && !node);
  if (!context.spec.watch || own.length === 0) return;
  const { updateRecord } = await import("../../core/shared/record.ts");
  const marks = Object.fromEntries(own.map(({ name, machine: { id } }) => [name, { id, stopped }]));
  try {
    const manager = await managerOrNone(context, signal);
    if (!manager) throw new BeltError("swarm.no-leader", "no manager answers");
    await context.lock.assertHeld();
    await updateRecord(manager, ({ outside }) => ({ outside: { ...outside, ...marks } }), signal);
  } catch (error) {
    if (!isBeltError(error, "swarm.no-leader", "state.newer", "state.damaged")) throw error;
    const message = `a watcher may start ${compressNames(Object.keys(marks))} again, because the stop cannot be recorded: ${error.message}`;
    emit(context, { event: "note", message });
  }
}

/** Changes the power of these machines, and returns those that did not fail. Failures go to the results. */
export async function powerAll(
  context: LiveCluster & HostKeeper,
  {
    action,
    targets,
    observed,
    results,
    mark = "",
  }: {
    readonly action: PowerAction;
    readonly targets: readonly PresentView[];
    readonly observed: Observed;
    readonly results: RunResults;
    /** What a stop has written on their nodes. */
    readonly mark?: string;
  },
  signal: AbortSignal,
): Promise<readonly PresentView["machine"][]> {
  const names = targets.map(({ name }) => name);
  const certified: Certified[] = [];
  const change = async () => {
    const mayAsk = action === "stop" && (observed.nodes || context.journal.state.swarmId === undefined);
    const look = mayAsk ? await lastLook(context, mark, signal) : undefined;
    await mapBounded(targets, maxPowerAtOnce, async (view) => {
      const work = async () => await switchPower(context, action, { ...view, found: await look?.(view) }, signal);
      const result = await results.phase(view.name, "power", work);
      if (result.certified) certified.push(result.certified);
    });
  };
  const managers = observed.machines.filter(({ role, node }) => (node?.role ?? role) === "manager");
  const running = managers.filter(({ name, machine }) =>
    names.includes(name) ? action === "start" : machine?.state.kind === "running",
  );
  const hasQuorum = running.length * 2 > managers.length;
  // All are drained before the first is switched off, which may be a manager.
  if (action === "stop") await withTasksStopped(context, { targets, losesQuorum: !hasQuorum }, change, signal);
  else await change();
  signal.throwIfAborted();
  if (action === "start" && hasQuorum && results.failures.length === 0) await undrain(context, observed.nodes, signal);
  if (action === "start") await keepAccess(context, { names: new Set(names), results }, signal);
  await noteCertificates(context, certified, signal);
  const started = action === "stop" ? [] : targets.map(({ machine }) => machine);
  warnOfLostManagers(context, started, [...machinesIn(observed).values()]);
  const { failed } = results;
  await context.journal.closeOpen(
    ({ operation, on }) => operation === "power" && names.includes(on) && !failed.has(on),
  );
  return targets.filter(({ name }) => !failed.has(name)).map(({ machine }) => machine);
}

/**
 * Ends what stopping machines left in the swarm: drained nodes take tasks again, those that run lose their mark, stopped tasks run again, and services that are
 * back on their data get their own specs.
 */
export async function undrain(context: LiveCluster, seen: Observed["nodes"], signal: AbortSignal): Promise<void> {
  if (!seen && context.journal.state.swarmId === undefined) return;
  try {
    const machines = await machinesByName(context, signal);
    const manager = await managerAmong(context, machines, "", signal);
    const nodes = seen ?? (await manager.nodes.list(signal));
    const drained = nodes.filter((node) => node.availability === "drain" && unpaused(node));
    await changeEach(context, { manager, nodes: drained }, unpaused, signal);
    // A watcher removes the mark itself, once the node is ready.
    const running = [...machines.values()].filter(({ state }) => state.kind === "running" && !context.spec.watch);
    const nodeOf = nodesByMachine([...machines.values()], nodes, new Map());
    const marked = running.flatMap(({ id }) => nodeOf.get(id) ?? []).filter(({ labels }) => stoppedLabel in labels);
    const unmarked = ({ labels: { [stoppedLabel]: _, ...labels } }: SwarmNode) => ({ labels });
    await changeEach(context, { manager, nodes: marked }, unmarked, signal);
    await bringBack(context, { manager, nodes }, signal);
    await releaseReturned(context, manager, signal);
  } catch (error) {
    signal.throwIfAborted();
    const message = `${messageOf(error)}; if belt stop left nodes drained or services waiting for them, run belt up`;
    emit(context, { event: "note", message });
  }
}

/** Refuses machines whose provider has no power switch. @throws BeltError `usage.invalid` with what to do instead. */
export async function requirePower(
  context: Pick<ClusterContext, "fleet">,
  action: PowerAction,
  targets: readonly PresentView[],
): Promise<void> {
  for (const { machine } of targets) if (!(await hasPowerSwitch(context, machine))) throw powerless(machine, action);
}

/** A machine, and its node if the swarm is to stop its tasks. */
type Powered = Pick<PresentView, "machine"> & Partial<Pick<PresentView, "node">>;
type PowerResult = PhaseResult & { readonly certified?: Certified | undefined };

/**
 * Changes one machine's power, after its tasks have had their grace periods; after a start, waits until it answers. Does nothing if
 * it is in that state already.
 */
export async function applyPower(
  context: LiveCluster & Returning,
  action: PowerAction,
  target: Powered,
  signal: AbortSignal,
): Promise<PowerResult> {
  const targets = action === "start" || target.machine.state.kind !== "running" ? [] : [target];
  if (action !== "start" && targets.length > 0)
    await trafficOf(context)?.takeOut({ of: [target.machine], reason: action }, signal);
  return await withTasksStopped(context, { targets }, () => switchPower(context, action, target, signal), signal);
}

async function switchPower(
  context: Returning & Pick<ClusterContext, "unlockKeys">,
  action: PowerAction,
  { machine, node, found }: Powered & { readonly found?: EmptyStop | undefined },
  signal: AbortSignal,
): Promise<PowerResult> {
  const { power } = (await context.fleet.open(machine.provider)).provider;
  if (!power) throw powerless(machine, action);
  const stopped = machine.state.kind === "stopped";
  if (action === "start" && machine.state.kind === "running")
    return { effect: "unchanged", detail: "is already running" };
  if (action === "stop" && stopped) return { effect: "unchanged", detail: "is already stopped" };
  const method = action === "restart" && stopped ? "start" : action;
  await holdUnlockKey(context, { machine, node }, signal);
  const flip = async (): Promise<void> => {
    await context.sessions.drop(machine); // only now: the lock in the swarm may have been taken over this connection
    await power[method](machine, signal);
  };
  await context.journal.around("power", machine.name, flip, found);
  if (action === "stop") return { effect: "changed", detail: "stopped" };
  const { engine, certified } = await reachAgain(context, machine, signal);
  await unlockAgain(context, engine, signal).catch((error: unknown) => {
    // A machine that was never set up has no engine yet.
    if (context.journal.state.bootstrapped.has(machine.name) || !isBeltError(error, "engine.unreachable")) throw error;
  });
  return { effect: "changed", detail: "is running and reachable", certified };
}

function powerless({ name, provider }: PresentView["machine"], action: PowerAction): BeltError {
  const hint = {
    start: `Switch ${name} on by hand.`,
    stop: `Log in and switch it off: belt ssh ${name} --sudo -- systemctl poweroff`,
    restart: `To restart only its engine: belt restart --engine ${name}. To reboot it: belt ssh ${name} --sudo -- systemctl reboot`,
  }[action];
  return new BeltError("usage.invalid", `the provider ${provider} cannot ${action} machines`, {
    reason: "unsupported",
    hint,
  });
}
