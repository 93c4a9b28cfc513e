import { answerDeadlineMs, emit, type HostKeeper, type LiveCluster, machinesByName } from "../../core/context.ts";
import { reviveContainerd } from "../../core/hosts/engine/containerd.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { guardElection } from "../../core/observe/manager-state.ts";
import { observe } from "../../core/observe/observe.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { areAll, managersInOrder, type PresentView, pickViews } from "../../core/plan/pick.ts";
import { checkSwarmLock, keepLockBeyond } from "../../core/run/check-swarm-lock.ts";
import { conclude } from "../../core/run/outcome.ts";
import { cautious, type DataLossConsent, type Overrides } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import { flagsFor } from "../../state/journal/rollouts.ts";
import type { Outcome } from "../../state/result.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { isTransient } from "../../swarm/managers.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardStop, guardVolumes, takesAllWorkers } from "../drain/data-guard.ts";
import { type Holds, holdServices } from "../drain/held-services.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { applyPower, requirePower, undrain } from "../membership/power.ts";
import { type Certified, noteCertificates } from "../membership/reach-again.ts";
import { restartEngineOn } from "../membership/restart-engine.ts";
import { holdUnlockKey } from "../membership/unlock.ts";
import { rollOrder } from "./order.ts";
import { namesOf, type RolloutKind, Runner } from "./runner.ts";
import { guardUnmanagedTasks } from "./without-managers.ts";

/** How long nodes may take to report to the managers again. */
const readyMs = 90_000;
/** The same for nodes that were down before: what kept them away may well outlast a restart. */
const revivedMs = 30_000;

/** The machines to restart, and how. */
export interface Restarting extends Pick<Overrides, "acceptNoSpare" | keyof DataLossConsent> {
  readonly names: readonly string[];
  /** Whether workers restart together and with their tasks. `drain: { how: at-once }` does that, too. */
  readonly atOnce?: boolean;
  /** Whether only the engines restart, one at a time. That needs no power switch, so it also works on existing hosts. */
  readonly engineOnly?: boolean;
}

/**
 * Restarts machines as a rollout that moves their tasks. Machines that are no nodes, or whose engines do not answer, have no tasks to
 * move, and nothing can start elsewhere if all machines are named: all those restart together, but never two managers. Machines
 * outside the swarm that clients reach, such as those with HAProxy, take turns.
 *
 * @throws BeltError `guard.*` before anything is done.
 */
export async function restartMachines(
  context: HostKeeper & LiveCluster,
  request: Restarting,
  signal: AbortSignal,
): Promise<Outcome> {
  const { names, atOnce = false, engineOnly = false, ...overrides } = request;
  const checked = await checkRestart(context, request, signal);
  const { observed, targets, running, whole, isAtOnce, change, guardData } = checked;
  let { holds } = checked;
  // A node that is off since an interrupted restart would stay paused.
  const { nodes: seen } = observed;
  if (seen && (await endInterrupted(context, { manager: await managerNow(context, signal), seen }, signal)))
    holds = await guardData(); // a service may have lost its hold
  if (holds) await holdServices(context, holds, signal);
  const [serving, managers] = [new Set(namesOf(running)), new Set(namesOf(managersInOrder(targets)))];
  const certified: Certified[] = [];
  const kind: RolloutKind = {
    change: { kind: "restart", atOnce, ...(engineOnly && { engineOnly }) },
    phase: "power",
    guard: whole ? undefined : change,
    holds: "none",
    method: (view) => {
      const { name, machine, node } = view;
      if (serving.has(name) && !isAtOnce && !whole) return "move";
      if (managers.has(name)) return "alone";
      const isInTurn = !(node || atOnce || whole || engineOnly) && machine.state.kind === "running";
      if (isInTurn && trafficOf(context)?.reaches(view)) return "alone";
      return serving.has(name) ? "together" : "direct";
    },
    prepare: async (next, now) => {
      if (!whole) await keepLockBeyond(context, next, now, signal);
      // Their tasks could not stop otherwise. The restart itself reports a failure.
      for (const { machine } of engineOnly ? next : [])
        await context.sessions
          .connect(machine, answerDeadlineMs, signal)
          .then((connection) => reviveContainerd(connection, signal))
          .catch(() => signal.throwIfAborted());
    },
    apply: async ({ machine, node }) => {
      if (engineOnly) {
        await holdUnlockKey(context, { machine, node }, signal);
        return (await restartEngineOn(context, machine, signal)).detail;
      }
      const result = await applyPower(context, "restart", { machine }, signal);
      if (result.certified) certified.push(result.certified);
      return "is running and reachable";
    },
  };
  const options = { ...cautious, ...overrides };
  const results = new RunResults(context);
  const runner = new Runner(context, kind, options, results);
  await runner.run(rollOrder(targets), signal);
  // The connection that the lock in the swarm was taken over has ended: its release needs another.
  if (whole) await checkSwarmLock(context, await machinesByName(context, signal), signal);
  await noteCertificates(context, certified, signal);
  const done = new Set(runner.done.keys());
  const back = running.filter(({ name }) => done.has(name));
  if (results.failures.length === 0)
    for (const name of await notReady(context, back, readyMs, signal)) {
      done.delete(name);
      const error = new BeltError(
        "swarm.unverified",
        `${name} was restarted, but the managers do not list it as ready`,
        {
          hint: "To see why: belt status",
        },
      );
      await results.fail(name, "verify", error);
    }
  const wereDown = targets.filter(({ name, node }) => node && done.has(name) && !serving.has(name));
  await noteStillDown(context, wereDown, signal);
  if (holds?.holds.size || running.length < targets.length) await undrain(context, undefined, signal);
  await context.journal.closeOpen(
    ({ operation, on }) => ["power", "update", "upgrade"].includes(operation) && done.has(on),
  );
  const left = compressNames(names.filter((name) => !done.has(name)));
  const resume = quoteCommand(["belt", "restart", left, ...flagsFor({ change: kind.change, options })]);
  const machines = targets.filter(({ name }) => done.has(name)).map(({ machine }) => machine);
  return conclude(context, results, machines, resume);
}

