import { isDeepStrictEqual } from "node:util";
import type { EngineContext } from "../../core/context.ts";
import { judgeServices, type Machines, readEvidence } from "../../core/observe/judge-services.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { type Ending, notedEndings, withEndings } from "../../swarm/tasks/endings.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { slotOf, type Workload } from "../../swarm/tasks/judge.ts";
import { tasksOnNode } from "../../swarm/tasks/on-node.ts";
import { fits } from "../../swarm/tasks/placement.ts";
import type { NodeId } from "../../util/names.ts";

/** What to note. */
interface Noting {
  readonly manager: Pick<Engine, "nodes" | "services" | "tasks">;
  readonly machines: Machines;
  /** What the caller has read already: all services, and endings. */
  readonly work?: Workload | undefined;
  readonly found?: Map<string, Ending>;
  /** The nodes that are about to be stopped or drained. */
  readonly stopping?: readonly Pick<SwarmNode, "id">[];
}

/**
 * Notes on the nodes how their tasks ended, while the containers still tell. On nodes that are about to stop, running tasks that the
 * swarm may not replace are noted too, so that any later command brings them back.
 */
export async function noteEndings(context: EngineContext, noting: Noting, signal: AbortSignal): Promise<void> {
  const { manager, machines, found = new Map<string, Ending>(), stopping = [] } = noting;
  const work = noting.work ?? (await readEvidence(manager, signal));
  await judgeServices(context, { ...work, machines, found }, signal);
  const goals = new Map(work.services.map(({ id, goal }) => [id, goal]));
  const stoppingIds = new Set(stopping.map(({ id }) => id));
  const isStopping = (nodeId: NodeId): boolean => stoppingIds.has(nodeId);
  const endingOf = ({ id, serviceId, nodeId, state, isEnding, mayBeLast }: TaskDetails): Ending | undefined => {
    const { isJob = true, kind } = goals.get(serviceId) ?? {};
    const isCut = mayBeLast && !isEnding && state !== "complete" && !isJob && kind !== "run" && isStopping(nodeId);
    return isCut ? "interrupted" : found.get(id);
  };
  const byNode = Map.groupBy(lastTasks(work.tasks), ({ nodeId }) => nodeId);
  for (const node of work.nodes) {
    const tasks = byNode.get(node.id) ?? [];
    const noted = notedEndings([node]);
    if (tasks.every((task) => noted.has(task.id) || !endingOf(task))) continue;
    // Any write to an active node ends the tasks that their service's constraints no longer allow there.
    const isMisplaced = ({ serviceId, isEnding }: TaskDetails): boolean =>
      !isEnding && goals.get(serviceId)?.constraints.every((one) => fits(one, node)) === false;
    if (!isStopping(node.id) && tasksOnNode(work.tasks, node.id).some(isMisplaced)) continue;
    const next = (now: ReadonlyMap<string, Ending>) =>
      tasks.flatMap((task) => {
        const ending = now.get(task.id) ?? endingOf(task);
        return ending ? [[task.id, ending] as const] : [];
      });
    await changeEndings({ manager, node }, next, signal);
  }
}

/** Whether {@link noteEndings} may note a task, as far as the task alone tells. */
export function mayNeedNote({ mayBeLast, state, jobIteration }: TaskDetails): boolean {
  return mayBeLast || state === "complete" || jobIteration !== undefined;
}

/** The newest task of each slot: no verdict depends on how the others ended. */
export function lastTasks(oldestFirst: readonly TaskDetails[]): readonly TaskDetails[] {
  return [...new Map(oldestFirst.map((task) => [`${task.serviceId} ${slotOf(task)}`, task])).values()];
}

/** Replaces the endings that are noted on a node. */
export async function changeEndings(
  { manager, node }: { readonly manager: Pick<Engine, "nodes">; readonly node: SwarmNode },
  next: (now: ReadonlyMap<string, Ending>) => readonly (readonly [string, Ending])[],
  signal: AbortSignal,
): Promise<void> {
  await despiteConflicts(async () => {
    const now = await manager.nodes.get(node.id, signal);
    if (!now) return;
    const labels = withEndings(now.labels, new Map(next(notedEndings([now]))));
    if (!isDeepStrictEqual(labels, now.labels)) await manager.nodes.update(now, { labels }, signal);
  });
}
