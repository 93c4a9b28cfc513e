import type { RawObject, SwarmNode } from "../../../src/swarm/engine.ts";
import { hasEnded, type Service, type Task } from "./state.ts";

/** Whether a node meets the constraints of a task template. Written apart from the product's own check, which it tests. */
export function meetsConstraints(template: RawObject, node: SwarmNode): boolean {
  const constraints: readonly string[] = Object(template["Placement"]).Constraints ?? [];
  return constraints.every((constraint) => {
    const [key = "", operator, value = ""] = constraint.split(/(==|!=)/).map((part) => part.trim());
    return (propertyOf(node, key).toLowerCase() === value.toLowerCase()) === (operator === "==");
  });
}

function propertyOf({ id, hostname, role, labels }: SwarmNode, key: string): string {
  if (key.startsWith("node.labels.")) return labels[key.slice("node.labels.".length)] ?? "";
  return { "node.id": id, "node.hostname": hostname, "node.role": role, "node.platform.os": "linux" }[key] ?? "";
}

/** A node with what its tasks take of it. */
interface Load {
  readonly node: SwarmNode;
  tasks: number;
  nanoCpus: number;
  memoryBytes: number;
  readonly ports: Set<string>;
  readonly byService: Map<string, number>;
}

/** What a task needs of its node. */
interface Needs {
  readonly task: Task;
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly ports: readonly string[];
}

/** The scheduler's filters in its order, each with its explanation for so many nodes. Source: swarmkit, manager/scheduler/filter.go. */
const filters: readonly (readonly [(load: Load, needs: Needs) => boolean, (nodes: string) => string])[] = [
  [
    ({ node }) => node.status === "ready" && node.availability === "active",
    (nodes) => `${nodes} not available for new tasks`,
  ],
  [
    ({ node: { resources }, nanoCpus, memoryBytes }, needs) =>
      !resources ||
      (nanoCpus + needs.nanoCpus <= resources.nanoCpus && memoryBytes + needs.memoryBytes <= resources.memoryBytes),
    (nodes) => `insufficient resources on ${nodes}`,
  ],
  [
    ({ node }, { task }) => meetsConstraints(task.template, node),
    (nodes) => `scheduling constraints not satisfied on ${nodes}`,
  ],
  [
    ({ ports }, needs) => !needs.ports.some((port) => ports.has(port)),
    (nodes) => `host-mode port already in use on ${nodes}`,
  ],
  [
    ({ byService }, { task }) =>
      (byService.get(task.serviceId) ?? 0) < (Object(task.template["Placement"]).MaxReplicas || Infinity),
    () => "max replicas per node limit exceed",
  ],
];

/** A node for a pending task, or the engine's reason why there is none. */
export type Decision = { readonly node: SwarmNode } | { readonly error: string };

/** Decides on all pending tasks: each goes to the node with the fewest tasks of its service, then with the fewest of all. */
export function schedule(
  nodes: readonly SwarmNode[],
  services: Readonly<Record<string, Service>>,
  tasks: readonly Task[],
): ReadonlyMap<Task, Decision> {
  const decisions = new Map<Task, Decision>();
  const pending = tasks.filter(({ state, desired }) => state === "pending" && desired !== "shutdown");
  if (pending.length === 0) return decisions;
  const needsOf = (task: Task): Needs => needsIn(task, services[task.serviceId]?.spec ?? {});
  const loads = new Map<string, Load>(
    nodes.map((node) => [
      node.id,
      { node, tasks: 0, nanoCpus: 0, memoryBytes: 0, ports: new Set(), byService: new Map() },
    ]),
  );
  for (const task of tasks) {
    const load = loads.get(task.nodeId);
    if (load && task.state !== "pending" && !hasEnded(task)) take(load, needsOf(task));
  }
  // Tasks of one kind share one search: there may be thousands of both.
  const kinds = Map.groupBy(pending, ({ serviceId, nodeId, template }) =>
    JSON.stringify([serviceId, nodeId, template]),
  );
  for (const queue of kinds.values()) {
    const needs = needsOf(queue[0]);
    const { nodeId, serviceId } = needs.task;
    const candidates = nodeId === "" ? [...loads.values()] : [loads.get(nodeId) ?? []].flat();
    const own = (load: Load): number => load.byService.get(serviceId) ?? 0;
    while (queue.length > 0) {
      const fitting = candidates.filter((load) => filters.every(([passes]) => passes(load, needs)));
      if (fitting.length === 0) break;
      fitting.sort((a, b) => own(a) - own(b) || a.tasks - b.tasks);
      const emptiest = fitting.filter((load) => own(load) === own(fitting[0]));
      for (const [index, task] of queue.splice(0, emptiest.length).entries()) {
        take(emptiest[index], needs);
        decisions.set(task, { node: emptiest[index].node });
      }
    }
    const error = queue.length > 0 ? explain(candidates, needs) : "";
    for (const task of queue) decisions.set(task, { error });
  }
  return decisions;
}

function needsIn(task: Task, spec: RawObject): Needs {
  const { NanoCPUs = 0, MemoryBytes = 0 } = Object(task.template["Resources"]).Reservations ?? {};
  const ports = (Object(spec["EndpointSpec"]).Ports ?? []).flatMap(({ PublishMode, PublishedPort, Protocol }) =>
    PublishMode === "host" && PublishedPort ? [`${PublishedPort}/${Protocol ?? "tcp"}`] : [],
  );
  return { task, nanoCpus: NanoCPUs, memoryBytes: MemoryBytes, ports };
}

/** A task that is stopping still has its resources and ports, but no longer counts for the spread. */
function take(load: Load, { task, nanoCpus, memoryBytes, ports }: Needs): void {
  load.nanoCpus += nanoCpus;
  load.memoryBytes += memoryBytes;
  for (const port of ports) load.ports.add(port);
  if (task.desired === "shutdown") return;
  load.tasks += 1;
  load.byService.set(task.serviceId, (load.byService.get(task.serviceId) ?? 0) + 1);
}

/** Each node counts for the first filter that refuses it; the filter with the most comes first. */
function explain(loads: readonly Load[], needs: Needs): string {
  const refused = Map.groupBy(loads, (load) => filters.find(([passes]) => !passes(load, needs)));
  const reasons = filters
    .map((filter) => ({ count: refused.get(filter)?.length ?? 0, text: filter[1] }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count)
    .map(({ count, text }) => text(count === 1 ? "1 node" : `${count} nodes`));
  return reasons.length === 0 ? "no suitable node" : `no suitable node (${reasons.join("; ")})`;
}
