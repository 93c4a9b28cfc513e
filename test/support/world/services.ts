import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { fits, isOpen } from "../../../src/swarm/tasks/placement.ts";
import type { DaemonRequest } from "../fake-daemon.ts";
import { changeWorld, readWorld, type World, type WorldService, type WorldTask } from "./state.ts";

/** A service as the engine tells it. */
interface Told {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: WorldService["spec"];
  readonly PreviousSpec?: WorldService["spec"] | undefined;
  readonly ServiceStatus: { readonly RunningTasks: number; readonly DesiredTasks: number };
}

/** One service for each that has tasks, with as many replicas, and those whose spec says that they have none. */
export function servicesIn({ tasks, services }: Pick<World, "tasks" | "services">): readonly Told[] {
  const idle = Object.values(services).filter(({ spec }) => Object(spec["Mode"]).Replicated?.Replicas === 0);
  const none = idle.map(({ spec }): [string, WorldTask[]] => [String(spec["Name"]), []]);
  return [...Map.groupBy(tasks, ({ service }) => service), ...none].map(([name, some]) => {
    const ID = `id-${name}`;
    const { version, spec, previous } = services[ID] ?? { version: 1, spec: specOf(name, some) };
    const ServiceStatus = { RunningTasks: some.filter((task) => !task.isBroken).length, DesiredTasks: some.length };
    return { ID, Version: { Index: version }, Spec: spec, PreviousSpec: previous, ServiceStatus };
  });
}

function specOf(name: string, tasks: readonly WorldTask[]): WorldService["spec"] {
  const Constraints = tasks.flatMap(({ constraints = [] }) => constraints);
  const Placement = { Constraints, MaxReplicas: tasks[0]?.maxPerNode ?? 0 };
  return {
    Name: name,
    Labels: tasks[0]?.labels ?? {},
    Mode: { Replicated: { Replicas: tasks.length } },
    TaskTemplate: { Placement },
  };
}

/** Replaces a service's spec; its tasks leave nodes that no longer fit at once. `false` if it has another version by now. */
export function updateService(
  folder: string,
  { path, query, body }: DaemonRequest,
  nodes: readonly SwarmNode[],
): boolean {
  const id = path.split("/")[2];
  const now = servicesIn(readWorld(folder)).find(({ ID }) => ID === id);
  if (!now || String(now.Version.Index) !== query.get("version")) return false;
  const spec: WorldService["spec"] = query.get("rollback") === "previous" ? now.PreviousSpec : Object(body);
  const constraints: readonly string[] = Object(spec["TaskTemplate"]).Placement?.Constraints ?? [];
  const isFit = (node: SwarmNode): boolean => constraints.every((constraint) => fits(constraint, node));
  const { Delay, Parallelism } = Object(spec["UpdateConfig"]);
  let most: number = (Delay && Parallelism) || Number.POSITIVE_INFINITY; // without a delay, the next batches follow at once
  changeWorld(folder, ({ nowMs, tasks, stopping: before = [], services, ledger }) => {
    const moved = [...tasks];
    const stopping = [...before];
    for (const [index, task] of tasks.entries()) {
      const load = ({ hostname }: SwarmNode): number => moved.filter(({ on }) => on === hostname).length;
      const [free] = nodes.filter((node) => isOpen(node) && isFit(node)).toSorted((a, b) => load(a) - load(b));
      const node = nodes.find(({ hostname }) => hostname === task.on);
      if (`id-${task.service}` !== id || !node || isFit(node) || !free || most === 0) continue;
      moved[index] = { ...task, on: free.hostname };
      if (task.stopMs !== undefined) stopping.push({ ...task, untilMs: nowMs + task.stopMs });
      most -= 1;
    }
    return {
      services: { ...services, [now.ID]: { version: now.Version.Index + 1, spec, previous: now.Spec } },
      tasks: moved,
      stopping,
      ledger: [...ledger, `update service ${now.Spec["Name"]}`],
    };
  });
  return true;
}
