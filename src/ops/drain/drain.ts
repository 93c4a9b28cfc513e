import type { ClusterContext } from "../../core/context.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Engine, SwarmNode, SwarmTask } from "../../swarm/engine.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";

/** How long the last task that leaves a node may take to stop. */
const deadlineMs = 120_000;

/** The node that tasks leave, and a manager to ask. */
interface Leaving {
  readonly manager: Pick<Engine, "nodes" | "services" | "tasks">;
  readonly node: SwarmNode;
  /** Whether the node was not drained, and keeps the tasks that were not told to stop. */
  readonly keepsOthers?: boolean;
}

/**
 * Waits until a drained node has no tasks left: one that was told to stop still answers requests for a while. A node that is down runs
 * nothing, whatever the swarm still lists for it.
 *
 * @throws BeltError `timeout`, naming the remaining tasks and the reasons, if known.
 */
export async function untilIdle(
  context: Pick<ClusterContext, "deps">,
  { manager, node, keepsOthers = false }: Leaving,
  signal: AbortSignal,
): Promise<void> {
  if (node.status === "down") return;
  let left: readonly SwarmTask[] = [];
  const isIdle = async (inner: AbortSignal): Promise<boolean> => {
    left = (await manager.tasks.list(node.id, inner)).filter(({ isEnding }) => isEnding || !keepsOthers);
    if (left.length === 0) return true;
    const now = await manager.nodes.get(node.id, inner);
    return !now || now.status === "down";
  };
  const what = keepsOthers
    ? `new tasks run elsewhere, but the old ones on ${node.hostname}`
    : `${node.hostname} was drained, but its tasks`;
  await until(context, `${what} did not stop`, signal, isIdle, { ms: deadlineMs }).catch(async (error: unknown) => {
    if (signal.aborted || !isBeltError(error, "timeout")) throw error;
    const names = await serviceNames(manager, signal);
    const tasks = left.map((task) => `${names.get(task.serviceId) ?? task.serviceId} ${whyLeft(task)}`);
    throw new BeltError("timeout", `${error.message}: ${tasks.join("; ")}`, {
      hint: `Details: belt docker node ps ${node.hostname}.`,
      cause: error,
    });
  });
}

/** The names of all services, by their ids. */
export async function serviceNames(
  manager: Pick<Engine, "services">,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  return new Map((await manager.services.list(signal)).map(({ id, name }) => [id, name]));
}

/** The state of a task that does not stop, and the reason, if known. */
function whyLeft({ state, isEnding, error, stopGraceMs = 0 }: SwarmTask): string {
  const reasons = [
    isEnding ? "was told to stop" : "was not told to stop yet",
    ...(stopGraceMs >= deadlineMs ? [`its stop grace period is ${stopGraceMs / 1000} s`] : []),
    ...(error === "" ? [] : [error]),
  ];
  return `is ${state} (${reasons.join(", ")})`;
}
