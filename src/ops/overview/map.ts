import type { EngineContext } from "../../core/context.ts";
import { judgeServices } from "../../core/observe/judge-services.ts";
import type { MachineView, Observed } from "../../core/observe/observed.ts";
import type { ManagerApi, Resources, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import type { Ending } from "../../swarm/tasks/endings.ts";
import { isShort, type Judged, whyDown } from "../../swarm/tasks/judge.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { explainerAmong } from "../tasks/explain.ts";
import { currentTasks } from "../tasks/list.ts";
import { hasEnded, type NamedTask, nameTasks } from "../tasks/select.ts";
import type { MapMachine, MapNode, MapService, MapTask, SwarmMap } from "./types.ts";

/**
 * The map of a swarm, from the manager that it was observed by.
 *
 * @param endings how tasks ended, as far as their machines were asked before; it is kept up to date.
 */
export async function swarmMap(
  context: EngineContext,
  { observed, manager, endings }: { observed: Observed; manager: ManagerApi; endings: Map<string, Ending> },
  signal: AbortSignal,
): Promise<SwarmMap> {
  const { nodes = [] } = observed;
  const [services, all] = await Promise.all([manager.services.list(signal), manager.tasks.history(signal)]);
  const ids = new Set(all.map(({ id }) => id));
  for (const id of endings.keys()) if (!ids.has(id)) endings.delete(id);
  const work = { services, tasks: all, nodes, found: endings, machines: () => observed };
  const verdicts = await judgeServices(context, work, signal);
  const down = new Map(verdicts.flatMap((verdict) => verdict.down.map((task) => [task.id, whyDown(task)] as const)));
  const named = nameTasks(all, services, observed);
  const current = new Set(currentTasks(named, context.deps.clock.now()));
  const tasks = named.filter((task) => current.has(task) || down.has(task.id));
  const machines = machinesWith(observed, tasks);
  const names = new Map(machines.map(({ node, name }) => [node?.id, name]));
  const explain = explainerAmong(nodes);
  const placed = (task: NamedTask): MapTask =>
    mapTask(task, names.get(task.nodeId), explain(task, { service: task.service }) || down.get(task.id));
  return {
    source: "swarm",
    machines,
    services: verdicts.map(mapService).sort(byName),
    tasks: tasks.map(placed).sort(byName),
  };
}

/** Sorts as people count. */
export function byName(left: { readonly name: string }, right: { readonly name: string }): number {
  return naturalCompare(left.name, right.name);
}

/** What the cluster file and the provider tell of a machine. */
export function mapMachine({ name, group, role, machine }: MachineView): MapMachine {
  const address = machine?.publicAddress ?? machine?.privateAddress;
  return {
    name,
    group,
    role,
    state: machine?.state.kind ?? "missing",
    address,
    size: machine?.size,
    zone: machine?.zone,
  };
}

function machinesWith({ machines, nodes = [] }: Observed, tasks: readonly NamedTask[]): readonly MapMachine[] {
  const byNode = Map.groupBy(
    tasks.filter((task) => !hasEnded(task)),
    ({ nodeId }) => nodeId,
  );
  const asNode = (node: SwarmNode) => ({ role: node.role, node: mapNode(node, byNode.get(node.id) ?? []) });
  const owned = new Set(machines.map(({ node }) => node?.id));
  const foreign = nodes.filter(({ id }) => !owned.has(id));
  const names = Map.groupBy([...machines.map(({ name }) => name), ...foreign.map(machineNameOf)], String);
  // The node that a replaced machine has left behind has the name of its successor.
  const nameOf = (node: SwarmNode): string => {
    const name = machineNameOf(node);
    return names.get(name)?.length === 1 ? name || node.id : `${name} (${node.id.slice(0, 12)})`;
  };
  return [
    ...machines.map((view) => ({ ...mapMachine(view), ...(view.node && asNode(view.node)) })),
    ...foreign.map((node) => ({ name: nameOf(node), state: "foreign", address: node.address, ...asNode(node) })),
  ];
}

function mapNode(node: SwarmNode, tasks: readonly NamedTask[]): MapNode {
  const { status, availability, manager, engineVersion, labels, resources } = node;
  const reserved = (key: keyof Resources): number => tasks.reduce((sum, { service }) => sum + service.reserves[key], 0);
  return {
    id: node.id,
    status,
    availability,
    isLeader: manager?.leader ?? false,
    isUnreachable: manager?.reachability === "unreachable",
    engineVersion,
    labels: Object.fromEntries(Object.entries(labels).filter(([key]) => !key.startsWith("belt."))),
    cpus: { all: (resources?.nanoCpus ?? 0) / 1e9, reserved: reserved("nanoCpus") / 1e9 },
    memoryBytes: { all: resources?.memoryBytes ?? 0, reserved: reserved("memoryBytes") },
  };
}

function mapService(judged: Judged): MapService {
  const { service, ready, desired, reason } = judged;
  const { name, isReplicated, isGlobal, update, meshPorts = [], hostPorts, mounts = [], constraints } = service;
  const isLacking = isShort(judged) || judged.state === "stuck" || judged.state === "unplaced";
  const updating = { running: "updating", paused: judged.state === "stuck" && "paused", none: false } as const;
  return {
    name,
    ready,
    desired,
    mode: isReplicated ? "replicated" : isGlobal ? "global" : "job",
    state: updating[update] || (isLacking ? "short" : "good"),
    reason: ready < desired && isLacking ? reason : undefined,
    ports: [
      ...meshPorts.map((port) => ({ port, mode: "mesh" }) as const),
      ...hostPorts.map((port) => ({ port, mode: "host" }) as const),
    ],
    mounts: mounts.map(({ type, source, target, isReadOnly }) => ({ type, source, target, isReadOnly })),
    constraints,
  };
}

function mapTask(task: NamedTask, machine: string | undefined, reason: string | undefined): MapTask {
  const { id, name, service, node, state, isEnding, image, updatedMs } = task;
  const running = node === undefined || node.status === "down" ? "lost" : isEnding ? "stopping" : "running";
  return {
    id,
    name,
    service: service.name,
    state: state === "running" ? running : state,
    reason,
    image: image.replace(/@.*/, ""),
    updatedMs,
    machine,
  };
}
