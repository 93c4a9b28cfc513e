import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isTransient } from "../../swarm/managers.ts";
import { isMember } from "../../swarm/members.ts";
import { type Wait, waitFor } from "../../util/async/wait.ts";
import { isBeltError } from "../../util/errors.ts";
import { type ClusterContext, type EngineContext, reach } from "../context.ts";
import type { PresentView } from "../plan/pick.ts";

/** `waitFor` with the defaults for a change of the swarm: everybody sees it within a minute, and an election may come between. */
export async function until(
  context: Pick<ClusterContext, "deps">,
  what: string,
  signal: AbortSignal,
  isSo: (signal: AbortSignal) => Promise<boolean>,
  wait: Partial<Wait> = {},
): Promise<void> {
  await waitFor(context.deps, { ms: 60_000, everyMs: 250, retryIf: isTransient, what, ...wait }, signal, isSo);
}

/** How long the vote of an interrupted demotion may take to disappear by itself. */
const halfWayDeadlineMs = 15_000;

/** Waits for the end of a demotion that an interrupted command began. Tells whether it ends: its vote may stay behind for good. */
export async function demotionEnds(
  context: Pick<ClusterContext, "deps">,
  { manager, node }: { readonly manager: Pick<Engine, "nodes">; readonly node: SwarmNode },
  signal: AbortSignal,
): Promise<boolean> {
  const isOver = async (inner: AbortSignal): Promise<boolean> => {
    const now = await manager.nodes.get(node.id, inner);
    return !now || (now.role === "worker" && !isMember(now));
  };
  const what = `${machineNameOf(node)} was demoted, but the swarm did not finish removing it from the managers`;
  return await until(context, what, signal, isOver, { ms: halfWayDeadlineMs }).then(
    () => true,
    (error: unknown) => {
      if (signal.aborted || !isBeltError(error, "timeout")) throw error;
      return false;
    },
  );
}

/** A node as it is now: an update needs its latest version. */
export async function nodeNow(
  manager: Pick<Engine, "nodes">,
  node: SwarmNode,
  signal: AbortSignal,
): Promise<SwarmNode> {
  return (await manager.nodes.get(node.id, signal)) ?? node;
}

/**
 * Waits until a manager's own engine can act for the swarm. A manager that is demoted before that may come back as a voter that
 * the others cannot reach.
 */
export async function untilItLeads(context: EngineContext, view: PresentView, signal: AbortSignal): Promise<void> {
  const { engine } = await reach(context, view.machine, signal);
  const what = `${view.name} should be a manager, but its engine did not become one`;
  await until(context, what, signal, (inner) => canLead(engine, inner));
}

/** Whether an engine is a manager that has a leader and is reached by it. */
export async function canLead(engine: Engine, signal: AbortSignal): Promise<boolean> {
  const { swarm } = await engine.info(signal);
  if (!swarm.isManager || swarm.state !== "active") return false; // `pending` for a moment after a start
  const nodes = await engine.nodes.list(signal).catch(() => []);
  return nodes.some(({ id, manager }) => id === swarm.nodeId && manager?.reachability === "reachable");
}
