import { emit, type LiveCluster, reach } from "../../core/context.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import { until, untilItLeads } from "../../core/run/node-wait.ts";
import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { isBeltError } from "../../util/errors.ts";
import { guardMove } from "../drain/data-guard.ts";
import { untilIdle } from "../drain/drain.ts";
import { changeEach, evacuate, unpaused } from "../drain/move-tasks.ts";
import { servicesBefore } from "./converged.ts";

/**
 * Does work that stops a node for a moment. The tasks that can start elsewhere first do so; the others stop with the node, and start
 * again on it. With `drain: { how: at-once }`, all do.
 *
 * @returns how all services ran before.
 */
export async function withTasksMoved(
  context: LiveCluster,
  node: SwarmNode,
  work: () => Promise<void>,
  signal: AbortSignal,
): Promise<readonly SwarmService[]> {
  const manager = await managerNow(context, signal);
  const before = await servicesBefore(context, manager, signal);
  if (context.spec.drain.how === "at-once") {
    await work();
    return before;
  }
  const letBack = async () =>
    await changeEach(context, { manager: await managerNow(context, signal), nodes: [node] }, unpaused, signal);
  // The command's guard has decided; this only keeps tasks with data from starting elsewhere first.
  const data = await guardMove(context, { manager, nodes: [node], returns: true }, { moveLocalVolumes: true }, signal);
  await evacuate(context, { manager, nodes: [node], data, force: true, drain: async () => {} }, signal);
  try {
    await untilIdle(context, { manager, node, keepsOthers: true }, signal).catch((error: unknown) => {
      if (signal.aborted || !isBeltError(error, "timeout")) throw error;
      emit(context, { event: "note", machine: node.hostname, message: `${error.message}; continuing anyway` });
    });
    await work();
  } catch (error) {
    await letBack().catch(() => {}); // otherwise the next command does it
    throw error;
  }
  await letBack();
  return before;
}

/** Waits until a node is back after a restart. Its own engine is asked: the managers notice only after a while that it was away. */
export async function untilBack(context: LiveCluster, view: PresentView, signal: AbortSignal): Promise<void> {
  if (view.node?.role === "manager") return await untilItLeads(context, view, signal);
  const { engine } = await reach(context, view.machine, signal);
  const what = `${view.name} was restarted, but its engine did not return to the swarm`;
  await until(context, what, signal, async (inner) => (await engine.info(inner)).swarm.state === "active");
}
