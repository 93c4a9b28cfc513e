import { emit, type HostKeeper, type LiveCluster, machinesByName } from "../../core/context.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { guardElection } from "../../core/observe/manager-state.ts";
import { observe } from "../../core/observe/observe.ts";
import { enforce, judgeChange, judgeManagers } from "../../core/plan/guards.ts";
import { areAll, managersInOrder, type PresentView, pickAgain, pickViews } from "../../core/plan/pick.ts";
import { checkSwarmLock, keepLockBeyond } from "../../core/run/check-swarm-lock.ts";
import { conclude } from "../../core/run/outcome.ts";
import { cautious, flagsOf, type Leniency } from "../../core/run/overrides.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { movesOf } from "../../swarm/tasks/moves.ts";
import { withData } from "../../swarm/tasks/moving.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardMove, guardVolumes } from "../drain/data-guard.ts";
import { endInterrupted, readWorkload } from "../drain/move-tasks.ts";
import { applyPower, maxPowerAtOnce, requirePower } from "../membership/power.ts";
import { type Certified, noteCertificates } from "../membership/reach-again.ts";
import { untilWell } from "./converged.ts";
import { rollOrder } from "./order.ts";
import { untilBack, withTasksMoved } from "./spare-tasks.ts";

/** The machines to restart, and how. */
export interface Restarting extends Pick<Leniency, "acceptNoSpare" | "moveLocalVolumes"> {
  readonly names: readonly string[];
  /** Whether workers restart together and with their tasks. `drain: { how: at-once }` does that, too. */
  readonly atOnce?: boolean;
}

/**
 * Restarts machines one at a time, managers last. The tasks that can start elsewhere do so first, and all services run again before
 * the next machine. The first failure ends it. Machines that are no nodes, or whose engines do not answer, have no tasks to spare, and
 * nothing can start elsewhere if all machines are named: all those restart together, but never two managers.
 *
 * @throws BeltError `guard.*` before anything is done.
 */
export async function restartMachines(
  context: HostKeeper & LiveCluster,
  { names, atOnce = false, ...overrides }: Restarting,
  signal: AbortSignal,
): Promise<Outcome> {
  const observed = await observe(context, true, signal);
  const targets = pickViews(names, observed.machines);
  await requirePower(context, "restart", targets);
  const isAtOnce = atOnce || context.spec.drain.how === "at-once";
  enforce(judgeChange("restart", targets, { ...observed, together: isAtOnce }), overrides.acceptNoSpare);
  const whole = areAll(targets, observed);
  const running = targets.filter(({ node }) => node?.status === "ready");
  // Also if all restart: the managers then give the tasks to whichever nodes are back first.
  await guardVolumes(context, { observed, targets: running, returns: true }, overrides, signal);
  if (whole) await guardElection(context, targets, async () => observed.machines, signal);
  const spared = isAtOnce || whole ? [] : running;
  // A node that is off since an interrupted restart would stay paused.
  const { nodes: seen } = observed;
  if (seen) await endInterrupted(context, { manager: await managerNow(context, signal), seen }, signal);
  const results = new RunResults(context);
  const certified: Certified[] = [];
  const restart = async (view: PresentView): Promise<PhaseResult> => {
    const { certified: one, ...result } = await applyPower(context, "restart", view, signal);
    if (one) certified.push(one);
    return result;
  };
  const inTurn = rollOrder([...new Set([...spared, ...managersInOrder(targets)])]);
  const together = targets.filter((view) => !inTurn.includes(view));
  await mapBounded(together, maxPowerAtOnce, (view) => results.phase(view.name, "power", () => restart(view)));
  signal.throwIfAborted();
  const left = new Set(inTurn);
  for (const view of inTurn) {
    const now = whole ? view : await judgeAgain(context, view, overrides, signal);
    const turn = () => restartNode(context, now, { isSpared: spared.includes(view), restart, overrides }, signal);
    const isDone = await results.phase(view.name, "power", turn).catch(() => signal.throwIfAborted());
    if (!isDone) break;
    left.delete(view);
  }
  // The connection that the lock in the swarm was taken over has ended: its release needs another.
  if (whole) await checkSwarmLock(context, await machinesByName(context, signal), signal);
  await noteCertificates(context, certified, signal);
  const undone = new Set([...results.failures.map(({ machine }) => machine), ...[...left].map(({ name }) => name)]);
  await context.journal.closeOpen(
    ({ operation, on }) => (operation === "power" || operation === "update") && names.includes(on) && !undone.has(on),
  );
  const done = targets.filter(({ name }) => !undone.has(name)).map(({ machine }) => machine);
  const flags = [...(atOnce ? ["--at-once"] : []), ...flagsOf({ ...cautious, ...overrides }, true)];
  return conclude(context, results, done, quoteCommand(["belt", "restart", compressNames([...undone]), ...flags]));
}

/** A machine as it is now. Another manager may have failed since the last restart. @throws BeltError `guard.*` */
async function judgeAgain(
  context: LiveCluster,
  view: PresentView,
  { acceptNoSpare }: Pick<Leniency, "acceptNoSpare">,
  signal: AbortSignal,
): Promise<PresentView> {
  const observed = await observe(context, true, signal);
  const targets = pickAgain([view.machine], observed.machines);
  enforce(judgeManagers("restart", targets, observed), acceptNoSpare);
  await keepLockBeyond(context, targets, observed, signal);
  return targets[0] ?? view;
}

interface Turn {
  readonly overrides: Pick<Leniency, "moveLocalVolumes">;
  readonly isSpared: boolean;
  readonly restart: (view: PresentView) => Promise<PhaseResult>;
}

/** Restarts a node. Resolves once it is back in the swarm and, if its tasks were spared, all services run as before. */
async function restartNode(
  context: LiveCluster,
  view: PresentView,
  { isSpared, restart, overrides }: Turn,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { name, node } = view;
  const restarted = async (): Promise<void> => {
    await restart(view);
    await untilBack(context, view, signal);
  };
  if (!node || !isSpared) await restarted();
  else {
    await reportStopping(context, { name, node }, overrides, signal);
    const before = await withTasksMoved(context, node, restarted, signal);
    await untilWell(context, view, { before, holdMs: 0 }, signal);
  }
  return { effect: "changed", detail: "runs and answers" };
}

/** Says which services lack tasks until a node is back, and why. @throws BeltError `guard.data` for data that is new by now. */
async function reportStopping(
  context: LiveCluster,
  { name, node }: { readonly name: string; readonly node: SwarmNode },
  overrides: Turn["overrides"],
  signal: AbortSignal,
): Promise<void> {
  const manager = await managerNow(context, signal);
  const data = await guardMove(context, { manager, nodes: [node], returns: true }, overrides, signal);
  const work = withData(await readWorkload(context, manager, signal), data);
  for (const { service, how, why } of movesOf(work, new Set([node.id])))
    if (how !== "starts-first")
      emit(context, { event: "note", machine: name, message: `${service} stops there until it is back: ${why}` });
}
