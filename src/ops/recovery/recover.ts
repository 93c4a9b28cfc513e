import { answerDeadlineMs, type ClusterContext, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { restartEngine } from "../../core/hosts/swarm-state.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { type Approval, requireApproved } from "../../core/run/approval.ts";
import { isRebuild } from "../../core/run/interrupted.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import { conclude } from "../../core/run/outcome.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Operation } from "../../state/journal/records.ts";
import type { Outcome } from "../../state/result.ts";
import type { StoredObject } from "../../swarm/engine.ts";
import { isAlive } from "../../swarm/members.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { diagnoseFailures } from "../apply/diagnose-failures.ts";
import { expiredAs } from "../membership/expired.ts";
import { warnOfLostManagers } from "../membership/lost-managers.ts";
import { allCurrent } from "../membership/mark-rebuilt.ts";
import { applyPower, undrain } from "../membership/power.ts";
import { restartEngineOn } from "../membership/restart-engine.ts";
import { holdUnlockKey } from "../membership/unlock.ts";
import { unlockManager } from "../membership/unlock-swarm.ts";
import { claimMachines } from "./claim.ts";
import { completeManagers } from "./complete-managers.ts";
import { findRecovery } from "./find-recovery.ts";
import { readMembership } from "./inspect.ts";
import { actionsOf, needsEngineRestart, type RecoveryStep } from "./plan.ts";
import { rebuildSwarm, type Work, wipeSwarmState } from "./rebuild.ts";
import { desiredManagers } from "./repair.ts";
import { harmSince, tasksBefore } from "./running-services.ts";
import { keptNow, probeManager, type Watching, watchSwarm } from "./watch-swarm.ts";

/** What the user asked for and agreed to. */
export interface RecoverOptions extends Watching, Pick<Approval, "actions" | "allowBadEngine"> {
  /** Managers that will not come back soon: they are neither started nor waited for. */
  readonly givenUp: readonly string[];
  /** @deprecated Use `actions`: those of the steps that were shown. */
  readonly shown?: readonly RecoveryStep[] | undefined;
}

/**
 * Brings a swarm back: starts machines that are off, rebuilds the swarm if the majority of its managers is lost, and gives it all
 * managers of the file again. Each run plans from the current state, so an interrupted recovery continues with the same command.
 *
 * @throws BeltError `guard.changed` if there is more to do than was shown, `guard.lock` if somebody else recovers it, and everything
 *   that `findRecovery` throws.
 */
