import type { LiveCluster } from "../../core/context.ts";
import { verdictOf } from "../../core/health/verdict-of.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { judgeChange, stopsAll, withOutage } from "../../core/plan/guards.ts";
import { requireNodes } from "../../core/plan/no-swarm.ts";
import { nodeOf, type PresentView, pickViews } from "../../core/plan/pick.ts";
import type { GuardReport } from "../../core/plan/planned.ts";
import { conclude } from "../../core/run/outcome.ts";
import { type DataLossConsent, flagsOf, type Overrides } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import { type Move, movesOf } from "../../swarm/tasks/moves.ts";
import type { SwarmWork } from "../../swarm/tasks/moving.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { bringBackOn, noteRunning } from "./bring-back.ts";
import { type DataForecast, forecastData, guardMove, withDataOn } from "./data-guard.ts";
import { untilIdle, untilMigrated } from "./drain.ts";
import { drainedByHand } from "./empty.ts";
import { changeEach, evacuate, readWorkloadOf } from "./move-tasks.ts";

/** How many nodes are watched at a time while their last tasks stop. */
const maxAtOnce = 8;

/** How to evacuate nodes. */
export interface EvacuateOptions extends Pick<Overrides, keyof DataLossConsent | "copyVolumes" | "force"> {
  /** How long new tasks may take to run elsewhere, in milliseconds. */
  readonly deadlineMs: number;
}

/**
 * Drains machines' nodes, all at once; tasks start elsewhere before they stop, where that is possible.
 *
 * @throws BeltError `guard.data` before anything is done.
 */
export async function evacuateNamed(
  context: LiveCluster,
  { names, ...options }: EvacuateOptions & { readonly names: readonly string[] },
  signal: AbortSignal,
): Promise<Outcome> {
  const observed = await observe(context, true, signal);
  requireNodes(observed);
  const targets = pickViews(names, observed.machines);
  const nodes = targets.map(nodeOf);
  const manager = await managerAmong(context, machinesIn(observed), "", signal);
  const data = await guardMove(context, { manager, nodes }, options, signal);
  if (options.force) (await verdictOf(context))?.allowOutage();
  await untilMigrated(context, { manager, nodes }, signal);
  const results = new RunResults(context);
  const drain = async (): Promise<void> => {
    await noteRunning(context, { manager, nodes }, signal);
    await changeEach(context, { manager, nodes }, drainedByHand, signal);
  };
  const moving = evacuate(context, { ...options, manager, nodes, reason: "drain", data, drain }, signal);
  await mapBounded(targets, maxAtOnce, (view) =>
    results.phase(view.name, "node", async () => {
      await moving;
      const node = nodeOf(view);
      await untilIdle(context, { manager, node, skipsJobs: options.force }, signal);
      return { effect: node.availability === "drain" ? "unchanged" : "changed", detail: "is drained" };
    }),
  );
  signal.throwIfAborted();
  const failed = results.failures.map(({ machine }) => machine);
  const drained = targets.filter(({ name }) => !failed.includes(name)).map(nodeOf);
  if (drained.length > 0) await bringBackOn(context, { manager, nodes: drained }, signal);
  if (failed.length === 0)
    await context.journal.closeOpen(({ operation, on }) => operation === "update" && names.includes(on));
  const done = targets.filter(({ name }) => !failed.includes(name)).map(({ machine }) => machine);
  return conclude(
    context,
    results,
    done,
    quoteCommand(["belt", "evacuate", compressNames(failed), ...flagsOf(options, true)]),
  );
}

/** What evacuating machines means. */
export interface EvacuationPlan extends DataForecast {
  /** What happens to each service with tasks there. */
  readonly moves: readonly Move[];
  /** Whether no other node takes tasks: all services end then. */
  readonly isOutage: boolean;
}

/** What {@link evacuateNamed} would do. Changes nothing. */
export async function planEvacuation(
  context: LiveCluster,
  names: readonly string[],
  signal: AbortSignal,
): Promise<EvacuationPlan> {
  const observed = await observe(context, true, signal);
  requireNodes(observed);
  const targets = pickViews(names, observed.machines);
  const nodes = targets.map(nodeOf);
  const leaving = new Set(nodes.map(({ id }) => id));
  const work = await workOf(context, observed, leaving, signal);
  const [forecast, known] = await Promise.all([
    forecastData(context, { observed, targets, known: work }, signal),
    withDataOn(context, { work, nodes }, signal),
  ]);
  return { ...movesFrom(known, leaving), ...forecast };
}

/** The guard's verdict on machines that leave the swarm, or are out of it already. Changes nothing. */
export async function judgeLeaving(
  context: LiveCluster,
  targets: readonly PresentView[],
  observed: Observed,
  signal: AbortSignal,
): Promise<GuardReport> {
  const report = judgeChange("demote", targets, observed);
  const leaving = new Set(targets.flatMap(({ node }) => node?.id ?? []));
  if (report.verdict === "refused" || leaving.size === 0) return report;
  const { isOutage } = movesFrom(await workOf(context, observed, leaving, signal), leaving);
  return isOutage ? withOutage(report, stopsAll) : report;
}

async function workOf(
  context: LiveCluster,
  observed: Observed,
  leaving: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<SwarmWork> {
  const manager = await managerAmong(context, machinesIn(observed), "", signal);
  return await readWorkloadOf(context, { manager, leaving }, signal);
}

function movesFrom(work: SwarmWork, leaving: ReadonlySet<string>): Omit<EvacuationPlan, keyof DataForecast> {
  const moves = movesOf(work, leaving);
  return { moves, isOutage: moves.length > 0 && !work.nodes.some((node) => isOpen(node) && !leaving.has(node.id)) };
}