/** A restart that the guards allow. */
interface CheckedRestart {
  readonly observed: Observed;
  readonly targets: readonly PresentView[];
  /** The targets whose nodes are ready. */
  readonly running: readonly PresentView[];
  /** Whether all machines of the cluster reboot. */
  readonly whole: boolean;
  readonly isAtOnce: boolean;
  readonly change: "restart" | "restart-engine";
  /** The services to tie to their nodes first. */
  readonly holds: Holds | undefined;
  /** Asks the data guard again. */
  guardData(): Promise<Holds | undefined>;
}

/** The guards of {@link restartMachines}. Changes nothing. */
export async function checkRestart(
  context: HostKeeper & LiveCluster,
  { names, atOnce = false, engineOnly = false, ...overrides }: Restarting,
  signal: AbortSignal,
): Promise<CheckedRestart> {
  const observed = await observe(context, true, signal);
  const targets = pickViews(names, observed.machines);
  if (!engineOnly) await requirePower(context, "restart", targets);
  const isAtOnce = !engineOnly && (atOnce || context.spec.drain.how === "at-once");
  const change = engineOnly ? "restart-engine" : "restart";
  enforce(
    judgeChange(change, targets, { ...observed, together: isAtOnce, inTurn: engineOnly }),
    overrides.acceptNoSpare,
  );
  await guardUnmanagedTasks(context, { observed, targets }, signal);
  const whole = !engineOnly && areAll(targets, observed);
  const running = targets.filter(({ node }) => node?.status === "ready");
  // The managers then give the tasks to whichever nodes are back first, unless their services are held.
  const isLikeStop = whole || (isAtOnce && takesAllWorkers(observed, targets));
  const guardData = async () =>
    isLikeStop
      ? await guardStop(context, { observed, targets }, overrides, signal)
      : void (await guardVolumes(context, { observed, targets: running, returns: true }, overrides, signal));
  const holds = await guardData();
  if (whole) await guardElection(context, targets, async () => observed.machines, signal);
  return { observed, targets, running, whole, isAtOnce, change, holds, guardData };
}

/** Names the nodes that a restart has not brought back. That is no failure: they are no worse off, and the next step of a repair may follow. */
async function noteStillDown(context: LiveCluster, views: readonly PresentView[], signal: AbortSignal): Promise<void> {
  const left = await notReady(context, views, revivedMs, signal).catch((error: unknown) => {
    if (signal.aborted || !isBeltError(error)) throw error;
    return namesOf(views);
  });
  const message =
    "was not ready before the restart, and no manager has listed it as ready since. To see why: belt doctor";
  for (const machine of left) emit(context, { event: "note", machine, message });
}

/** Waits until the managers list these nodes as ready, and returns the names of those that are not. Each must report to a new leader. */
async function notReady(
  context: LiveCluster,
  views: readonly PresentView[],
  ms: number,
  signal: AbortSignal,
): Promise<readonly string[]> {
  let left = namesOf(views);
  if (left.length === 0) return left;
  let manager: ManagerApi | undefined;
  const wait = { ms, everyMs: 500, retryIf: isTransient, what: () => `not ready yet: ${compressNames(left)}` };
  await poll(context.deps, wait, signal, async () => {
    manager ??= await managerNow(context, signal);
    const ready = (await manager.nodes.list(signal)).filter(({ status }) => status === "ready");
    left = namesOf(views.filter(({ node }) => !ready.some(({ id }) => id === node?.id)));
    return left.length === 0;
  });
  return left;
}
