import { emit, type LiveCluster } from "../../core/context.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { managersInOrder, type PresentView } from "../../core/plan/pick.ts";
import type { RunResults } from "../../core/run/results.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { drainedToLeave, emptyNodes } from "../drain/empty.ts";
import { type Leaving, leaveSwarm } from "./leave.ts";

/** How many workers leave at a time. */
const maxAtOnce = 8;

/**
 * Removes nodes from the swarm; failures go to the results. After a manager's failure, no further manager is touched. Returns the
 * machines that are now outside the swarm.
 */
export async function leaveInOrder(
  context: LiveCluster,
  targets: readonly PresentView[],
  { overrides, results }: { readonly overrides: Leaving; readonly results: RunResults },
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const left = new Set(targets.filter(({ node, former }) => node === undefined && former === undefined));
  const leave = async (view: PresentView, ready = Promise.resolve()): Promise<void> => {
    await results.phase(view.name, "leave", async () => {
      await ready;
      return await leaveSwarm(context, view, overrides, signal);
    });
    left.add(view);
  };
  const managers = managersInOrder(targets);
  const workers = targets.filter((view) => !left.has(view) && !managers.includes(view));
  const emptied = emptyWorkers(context, workers, overrides, signal);
  await mapBounded(workers, maxAtOnce, (view) => leave(view, emptied));
  signal.throwIfAborted();
  for (const [index, view] of managers.entries()) {
    await leave(view).catch(() => signal.throwIfAborted());
    if (left.has(view)) continue;
    const kept = managers.slice(index + 1).map(({ name }) => name);
    for (const machine of kept)
      emit(context, { event: "note", machine, message: `not removed, because ${view.name} did not leave the swarm` });
    break;
  }
  return targets.filter((view) => left.has(view));
}

/** Drains all workers together: a task that leaves one of them does not move to the next. */
async function emptyWorkers(
  context: LiveCluster,
  workers: readonly PresentView[],
  { among, ...overrides }: Leaving,
  signal: AbortSignal,
): Promise<void> {
  const nodes = workers.flatMap(({ node }) => (node && node.status !== "down" ? [node] : []));
  if (nodes.length < 2) return; // one alone is drained as it leaves
  const manager = await managerAmong(context, among, "", signal);
  await emptyNodes(context, { manager, nodes }, { ...overrides, drained: drainedToLeave }, signal);
}
