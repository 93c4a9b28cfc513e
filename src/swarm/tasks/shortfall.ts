import type { SwarmNode, SwarmService, TaskRecord } from "../engine.ts";
import { fits, isOpen } from "./placement.ts";

/** A service that runs fewer tasks than it should. */
export interface Shortfall {
  readonly service: SwarmService;
  readonly running: number;
  readonly desired: number;
  /** The engine's latest error for a missing task, or else that task's state. */
  readonly reason: string;
}

/**
 * The services that are short of tasks. The engine's own counts do not tell: they include tasks on dead nodes, and leave out a global
 * service's task while it keeps failing. Jobs do not count, nor do tasks that have ended well and are not restarted. Pure.
 */
export function shortfallsOf(
  services: readonly SwarmService[],
  history: readonly TaskRecord[],
  nodes: readonly SwarmNode[],
): readonly Shortfall[] {
  const byService = Map.groupBy(history, ({ serviceId }) => serviceId);
  const byId = new Map(nodes.map((node) => [node.id, node]));
  // After a change of leader, nodes are `unknown` while their tasks run on.
  const runs = ({ state, nodeId }: TaskRecord) =>
    state === "running" && (byId.get(nodeId)?.status ?? "down") !== "down";
  return services.flatMap((service): readonly Shortfall[] => {
    const { id, isGlobal, isReplicated, constraints } = service;
    if (!isGlobal && !isReplicated) return [];
    const belongs = (node: SwarmNode | undefined) =>
      node && isOpen(node) && constraints.every((one) => fits(one, node));
    const own = (byService.get(id) ?? []).filter(({ nodeId }) => !isGlobal || belongs(byId.get(nodeId)));
    const byAge = own.toSorted((a, b) => a.atMs - b.atMs);
    const slots = [...Map.groupBy(byAge, ({ slot, nodeId }) => (isGlobal ? nodeId : slot)).values()];
    const running = slots.filter((slot) => slot.some(runs)).length;
    const done = slots.filter(isDone).length;
    const desired = (isGlobal ? slots.length : service.desired) - done;
    if (running >= desired) return [];
    return [{ service, running, desired, reason: reasonOf(slots.filter((slot) => !slot.some(runs) && !isDone(slot))) }];
  });
}

function isDone(slot: readonly TaskRecord[]): boolean {
  return slot.at(-1)?.state === "complete" && slot.every(({ state, isEnding }) => isEnding || state === "complete");
}

/** A slot keeps its old failures, so only its last two tasks are asked: the current one, and the one that it replaces. */
function reasonOf(slots: readonly (readonly TaskRecord[])[]): string {
  const recent = slots.flatMap((slot) => slot.slice(-2)).toSorted((a, b) => a.atMs - b.atMs);
  const last = recent.at(-1);
  const state = last?.state === "running" ? "its node is down" : `its task is ${last?.state ?? "not created yet"}`;
  return recent.findLast(({ error }) => error !== "")?.error ?? state;
}
