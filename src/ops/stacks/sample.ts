import type { EngineContext } from "../../core/context.ts";
import { listTasks, type TaskDetails } from "../../swarm/api/task-details.ts";
import { postMortem } from "../tasks/post-mortem.ts";
import { type LiveService, listServices } from "./live.ts";
import { forAll, type Managers } from "./manager.ts";
import { stackLabel } from "./spec.ts";

/** Services of stacks with their tasks, at one moment. */
export interface Sample {
  readonly services: readonly LiveService[];
  /** By the id of their service, the oldest first. */
  readonly tasks: ReadonlyMap<string, readonly TaskDetails[]>;
}

/**
 * Samples one stack, or all. A container that is stopped for its health may exit with 0, which the managers take for a task that has
 * completed: so its node is asked, once, and the sample has the task as failed.
 */
export function sampler(
  context: EngineContext,
  managers: Managers,
  stack?: string,
): (signal: AbortSignal, known?: Promise<readonly LiveService[]>) => Promise<Sample> {
  const filters = { label: [stack === undefined ? stackLabel : `${stackLabel}=${stack}`] };
  const { observed } = managers;
  const ready = new Set(observed.nodes.filter(({ status }) => status === "ready").map(({ id }) => id));
  const wasUnhealthy = new Map<string, boolean | undefined>();
  return async (signal, known) => {
    const [services, listed] = await managers.call(signal, ({ calls }) =>
      Promise.all([known ?? listServices(calls, filters, signal), listTasks(calls, filters, signal)]),
    );
    const newest = new Map(listed.map((task) => [`${task.serviceId} ${task.slot || task.nodeId}`, task]));
    const ended = [...newest.values()].filter(
      ({ id, state, nodeId }) => state === "complete" && ready.has(nodeId) && !wasUnhealthy.has(id),
    );
    await forAll(ended, async (task) => {
      wasUnhealthy.set(task.id, (await postMortem(context, { task, observed, lines: 0 }, signal)).isUnhealthy);
    });
    const tasks = listed.map((task) =>
      wasUnhealthy.get(task.id) ? { ...task, state: "failed", error: "unhealthy container" } : task,
    );
    return { services, tasks: Map.groupBy(tasks, ({ serviceId }) => serviceId) };
  };
}
