import type { SwarmService, SwarmTask } from "../../swarm/engine.ts";
import { roomFinder, type SwarmWork, whyNeverTwice } from "../../swarm/tasks/moving.ts";
import { isOpen, type PlacementNode, suits } from "../../swarm/tasks/placement.ts";
import type { NodeId } from "../../util/names.ts";

/** One task that should run on another node. */
export interface Shift {
  readonly id: string;
  readonly service: string;
  /** The host names of the nodes. The scheduler chooses the new one, by the same rules. */
  readonly from: string;
  readonly to: string;
  /** The machines of those nodes, if they have other names. */
  readonly fromMachine?: string;
  readonly toMachine?: string;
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
  const live = Map.groupBy(
    work.tasks.filter(({ isEnding }) => !isEnding),
    ({ serviceId }) => serviceId,
  );
  const services = work.services.filter((one) => (only?.has(one.id) ?? true) && isMovable(one, live.get(one.id) ?? []));
  const placed = work.tasks.filter(({ isEnding, nodeId }) => !isEnding && nodeId !== "");
  const tasks = [...placed];
  /** The indexes of each node's tasks. */
  const onNode = Map.groupBy(tasks.keys(), (index) => tasks[index]?.nodeId);
  /** How many tasks of each service are on each node. */
  const spread = new Map<string, Map<string, number>>();
  const count = ({ serviceId, nodeId }: SwarmTask, more: number): void => {
    const own = spread.get(serviceId) ?? new Map<string, number>();
    spread.set(serviceId, own.set(nodeId, (own.get(nodeId) ?? 0) + more));
  };
  for (const task of tasks) count(task, 1);
  const load: Load = {
    own: (serviceId, nodeId) => spread.get(serviceId)?.get(nodeId) ?? 0,
    all: (nodeId) => onNode.get(nodeId)?.length ?? 0,
    room: roomFinder(work.services, (nodeId) => (onNode.get(nodeId) ?? []).flatMap((index) => tasks[index] ?? [])),
  };
  /** The indexes of the tasks that have moved, in that order. */
  const moved = new Set<number>();
  /** Makes a service's best move, if there is one; with `isForAll`, also one that only evens out the nodes' totals. */
  const move = (service: SwarmService, isForAll: boolean): boolean => {
    const best = bestMove(service, work.nodes, load);
    if (!best || (!isForAll && compare(best.change.slice(0, -1), []) === 0)) return false;
    const before = onNode.get(best.from.id) ?? [];
    const there = before.filter((one) => tasks[one]?.serviceId === service.id);
    const index = there.find((one) => moved.has(one)) ?? there[0] ?? 0;
    const task = tasks[index] as SwarmTask;
    tasks[index] = { ...task, nodeId: best.to.id };
    count(task, -1);
    count(tasks[index], 1);
    onNode.set(
      best.from.id,
      before.filter((one) => one !== index),
    );
    onNode.set(best.to.id, [...(onNode.get(best.to.id) ?? []), index]);
    moved.add(index);
    return true;
  };
  // The totals come last: spreading the services changes them.
  for (const isForAll of [false, true])
    for (let isMoving = true; isMoving;) {
      isMoving = false;
      for (const service of services) while (move(service, isForAll)) isMoving = true;
    }
  const names = new Map([
    ...work.nodes.map(({ id, hostname }) => [id, hostname] as const),
    ...services.map(({ id, name }) => [id, name] as const),
  ]);
  const machines = new Map(work.nodes.map(({ id, machineName }) => [id, machineName]));
  return [...moved].flatMap((index) => {
    const [{ serviceId: id, nodeId: fromId }, { nodeId: toId }] = [placed[index], tasks[index]] as [
      SwarmTask,
      SwarmTask,
    ];
    const [service = "", from = "", to = ""] = [id, fromId, toId].map((one) => names.get(one));
    const [fromMachine, toMachine] = [machines.get(fromId), machines.get(toId)];
    const named = { ...(fromMachine && { fromMachine }), ...(toMachine && { toMachine }) };
    return fromId === toId ? [] : [{ id, service, from, to, fromId, ...named }];
  });
}

function isMovable(service: SwarmService, own: readonly SwarmTask[]): boolean {
  const { isReplicated, update, note, dataLabel } = service;
  const isSettled = own.every(({ state }) => state === "running") && update === "none" && note === "none";
  const isFree = dataLabel === "disposable" || own.every(({ localVolumes }) => localVolumes.length === 0);
  return isReplicated && isSettled && isFree && !whyNeverTwice(service);
}

/** What is on the nodes after the moves so far: the tasks of a service, all tasks, and the room for more. */
interface Load {
  readonly own: (serviceId: string, nodeId: NodeId) => number;
  readonly all: (nodeId: NodeId) => number;
  readonly room: (node: PlacementNode, service: SwarmService) => number;
}

interface Move {
  readonly from: PlacementNode;
  readonly to: PlacementNode;
  /** How much less even it gets, by the importance of what is counted; negative for more even. */
  readonly change: readonly number[];
}

/** The move of one task that makes a service's spread most even; `undefined` if none makes it more even. */
function bestMove(service: SwarmService, all: readonly PlacementNode[], load: Load): Move | undefined {
  const nodes = all.filter((node) => isOpen(node) && suits(service, node));
  const own = (nodeId: NodeId): number => load.own(service.id, nodeId);
  const branchOf = ({ labels }: PlacementNode, depth = service.spreadOver.length): string =>
    JSON.stringify(service.spreadOver.slice(0, depth).map((label) => labels[label]));
  const inBranch = new Map<string, number>();
  const pathOf = (node: PlacementNode) => service.spreadOver.map((_, level) => branchOf(node, level + 1));
  for (const node of nodes) for (const key of pathOf(node)) inBranch.set(key, (inBranch.get(key) ?? 0) + own(node.id));
  /** What is counted for a node: the tasks in each branch of the preferences, its own of the service, and all its own. */
  const counts = new Map(
    nodes.map((node) => [
      node,
      [...pathOf(node).map((key) => inBranch.get(key) ?? 0), own(node.id), load.all(node.id)],
    ]),
  );
  const branches = [...Map.groupBy(nodes, (node) => branchOf(node)).values()];
  const ordered = branches.map((some) => some.toSorted((a, b) => compare(counts.get(a) ?? [], counts.get(b) ?? [])));
  const fullest = ordered.flatMap((some) => some.findLast(({ id }) => own(id) > 0) ?? []);
  const emptiest = ordered.flatMap((some) => some.find((node) => load.room(node, service) > 0) ?? []);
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
