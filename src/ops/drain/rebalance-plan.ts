import type { SwarmService, SwarmTask } from "../../swarm/engine.ts";
import { roomOn, type SwarmWork, whyNeverTwice } from "../../swarm/tasks/moving.ts";
import { fits, isOpen, type PlacementNode } from "../../swarm/tasks/placement.ts";

/** One task that should run on another node. */
export interface Shift {
  readonly id: string;
  readonly service: string;
  /** The host names of the nodes. The scheduler chooses the new one, by the same rules. */
  readonly from: string;
  readonly to: string;
  /** The id of the node that it leaves. */
  readonly fromId: string;
}

/**
 * The tasks to move until each service is spread evenly over its placement preferences and over the nodes that may run it, and all
 * tasks are as even as that allows. Every move makes it more even, so the list has an end, and no task is in it twice. Services that cannot run twice for a
 * moment, those with data, and those that are being updated, stay as they are.
 *
 * @param only the ids of the services to move; all by default.
 */
export function planRebalance(work: SwarmWork, only?: ReadonlySet<string>): readonly Shift[] {
  const services = work.services.filter((service) => (only?.has(service.id) ?? true) && isMovable(service, work.tasks));
  const placed = work.tasks.filter(({ isEnding, nodeId }) => !isEnding && nodeId !== "");
  const tasks = [...placed];
  /** The indexes of the tasks that have moved, in that order. */
  const moved = new Set<number>();
  /** Makes a service's best move, if there is one; with `isForAll`, also one that only evens out the nodes' totals. */
  const move = (service: SwarmService, isForAll: boolean): boolean => {
    const best = bestMove(service, { ...work, tasks });
    if (!best || (!isForAll && compare(best.change.slice(0, -1), []) === 0)) return false;
    const isThere = (task: SwarmTask | undefined) => task?.serviceId === service.id && task.nodeId === best.from.id;
    const index = moved.values().find((one) => isThere(tasks[one])) ?? tasks.findIndex(isThere);
    tasks[index] = { ...(tasks[index] as SwarmTask), nodeId: best.to.id };
    moved.add(index);
    return true;
  };
  // The totals come last: spreading the services changes them.
  for (const isForAll of [false, true])
    for (let isMoving = true; isMoving; ) {
      isMoving = false;
      for (const service of services) while (move(service, isForAll)) isMoving = true;
    }
  const names = new Map([
    ...work.nodes.map(({ id, hostname }) => [id, hostname] as const),
    ...services.map(({ id, name }) => [id, name] as const),
  ]);
  return [...moved].flatMap((index) => {
    const [{ serviceId: id, nodeId: fromId }, { nodeId: toId }] = [placed[index], tasks[index]] as [
      SwarmTask,
      SwarmTask,
    ];
    const [service = "", from = "", to = ""] = [id, fromId, toId].map((one) => names.get(one));
    return fromId === toId ? [] : [{ id, service, from, to, fromId }];
  });
}

function isMovable(service: SwarmService, tasks: readonly SwarmTask[]): boolean {
  const { id, isReplicated, update, note, dataLabel } = service;
  const own = tasks.filter(({ serviceId, isEnding }) => serviceId === id && !isEnding);
  const isSettled = own.every(({ state }) => state === "running") && update === "none" && note === "none";
  const isFree = dataLabel === "disposable" || own.every(({ localVolumes }) => localVolumes.length === 0);
  return isReplicated && isSettled && isFree && !whyNeverTwice(service);
}

interface Move {
  readonly from: PlacementNode;
  readonly to: PlacementNode;
  /** How much less even it gets, by the importance of what is counted; negative for more even. */
  readonly change: readonly number[];
}

/** The move of one task that makes a service's spread most even; `undefined` if none makes it more even. */
function bestMove(service: SwarmService, work: SwarmWork): Move | undefined {
  const nodes = work.nodes.filter((node) => isOpen(node) && service.constraints.every((one) => fits(one, node)));
  const own = Map.groupBy(
    work.tasks.filter(({ serviceId }) => serviceId === service.id),
    ({ nodeId }) => nodeId,
  );
  const all = Map.groupBy(work.tasks, ({ nodeId }) => nodeId);
  /** What is counted for a node: the tasks in each branch of the preferences, its own of the service, and all its own. */
  const counts = new Map(
    nodes.map((node) => {
      const branches = service.spreadOver.map((_, level) => {
        const isBeside = (other: PlacementNode): boolean =>
          service.spreadOver.slice(0, level + 1).every((label) => other.labels[label] === node.labels[label]);
        return nodes.filter(isBeside).reduce((sum, { id }) => sum + (own.get(id)?.length ?? 0), 0);
      });
      return [node, [...branches, own.get(node.id)?.length ?? 0, all.get(node.id)?.length ?? 0]] as const;
    }),
  );
  const branchOf = ({ labels }: PlacementNode): string =>
    JSON.stringify(service.spreadOver.map((label) => labels[label]));
  const branches = [...Map.groupBy(nodes, branchOf).values()];
  const ordered = branches.map((some) => some.toSorted((a, b) => compare(counts.get(a) ?? [], counts.get(b) ?? [])));
  const fullest = ordered.flatMap((some) => some.findLast(({ id }) => own.has(id)) ?? []);
  const emptiest = ordered.flatMap((some) => some.find((node) => roomOn(node, service, work) > 0) ?? []);
  const moves = fullest.flatMap((from) => emptiest.map((to): Move => ({ from, to, change: changeOf(from, to) })));
  const [best] = moves.toSorted((a, b) => compare(a.change, b.change));
  return best && compare(best.change, []) < 0 ? best : undefined;

  function changeOf(from: PlacementNode, to: PlacementNode): readonly number[] {
    if (from === to) return [];
    const isSame = (level: number): boolean =>
      service.spreadOver.slice(0, level + 1).every((label) => from.labels[label] === to.labels[label]);
    return (counts.get(to) ?? []).map((number, level) =>
      level < service.spreadOver.length && isSame(level) ? 0 : number - (counts.get(from)?.[level] ?? 0) + 1,
    );
  }
}

/** Compares numbers by their importance; what is missing counts as 0. */
function compare(a: readonly number[], b: readonly number[]): number {
  const longest = Math.max(a.length, b.length);
  for (let index = 0; index < longest; index += 1) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
