import { emit, type LiveCluster } from "../../core/context.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { poll } from "../../util/async/wait.ts";

/** How long a node may stay unclaimed: someone else's join may be under way. */
const graceMs = 20_000;

/**
 * Removes the nodes that slow joins have left behind. Docker gives each of them a task of every global service. That task never
 * starts, and every update of the service waits for it.
 *
 * @returns whether any was removed.
 */
export async function removeUnclaimed(
  context: Pick<LiveCluster, "deps">,
  { nodes, services }: Pick<ManagerApi, "nodes" | "services">,
  signal: AbortSignal,
): Promise<boolean> {
  let left = new Set(await nodes.unclaimed(signal));
  if (left.size === 0) return false;
  const ids = (): string => [...left].join(", ");
  const wait = { ms: graceMs, everyMs: 1000, what: () => `no engine has reported as the node ${ids()}` };
  const isOver = await poll(context.deps, wait, signal, async () => {
    left = left.intersection(new Set(await nodes.unclaimed(signal)));
    return left.size === 0;
  });
  if (isOver) return false;
  const what = `the node ${ids()}, which is left from an unfinished join`;
  // Docker would count the removal as a failure of that update, and may roll the service back.
  const updating = (await services.list(signal)).find(({ isGlobal, update }) => isGlobal && update === "running");
  if (updating) {
    const message = `kept ${what}, because ${updating.name} is being updated. Next: belt status`;
    emit(context, { event: "note", message });
    return false;
  }
  // Without force, the managers keep a node that has become ready by now.
  for (const id of left) await nodes.remove(id, false, signal);
  emit(context, { event: "note", message: `removed ${what}` });
  return true;
}
