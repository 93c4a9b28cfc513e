import { ageIn, crashingIn } from "../../core/health/own-crashes.ts";
import type { Picture } from "../../core/health/picture.ts";
import { watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { isShort, slotOf } from "../../swarm/tasks/judge.ts";
import type { NodeId } from "../../util/names.ts";

/** How often a replica must fail on a machine to stop a rollout: the change itself ends it once, and it may start too early once. */
const maxFailures = 3;

/** The tasks that have failed since the baseline, of services that worked then. A missing image is no node's fault. */
export function failedSince(
  { before, ran }: { readonly before: Picture; readonly ran: ReadonlyMap<string, number> },
  now: Picture,
  holdMs = 0,
): readonly TaskDetails[] {
  const crashing = crashingIn(before, holdMs);
  return before.services.judged.flatMap(({ service: { id, goal }, running, desired, failures }) => {
    const had = ran.get(id) ?? 0;
    const crash = had <= running ? crashing.get(id) : undefined;
    if (goal.isJob || had < desired || crash?.isWhole) return [];
    const known = new Set(failures.map((task) => task.id));
    const isNews = (task: TaskDetails): boolean => !known.has(task.id) && !crash?.slots.has(slotOf(task));
    return (now.services.tasks.get(id) ?? []).filter(
      (task) => /failed|rejected/.test(task.state) && isNews(task) && !/no such image/i.test(task.error),
    );
  });
}

/** The failures that are evidence against changed nodes: their services have failed on no other. */
export function onlyOn(nodeIds: readonly string[], failures: readonly TaskDetails[]): readonly TaskDetails[] {
  const elsewhere = new Set(failures.flatMap(({ nodeId, serviceId }) => (nodeIds.includes(nodeId) ? [] : serviceId)));
  return failures.filter(({ serviceId }) => !elsewhere.has(serviceId));
}

/**
 * The failures that {@link onlyOn} leaves out for a single one on another node, of services that have since shown that they do not
 * fail everywhere: all their tasks have stayed up, and none where these failed.
 */
export function outlivedElsewhere(
  now: Picture,
  { nodeIds, holdMs }: { readonly nodeIds: readonly string[]; readonly holdMs: number },
  failures: readonly TaskDetails[],
): readonly TaskDetails[] {
  return now.services.judged.flatMap((judged) => {
    const { service, good } = judged;
    const own = failures.filter(({ serviceId }) => serviceId === service.id);
    const elsewhere = own.filter(({ nodeId }) => !nodeIds.includes(nodeId));
    const provenMs = Math.max(watchMsOf(service.goal), holdMs);
    if (elsewhere.length !== 1 || isShort(judged) || good.some((task) => ageIn(now, task) < provenMs)) return [];
    return own.filter(({ nodeId }) => !good.some((task) => task.nodeId === nodeId));
  });
}

/** The last failure of a replica that has failed too often on a node. */
export function keptFailingOn(nodeId: NodeId | undefined, failures: readonly TaskDetails[]): TaskDetails | undefined {
  const here = failures.filter((task) => task.nodeId === nodeId);
  const replicas = Map.groupBy(here, ({ serviceId, slot }) => `${serviceId} ${slot}`);
  return [...replicas.values()].find(({ length }) => length >= maxFailures)?.at(-1);
}
