import { answerDeadlineMs, type ClusterContext, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { swarmAddresses } from "../../core/hosts/advertise.ts";
import { readHostFacts } from "../../core/hosts/inspect/host-facts.ts";
import { restartOutsideSwarm } from "../../core/hosts/node-credentials.ts";
import { openNodeKey, restartEngine, usualRoot } from "../../core/hosts/swarm-state.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { isRebuild } from "../../core/run/interrupted.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import { conclude } from "../../core/run/outcome.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Operation } from "../../state/journal/records.ts";
import type { Outcome } from "../../state/result.ts";
import type { StoredObject } from "../../swarm/engine.ts";
import { isAlive } from "../../swarm/members.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { expiredAs } from "../membership/expired.ts";
import { allCurrent, markRebuilt } from "../membership/mark-rebuilt.ts";
import { applyPower } from "../membership/power.ts";
import { unlockManager } from "../membership/unlock-swarm.ts";
import { claimMachines } from "./claim.ts";
import { completeManagers } from "./complete-managers.ts";
import { findRecovery } from "./find-recovery.ts";
import { untilItFollows } from "./follow.ts";
import { keptNow } from "./kept.ts";
import {
  fenceFor,
  isSurvivor,
  type ManagerProbe,
  type Recovery,
  type RecoveryStep,
  requireShownSteps,
} from "./plan.ts";
import { desiredManagers } from "./repair.ts";
import { wipeSwarmState } from "./take-swarm-away.ts";
import { type Watching, watchSwarm } from "./watch-swarm.ts";

/** What the user asked for and agreed to. */
export interface RecoverOptions extends Watching, Allowing {
  /** Managers that will not come back soon: they are neither started nor waited for. */
  readonly givenUp: readonly string[];
  /** The steps that were shown; absent to accept any. */
  readonly shown?: readonly RecoveryStep[] | undefined;
}

/**
 * Brings a swarm back: starts machines that are off, rebuilds the swarm if the majority of its managers is lost, and gives it all
 * managers of the file again. Finds out anew what to do each time, so an interrupted recovery continues with the same command.
 *
 * @throws BeltError `guard.changed` if there is more to do than was shown, `guard.lock` if somebody else recovers it, and everything
 *   that `findRecovery` throws.
 */
export async function recover(context: ClusterContext, options: RecoverOptions, signal: AbortSignal): Promise<Outcome> {
  const results = new RunResults(context);
  const givenUp = new Set(options.givenUp);
  const { recovery, managers } = await findRecovery(context, givenUp, signal);
  if (options.shown) requireShownSteps(options.shown, recovery.steps);
  const claimed = managers.flatMap(({ machine, answers }) => (machine && answers ? [machine] : []));
  await using _ = await claimMachines(context, claimed, signal); // none if a leader is there, and with it the lock
  const work: Work = { context, results, recovery, managers };
  let kept: readonly StoredObject[] | undefined;
  await switchOn(work, signal);
  const returns = recovery.situation === "off" && !recovery.steps.some(({ action }) => action === "join");
  if (results.failures.length === 0 && !returns && recovery.situation !== "healthy") {
    if (recovery.situation === "rebuild") {
      await context.journal.intend("init", resumeCommand(options.givenUp)); // open until all is done
      await startAgain(work, signal);
    }
    if (recovery.situation === "rebuilt") results.changed = true; // by the command that was interrupted
    if (recovery.situation === "repair") await clearDamaged(work, signal);
    // With a leader, more is known of those that did not return with the others.
    if (recovery.situation === "off")
      await clearDamaged({ ...work, recovery: (await findRecovery(context, givenUp, signal)).recovery }, signal);
    kept = await keptNow(context, signal);
    await completeManagers(context, { results, givenUp, allowBadEngine: options.allowBadEngine }, signal);
  }
  if (results.failures.length === 0) await watchSwarm(context, { ...options, results, givenUp, kept }, signal);
  if (results.failures.length === 0) {
    await closeWhatIsDone(context, givenUp);
    await allCurrent(context, givenUp);
  }
  const failed = new Set(results.failures.map(({ machine }) => machine));
  const machines = [...(await machinesByName(context, signal)).values()].filter(({ name }) => !failed.has(name));
  return conclude(context, results, machines, resumeCommand(options.givenUp));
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

interface Work {
  readonly context: ClusterContext;
  readonly results: RunResults;
  readonly recovery: Recovery;
  readonly managers: readonly ManagerProbe[];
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

/** Starts machines and unlocks managers, all at once: they may need each other to go on. Failures go to the results. */
async function switchOn(work: Work, signal: AbortSignal): Promise<void> {
  const { context, results } = work;
  const [locked, off] = [await machinesFor(work, "unlock", signal), await machinesFor(work, "start", signal)];
  await Promise.allSettled([
    ...off.map((machine) =>
      results.phase(machine.name, "power", () => applyPower(context, "start", { machine }, signal)),
    ),
    ...locked.map((machine) => results.phase(machine.name, "node", () => unlockManager(context, machine, signal))),
    restartSilent(work, signal),
  ]);
  signal.throwIfAborted();
}

/**
 * Restarts silent managers one at a time, and no more after a failure: from here, a healthy swarm behind a closed network looks the
 * same. Once a manager answers, only those are restarted that it does not reach either.
 */
async function restartSilent(work: Work, signal: AbortSignal): Promise<void> {
  const { context, results } = work;
  for (const [index, machine] of (await machinesFor(work, "restart", signal)).entries()) {
    if (index > 0 && (await staysReachable(context, machine, signal))) continue;
    await results.phase(machine.name, "power", () => applyPower(context, "restart", { machine }, signal));
  }
}

/** How long a new leader may take to notice that a manager is silent, and how often it is asked, in milliseconds. */
const noticeMs = { deadline: 20_000, poll: 2000 };

/** Whether the other managers reach one; at once if they do not. */
async function staysReachable(context: LiveCluster, machine: Machine, signal: AbortSignal): Promise<boolean> {
  const { clock } = context.deps;
  for (const end = clock.elapsed() + noticeMs.deadline; clock.elapsed() < end; ) {
    const { machines } = await observe(context, true, signal, readingDeadlineMs);
    const node = machines.find(({ name }) => name === machine.name)?.node;
    if (!node || !isAlive(node)) return false;
    await clock.sleep(noticeMs.poll, signal);
  }
  return true;
}

/** Makes sure that no lost manager acts for the swarm, then starts it again from the best one; the other survivors follow. */
async function startAgain(work: Work, signal: AbortSignal): Promise<void> {
  const { context, results, recovery, managers } = work;
  const lead = recovery.steps.find(({ action }) => action === "lead");
  const best = managers.find(({ name }) => name === lead?.name)?.machine;
  if (!best) throw new BeltError("internal", "there is no manager to start from");
  const lost = managers.filter((one) => !isSurvivor(one) && one.name !== best.name);
  for (const { machine } of lost.filter((one) => fenceFor(one) === "clear"))
    if (machine) await results.phase(machine.name, "leave", () => removeAndReplace(context, machine, "keep", signal));
  const silent = lost.filter(({ swarm, damage }) => !swarm && !damage);
  await keepOff(work, new Set(silent.map(({ name }) => name)), signal);
  await results.phase(best.name, "join", () => startAlone(context, best, signal));
  // Those that answered have lost its state; the others bring it back when they are switched on.
  const outdated = silent.filter(({ machine }) => machine).map(({ name }) => name);
  if (results.failures.length === 0 && outdated.length > 0)
    await markRebuilt(context, { machine: best, lost: outdated }, signal);
  const others = managers.filter((one) => isSurvivor(one) && one.name !== best.name);
  await Promise.allSettled(
    others.map(
      ({ name, machine }) =>
        machine && results.phase(name, "join", () => untilItFollows(context, { machine, leader: best }, signal)),
    ),
  );
  signal.throwIfAborted();
}

/** How often machines are switched off that somebody else keeps switching on. */
const attempts = 5;

/** Switches machines off, until their provider lists none of them as running. */
async function keepOff({ context, results }: Work, names: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const all = [...(await machinesByName(context, signal)).values()];
    const running = all.filter(({ name, state, given }) => names.has(name) && state.kind === "running" && !given);
    if (running.length === 0) return;
    if (attempt > attempts)
      throw new BeltError("guard.quorum", `${compressNames(running.map(({ name }) => name))}: runs again each time`, {
        hint: "Something else switches it on. Stop that first, then run the same command again.",
      });
    for (const machine of running)
      await results.phase(machine.name, "power", () => applyPower(context, "stop", { machine }, signal));
  }
}

async function removeAndReplace(
  context: ClusterContext,
  machine: Machine,
  how: "keep" | "remove",
  signal: AbortSignal,
): Promise<PhaseResult> {
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  await context.journal.around("leave", machine.name, () => wipeSwarmState(connection, how, signal));
  return { effect: "changed", detail: `its swarm state was ${how === "keep" ? "set aside" : "removed"}` };
}

/** Makes a manager the only one of its swarm. The same machine may have another address than before. */
async function startAlone(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<PhaseResult> {
  const { connection, engine } = await reach(context, machine, signal);
  const facts = await readHostFacts(connection, context.deps.clock, signal);
  const addresses = swarmAddresses(context.spec.swarm, machine, facts);
  const unlockKeys = await context.unlockKeys.read();
  const { rootFolder = usualRoot, swarm } = await engine.info(signal);
  const isExpired = async (inner: AbortSignal) => (await expiredAs(context, machine, inner)) !== undefined;
  const renews = !swarm.isManager && (await isExpired(signal));
  await context.journal.around("init", machine.name, async () => {
    const isLocked = unlockKeys.length > 0 && (await openNodeKey(connection, { rootFolder, unlockKeys }, signal));
    if (renews) await restartOutsideSwarm(connection, signal);
    // A locked engine cannot start the swarm alone, and being unlocked would not end without other managers.
    else if (swarm.state === "locked") await restartEngine(connection, signal);
    await engine.swarm.startAlone({ ...addresses, autolock: context.spec.swarm.autolock ?? isLocked }, signal);
    if (renews)
      await until(
        context,
        `${machine.name} got no new certificate`,
        signal,
        async (inner) => !(await isExpired(inner)),
      );
  });
  return { effect: "changed", detail: "is the only manager now" };
}

/** Takes managers out of the swarm whose engines cannot use its state, which the others have; they join it again like new ones. */
async function clearDamaged(work: Work, signal: AbortSignal): Promise<void> {
  const { context } = work;
  for (const machine of await machinesFor(work, "clear", signal))
    await work.results.phase(machine.name, "leave", async () =>
      (await canStart(context, machine, signal))
        ? { effect: "changed", detail: "its engine runs again" }
        : await removeAndReplace(context, machine, "remove", signal),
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
    await until(context, `${machine.name} did not return to the managers`, signal, (inner) => canLead(engine, inner));
    return true;
  } catch (error) {
    signal.throwIfAborted();
    if (isBeltError(error, "swarm.locked")) throw error; // its state may be whole
    return false;
  }
}