export async function recover(context: ClusterContext, options: RecoverOptions, signal: AbortSignal): Promise<Outcome> {
  const results = new RunResults(context);
  const givenUp = new Set(options.givenUp);
  const found = await findRecovery(context, givenUp, signal);
  const { recovery, managers, move } = found;
  const { shown } = options;
  const known = recovery.steps.filter((step) =>
    shown?.some(({ action, name }) => action === step.action && name === step.name),
  );
  requireApproved({ actions: options.actions ?? (shown && actionsOf(known)) }, actionsOf(recovery.steps));
  const claimed = managers.flatMap(({ machine, answers }) => (machine && answers ? [machine] : []));
  if (move?.lead)
    claimed.push(move.lead.machine, ...move.followers.flatMap((one) => (one.isManager ? one.machine : [])));
  await using _ = await claimMachines(context, claimed, signal); // none if a leader is there, and with it the lock
  const ran = await tasksBefore(context, found, givenUp, signal);
  const work: Work = { context, results, recovery, managers };
  let kept: readonly StoredObject[] | undefined;
  let releaseWorkers: (() => Promise<unknown>) | undefined;
  const { allowBadEngine } = options;
  if (move) {
    const { moveSwarm } = await import("./move.ts");
    await context.journal.intend("init", resumeCommand(options.givenUp)); // open until all is done
    await moveSwarm(context, { ...move, results, allowBadEngine }, signal);
  } else await switchOn(work, signal);
  const returns = recovery.situation === "off" && !recovery.steps.some(({ action }) => action === "join");
  if (results.failures.length === 0 && !returns && recovery.situation !== "healthy") {
    if (recovery.situation === "rebuild" && !move) {
      await context.journal.intend("init", resumeCommand(options.givenUp)); // open until all is done
      releaseWorkers = await rebuildSwarm(work, signal);
    }
    if (recovery.situation === "rebuilt") results.changed = true; // by the command that was interrupted
    if (recovery.situation === "repair") await clearDamaged(work, signal);
    // With a leader, more is known of those that did not return with the others.
    if (recovery.situation === "off")
      await clearDamaged({ ...work, recovery: (await findRecovery(context, givenUp, signal)).recovery }, signal);
    kept = await keptNow(context, signal);
    await completeManagers(context, { results, givenUp, allowBadEngine, moved: recovery.moved }, signal);
  }
  if (results.failures.length === 0 && results.changed) await undrain(context, undefined, signal);
  const watch = { ...options, results, givenUp, kept };
  if (results.failures.length === 0) await watchSwarm(context, watch, signal);
  let harm: BeltError | undefined;
  if (results.failures.length === 0) {
    await releaseWorkers?.();
    await closeWhatIsDone(context, givenUp);
    await allCurrent(context, signal, givenUp);
    const { machine } =
      move?.lead ??
      managers.find(({ name }) => recovery.steps.some((step) => step.action === "lead" && step.name === name)) ??
      {};
    if (machine) await probeManager(context, { machine, results }, signal); // last: the swarm is back either way
    harm = await harmSince(context, ran, signal);
  }
  await diagnoseFailures(context, results, signal);
  const failed = new Set(results.failures.map(({ machine }) => machine));
  const machines = [...(await machinesByName(context, signal)).values()].filter(({ name }) => !failed.has(name));
  const [first] = desiredManagers(context.spec, givenUp);
  const next = harm && failed.size === 0 ? "belt status" : resumeCommand(options.givenUp);
  if (first && harm) results.report(first.name, "verify", harm);
  return conclude(context, results, machines, next);
}

/** What an interrupted recovery may have left open, apart from its work on managers. */
const ofOthers: ReadonlySet<Operation> = new Set(["power", "leave", "share"] as const);

async function closeWhatIsDone(
  { journal, spec }: Pick<ClusterContext, "journal" | "spec">,
  givenUp: ReadonlySet<string>,
): Promise<void> {
  const managers = new Set(desiredManagers(spec, givenUp).map(({ name }) => name));
  await journal.closeOpen((one) => managers.has(one.on) || ofOthers.has(one.operation) || isRebuild(one));
}

function resumeCommand(givenUp: readonly string[]): string {
  return quoteCommand(["belt", "recover", ...(givenUp.length === 0 ? [] : ["--lost", compressNames(givenUp)])]);
}

/** The existing machines that a step is about. */
async function machinesFor(
  { context, recovery }: Work,
  action: RecoveryStep["action"],
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const names = recovery.steps.filter((step) => step.action === action).map(({ name }) => name);
  if (names.length === 0) return [];
  const machines = await machinesByName(context, signal);
  return names.flatMap((name) => machines.get(name) ?? []);
}

