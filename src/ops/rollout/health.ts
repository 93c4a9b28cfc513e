import { hostSpecFor } from "../../config/schema/host-settings.ts";
import { rolloutOf } from "../../config/types.ts";
import { emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { damageText } from "../../core/health/damage.ts";
import { type Picture, whyUnseen } from "../../core/health/picture.ts";
import { recoveryMs } from "../../core/health/recovery.ts";
import type { ChangeVerdict } from "../../core/health/verdict.ts";
import { verdictOf } from "../../core/health/verdict-of.ts";
import { probeContainer } from "../../core/hosts/probe-container.ts";
import { runHook } from "../../core/hosts/steps/hooks.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { lastRollout } from "../../state/journal/rollouts.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { noManager } from "../../swarm/managers.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { isShort, type Judged, type Lack, lackingSince, lackText } from "../../swarm/tasks/judge.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { MachineName, NodeId } from "../../util/names.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { inspecting } from "../../util/read-only.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { changeEach, isUnfit, pausedAsUnfit, unpaused } from "../drain/move-tasks.ts";
import { findUndoable } from "./history.ts";
import { isRolloutUnderWay, unprovenElsewhere } from "./status.ts";
import { areSteady } from "./steady.ts";
import { failedSince, keptFailingOn, onlyOn, outlivedElsewhere } from "./task-failures.ts";

/** How long a container may fail to run: the engine's log collector may be a task that has yet to start. */
const containerMs = 20_000;
/** How long a later command waits for tasks that an interrupted one saw missing: they may be starting. */
const startingMs = 30_000;

/** Records that a machine counts as unhealthy until it has passed {@link untilHealthy}, or that it has. */
export async function markUnhealthy({ journal }: LiveCluster, machine: string, isUnhealthy = true): Promise<void> {
  const { tasks = {}, unhealthy = false } = journal.state.lacking.get(machine) ?? {};
  if (unhealthy !== isUnhealthy)
    await journal.record({ kind: "lacking", machine, tasks, ...(isUnhealthy && { unhealthy: true }) });
}

/**
 * Waits until a container has run on a changed machine, and the hook `healthy` of the cluster file has succeeded there.
 *
 * @throws BeltError `engine.unfit`, `host.unfit`
 */
export async function untilHealthy(context: LiveCluster, machine: Machine, signal: AbortSignal): Promise<void> {
  for (const [check, ms] of checks) {
    const fault = await lastingFault(context, { machine, ms }, () => check(context, machine, signal), signal);
    if (fault && check === checkContainer) await admitTasks(context, machine, fault, signal);
    if (fault) throw fault;
  }
  await markUnhealthy(context, machine.name, false);
}

/** The error with which a check still fails after this many milliseconds. */
async function lastingFault(
  { deps }: LiveCluster,
  { machine, ms }: { readonly machine: Machine; readonly ms: number },
  check: () => Promise<void>,
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  let fault: BeltError | undefined;
  await poll(deps, { ms, everyMs: 5_000, what: () => fault?.message ?? machine.name }, signal, async () => {
    fault = await faultOf(check, signal);
    return !fault;
  });
  return fault;
}

/** A machine at the end of its bootstrap. */
interface Bootstrapped {
  readonly machine: Machine;
  readonly isNode: boolean;
  /** Whether its engine got other settings outside of a rollout's steps. */
  readonly isUnproven: boolean;
  readonly results: RunResults;
}

/** Reports a machine as ready, unless it is not healthy since a change. A node that stays paused for that has failed. */
export async function concludeMachine(
  context: LiveCluster,
  { machine, isNode, isUnproven, results }: Bootstrapped,
  signal: AbortSignal,
): Promise<void> {
  const { name } = machine;
  // Marked only after a failure, and only a node: the mark holds up the rollout of all others.
  const first = isUnproven ? await faultOf(() => checkContainer(context, machine, signal), signal) : undefined;
  if (first && isNode) await markUnhealthy(context, name);
  else if (first) emit(context, { event: "note", machine: name, message: first.message });
  const fault = await faultSinceChange(context, machine, signal, containerMs); // its engine may have just started
  if (!fault) await results.ready(name);
  else if (isNode && fault.code === "engine.unfit") await results.fail(name, "configure", fault);
  else
    emit(context, {
      event: "note",
      machine: name,
      message: `has not been healthy since it was changed: ${fault.message}`,
    });
}

/** Why a machine is still not healthy since it was changed; `undefined` if it is by now, or always was. */
async function faultSinceChange(
  context: LiveCluster,
  machine: Machine,
  signal: AbortSignal,
  ms = 0,
): Promise<BeltError | undefined> {
  if (!context.journal.state.lacking.get(machine.name)?.unhealthy) return undefined;
  const fault = await inspecting(() =>
    faultOn(context, machine, { ms, holdMs: holdAfterFailure(context, machine.name) }, signal),
  );
  await admitTasks(context, machine, fault, signal);
  if (!fault) await markUnhealthy(context, machine.name, false);
  return fault;
}

/**
 * Pauses a machine's node if no container runs there, or else ends that pause: the scheduler prefers an empty node, whatever becomes
 * of its tasks. Without a manager, nothing is scheduled either.
 */
export async function admitTasks(
  context: LiveCluster,
  { id }: Machine,
  fault: BeltError | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (fault && fault.code !== "engine.unfit") return;
  const { machines } = await observe(context, true, signal, readingDeadlineMs);
  const node = machines.find(({ machine }) => machine?.id === id)?.node;
  if (!node || !(fault || isUnfit(node))) return;
  const manager = await managerNow(context, signal);
  await changeEach(context, { manager, nodes: [node] }, fault ? pausedAsUnfit : unpaused, signal);
  if (fault)
    emit(context, { event: "note", machine: machineNameOf(node), message: "gets no new tasks until it is repaired" });
}

/** How long a task must stay up to clear a machine: a loop that was slow enough to pass less may have failed the rollout. */
function holdAfterFailure({ journal, spec }: LiveCluster, machine: string): number {
  const group = spec.machines.find(({ name }) => name === machine)?.group ?? "";
  return lastRollout(journal.state.rollouts)?.options.holdMs ?? rolloutOf(spec, group).holdMs;
}

/** @param waits how long a container may fail to run, and how long a task that follows a failed one must stay up. */
async function faultOn(
  context: LiveCluster,
  machine: Machine,
  { ms, holdMs }: { readonly ms: number; readonly holdMs: number },
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  return (
    (await lastingFault(context, { machine, ms }, () => checkContainer(context, machine, signal), signal)) ??
    (await faultOf(() => checkHook(context, machine, signal), signal)) ??
    (await faultOf(() => checkFailing(context, machine, holdMs, signal), signal))
  );
}

/** Checks again those of these machines that count as unhealthy, so that only one that still is goes before all others. */
export async function recheck(context: LiveCluster, names: readonly MachineName[], signal: AbortSignal): Promise<void> {
  const marked = names.filter((name) => context.journal.state.lacking.get(name)?.unhealthy);
  const machines = marked.length > 0 ? await machinesByName(context, signal) : undefined;
  const running = marked.flatMap((name) => machines?.get(name) ?? []).filter(({ state }) => state.kind === "running");
  await Promise.all(running.map((machine) => faultSinceChange(context, machine, signal)));
}

/** The error with which a check fails, if it does. */
export async function faultOf(check: () => Promise<unknown>, signal: AbortSignal): Promise<BeltError | undefined> {
  try {
    await check();
    return undefined;
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    return error;
  }
}

const checks = [
  [checkContainer, containerMs],
  [checkHook, recoveryMs],
] as const;

async function checkContainer(context: LiveCluster, machine: Machine, signal: AbortSignal): Promise<void> {
  const { name } = machine;
  const role = context.spec.machines.find((one) => one.name === name)?.role;
  if (role === "bare" || (role === undefined && !context.journal.state.bootstrapped.has(name))) return;
  const { connection, engine } = await reach(context, machine, signal);
  await engine.version(signal);
  if (!(await probeContainer(connection, signal)))
    emit(context, { event: "note", machine: name, message: "has no docker command, so no test container was run" });
}

async function checkHook(context: LiveCluster, machine: Machine, signal: AbortSignal): Promise<void> {
  const { spec } = context;
  const group = spec.machines.find(({ name }) => name === machine.name)?.group ?? machine.group;
  const text = hostSpecFor(spec, group)?.hooks.healthy;
  if (!text) return;
  const { connection } = await reach(context, machine, signal);
  await runHook(connection, { name: "healthy", text, engine: spec.engine }, signal);
}

/** What worked before a step of a rollout. */
export interface Baseline {
  readonly verdict: ChangeVerdict;
  readonly before: Picture;
  /** How many tasks must run again, by service id. */
  readonly ran: ReadonlyMap<string, number>;
}

/**
 * Reads what must work again after a step: what works now, and the tasks that were lost to an earlier change. After a repair, only
 * services that are whole now must be whole again.
 *
 * @throws BeltError `swarm.no-leader` if the step has nodes, and their services cannot be read.
 */
export async function readBaseline(
  context: LiveCluster,
  { hasNodes, isRepair }: { readonly hasNodes: boolean; readonly isRepair: boolean },
  signal: AbortSignal,
): Promise<Baseline | undefined> {
  const verdict = await verdictOf(context);
  if (!verdict) return undefined;
  const before = await verdict.pictures.baseline(hasNodes, signal);
  const why = hasNodes && whyUnseen(before);
  if (why) throw noManager(why, "");
  const { judged } = before.services;
  const whole = judged.flatMap((one) => (isShort(one) ? [] : [[one.service.id, one.running] as const]));
  return { verdict, before, ran: isRepair ? new Map(whole) : withLost(context, judged) };
}

function withLost({ journal }: LiveCluster, services: readonly Judged[]): ReadonlyMap<string, number> {
  const records = [...journal.state.lacking.values()];
  return new Map(
    services.map(({ service: { id }, running, desired }) => {
      const recorded = Math.max(0, ...records.map(({ tasks }) => tasks[id] ?? 0));
      return [id, Math.max(running, Math.min(recorded, desired))];
    }),
  );
}

/** Records that tasks fail on a changed machine, which then counts as unhealthy until one of them runs there. Returns the error. */
export async function recordFailing(
  { journal }: LiveCluster,
  machine: string,
  { serviceId, nodeId, error }: TaskDetails,
  { before }: Baseline,
): Promise<BeltError> {
  const { tasks = {} } = journal.state.lacking.get(machine) ?? {};
  await journal.record({ kind: "lacking", machine, tasks, unhealthy: true, failing: { serviceId, nodeId } });
  const service = before.services.judged.find((one) => one.service.id === serviceId)?.service.name ?? serviceId;
  const message = `tasks of ${service} fail on ${machine} since it was changed: ${visibleLine(error)}`;
  return new BeltError("guard.unhealthy", message, { hint: stopHint(service) });
}

/** The swarm moves failing tasks elsewhere in the end, so services that are whole prove nothing about the machine. */
async function checkFailing(
  context: LiveCluster,
  { name }: Machine,
  holdMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { failing } = context.journal.state.lacking.get(name) ?? {};
  if (!failing) return;
  let service = "";
  const areWell = ([judged]: readonly Judged[]): boolean => {
    service = judged?.service.name ?? "";
    return !judged || judged.good.some(({ nodeId, state }) => nodeId === failing.nodeId && state === "running");
  };
  const what = (): string => `the new task of ${service} has yet to stay up`;
  if (await areSteady(context, { serviceIds: [failing.serviceId], ms: 0, holdMs, what, areWell }, signal)) return;
  const message = `tasks of ${service} failed on ${name}, and none is running there now (to test the machine again: belt restart --engine ${name})`;
  throw new BeltError("guard.unhealthy", message);
}

/** A machine that was changed, and how long all services must run again, in milliseconds. */
interface Changed {
  readonly name: MachineName;
  readonly nodeId: NodeId | undefined;
  readonly baseline: Baseline;
  readonly holdMs: number;
  /** The names of all machines that have the change, with this one. */
  readonly changed: readonly string[];
}

/**
 * Waits until all that worked before a step has worked again for the hold. The journal records what is missing, for
 * {@link requireHealthy}.
 *
 * @throws BeltError `guard.unhealthy` as soon as tasks keep failing on the machine; `timeout` naming the services that lack tasks.
 */
export async function untilConverged(
  context: LiveCluster,
  { name, nodeId, baseline, holdMs, changed }: Changed,
  signal: AbortSignal,
): Promise<void> {
  const { verdict, before, ran } = baseline;
  if (!ran.values().some((running) => running > 0) && !before.balancer) return;
  let lacks: readonly Lack[] = []; // the last that were seen: tasks may start and end again and again
  const failures = new Map<string, TaskDetails>(); // the swarm keeps only the last few
  const changedIds = (before.observed.nodes ?? []).flatMap((node) =>
    changed.includes(machineNameOf(node)) ? node.id : [],
  );
  const record = async (tasks = Object.fromEntries(lacks.map(({ id, should }) => [id, should]))): Promise<void> =>
    await context.journal.record({ kind: "lacking", machine: name, tasks });
  const onPicture = async (now: Picture, lacking: readonly Lack[]): Promise<void> => {
    if (lacking.length > 0) lacks = lacking;
    for (const task of failedSince(baseline, now, holdMs)) failures.set(task.id, task);
    const failing = keptFailingOn(nodeId, onlyOn(changedIds, [...failures.values()]));
    if (failing || (lacking.length > 0 && !context.journal.state.lacking.has(name))) await record(); // at once, in case the command is killed
    if (failing) throw await recordFailing(context, name, failing, baseline);
  };
  const { damages, now } = await verdict.recovery(
    { before, stage: "step", ran, holdMs: ran.size > 0 ? holdMs : 0, onPicture },
    signal,
  );
  const outlived = outlivedElsewhere(now, { nodeIds: changedIds, holdMs }, [...failures.values()]);
  const failing = keptFailingOn(nodeId, outlived);
  if (failing && damages.length === 0) throw await recordFailing(context, name, failing, baseline);
  if (damages.length === 0) return await (nodeId === undefined ? undefined : forgetLost(context));
  await record();
  if (now.observed.nodes?.some(({ id, status }) => id === nodeId && status === "down"))
    throw new BeltError("timeout", `the managers still list ${name} as down, and ${damageText(damages)}`, {
      hint: "No further machine was changed. To see the cause and its fix: belt doctor",
    });
  const hint = lacks[0]
    ? stopHint(lacks[0].name)
    : `No further machine was changed. To go on: ${damages[0]?.finding.fix}`;
  throw new BeltError("timeout", `${name} is back, but ${damageText(damages)}`, { hint });
}

/**
 * Refuses to change these machines while another one is not healthy since it was changed, or services lack tasks since. That one
 * may be changed again: it may need just that. One that was switched off blocks nothing.
 *
 * @throws BeltError `guard.unhealthy` naming the machine and the reason.
 */
export async function requireHealthy(
  context: LiveCluster,
  names: readonly MachineName[],
  signal: AbortSignal,
): Promise<void> {
  const { lacking } = context.journal.state;
  if (lacking.size === 0 || names.some((name) => lacking.has(name))) return;
  await refuseUnhealthy(context, { unproven: [], holdOf: (name) => holdAfterFailure(context, name) }, signal);
  for (const machine of [...lacking.keys()]) await context.journal.record({ kind: "lacking", machine, tasks: {} });
}

/**
 * {@link requireHealthy} for a plan or a dry run: it records nothing, waits for no hold, and is skipped while another command's
 * rollout is under way.
 */
export async function previewHealthGuard(
  context: LiveCluster,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const unproven = await unprovenElsewhere(context, signal);
  const suspects = [...context.journal.state.lacking.keys(), ...unproven];
  if (suspects.length === 0 || names.some((name) => suspects.includes(name))) return;
  if (await isRolloutUnderWay(context, signal)) return;
  await inspecting(() => refuseUnhealthy(context, { unproven, holdOf: () => 0 }, signal));
}

interface Suspicion {
  /** More machines to check than the journal names. */
  readonly unproven: readonly string[];
  readonly holdOf: (machine: string) => number;
}

async function refuseUnhealthy(
  context: LiveCluster,
  { unproven, holdOf }: Suspicion,
  signal: AbortSignal,
): Promise<void> {
  const { lacking } = context.journal.state;
  const suspects = [...new Set([...lacking.keys(), ...unproven])];
  const machines = await machinesByName(context, signal);
  for (const name of suspects.filter((one) => lacking.get(one)?.unhealthy || unproven.includes(one))) {
    const machine = machines.get(name);
    const fault =
      machine?.state.kind === "running" && (await faultOn(context, machine, { ms: 0, holdMs: holdOf(name) }, signal));
    const back = findUndoable(context.journal.state.rollouts)?.changed.includes(name)
      ? " To revert the change: belt rollout undo"
      : "";
    if (fault)
      throw new BeltError("guard.unhealthy", `${name} has not been healthy since it was changed: ${fault.message}`, {
        hint: `Repair the machine, or correct the cluster file, then run the same command again.${back}`,
      });
  }
  const serviceIds = [...lacking.values()].flatMap(({ tasks }) => Object.keys(tasks));
  if (serviceIds.length === 0) return;
  let lacks: readonly Lack[] = [];
  const areWell = (now: readonly Judged[]): boolean => {
    lacks = lackingSince(withLost(context, now), now);
    return lacks.length === 0;
  };
  const [holdMs, what] = [Math.max(...suspects.map(holdOf)), (): string => lackText(lacks)];
  if (await areSteady(context, { serviceIds, ms: startingMs, holdMs, what, areWell }, signal)) return;
  throw new BeltError("guard.unhealthy", `${lackText(lacks)} since ${compressNames(suspects)} was changed`, {
    hint: `${wayToSee(lacks[0]?.name)}, then run the same command again. If fewer tasks are enough, scale the service.`,
  });
}

async function forgetLost({ journal }: LiveCluster): Promise<void> {
  for (const [machine, { unhealthy }] of [...journal.state.lacking])
    if (!unhealthy) await journal.record({ kind: "lacking", machine, tasks: {} });
}

function stopHint(service: string | undefined): string {
  return `No further machine is changed until that is fixed. ${wayToSee(service)}.`;
}

function wayToSee(service: string | undefined): string {
  return `See why with \`belt ${service === undefined ? "status" : `docker service ps ${service}`}\``;
}