/** Starts machines and unlocks managers, all at once: they may need each other to form a quorum. Failures go to the results. */
async function switchOn(work: Work, signal: AbortSignal): Promise<void> {
  const { context, results } = work;
  const [locked, off] = [await machinesFor(work, "unlock", signal), await machinesFor(work, "start", signal)];
  const restarted = await machinesFor(work, "restart", signal);
  const hasLeader = work.managers.length === 0;
  const revived = restarted.filter(
    ({ name }) => hasLeader || work.managers.some((one) => one.name === name && needsEngineRestart(one)),
  );
  if (hasLeader) for (const machine of revived) await holdUnlockKey(context, { machine }, signal);
  warnOfLostManagers(context, off, [...(context.fleet.lastList?.values() ?? [])]);
  await Promise.allSettled([
    ...off.map((machine) =>
      results.phase(machine.name, "power", () => applyPower(context, "start", { machine }, signal)),
    ),
    ...locked.map((machine) => results.phase(machine.name, "node", () => unlockManager(context, machine, signal))),
    ...revived.map((machine) => results.phase(machine.name, "power", () => revive(context, machine, signal))),
    restartUnreachable(
      work,
      restarted.filter((machine) => !revived.includes(machine)),
      signal,
    ),
  ]);
  signal.throwIfAborted();
}

/**
 * Restarts a manager's engine. The journal keeps a failure, so the next recovery continues without this engine.
 *
 * @throws BeltError `engine.unreachable` if it does not start, `swarm.half-joined` if its swarm part fails again.
 */
async function revive(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<PhaseResult> {
  const { name } = machine;
  const hint = `Repair the engine on ${name}, or run the same command again to recover without it.`;
  const result = await restartEngineOn(context, machine, signal).catch((cause: unknown) => {
    if (!isBeltError(cause, "ssh.command-failed")) throw cause;
    throw new BeltError("engine.unreachable", `the engine on ${name} does not start`, { hint, cause });
  });
  const { swarm } = await readMembership(await reach(context, machine, signal), signal);
  if (swarm.state !== "error") return result;
  throw new BeltError(
    "swarm.half-joined",
    `the engine on ${name} still reports a swarm error after a restart: ${swarm.error}`,
    { hint },
  );
}

/**
 * Restarts silent managers one at a time, and no more after a failure: from here, a healthy swarm behind a closed network looks the
 * same. Once a manager answers, only those are restarted that it does not reach either.
 */
async function restartUnreachable(
  { context, results }: Work,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<void> {
  for (const [index, machine] of machines.entries()) {
    if (index > 0 && (await staysReachable(context, machine, signal))) continue;
    await results.phase(machine.name, "power", () => applyPower(context, "restart", { machine }, signal));
  }
}

/** Whether the other managers still reach one after the time that a new leader takes to notice; at once if they do not. */
async function staysReachable(context: LiveCluster, { name }: Machine, signal: AbortSignal): Promise<boolean> {
  const wait = { ms: 20_000, everyMs: 2000, what: `the other managers list ${name} as reachable` };
  return !(await poll(context.deps, wait, signal, async () => {
    const { machines } = await observe(context, true, signal, readingDeadlineMs);
    return !machines.some((view) => view.name === name && view.node && isAlive(view.node));
  }));
}

/** Takes managers out of the swarm whose engines cannot use its state, which the others have; they join it again like new ones. */
async function clearDamaged(work: Work, signal: AbortSignal): Promise<void> {
  const { context } = work;
  for (const machine of await machinesFor(work, "clear", signal))
    await work.results.phase(machine.name, "leave", async () =>
      (await canStart(context, machine, signal))
        ? { effect: "changed", detail: "its engine was restarted" }
        : await wipeSwarmState(context, machine, "remove", signal),
    );
}

/**
 * Whether an engine becomes a manager again by a restart: it may only have been stopped, and its node has labels of the user's.
 *
 * @throws BeltError `swarm.locked` if no unlock key fits.
 */
async function canStart(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<boolean> {
  if (await expiredAs(context, machine, signal)) return false;
  try {
    await restartEngine(await context.sessions.connect(machine, answerDeadlineMs, signal), signal);
    await unlockManager(context, machine, signal);
    const { engine } = await reach(context, machine, signal);
    await until(context, `${machine.name} did not rejoin the other managers`, signal, (inner) =>
      canLead(engine, inner),
    );
    return true;
  } catch (error) {
    signal.throwIfAborted();
    if (isBeltError(error, "swarm.locked")) throw error; // its state may be whole
    return false;
  }
}
