import type { NodeId } from "../../util/names.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { Mount, SwarmService, SwarmTask } from "../engine.ts";
import { awaitedMachines, machineNameOf } from "../machine-name.ts";
import { NodeLoad } from "./node-load.ts";
import { tasksOnNode } from "./on-node.ts";
import { isOpen, type Placement, type PlacementNode, suits } from "./placement.ts";
import { hasPlatform } from "./platforms.ts";

/** The label of a service, a container or a volume whose data may be lost: `disposable`. The default is `keep`. */
export const dataLabel = "belt.data";

/** The label of a service or a container with the mounts whose data may be lost: their paths in the container, with commas between. */
export const disposableLabel = "belt.data.disposable";

/** The entries of a {@link disposableLabel}. */
export function disposableIn(value = ""): readonly string[] {
  return value
    .split(",")
    .map((entry) => entry.trim())
    .filter(Boolean);
}

/** Whether a {@link disposableLabel} names a mount, by its path in the container, its volume or its path on the machine. */
export function isDisposable({ source, target }: Pick<Mount, "source" | "target">, value: string | undefined): boolean {
  const bare = (path: string): string => path.replace(/(?<=.)\/$/, "");
  return disposableIn(value).some((entry) => [source, target].map(bare).includes(bare(entry)));
}

/** The label of a service that must never run a task twice: `stop-first`. The default is `start-first`. */
export const moveLabel = "belt.move";

/** Why the tasks of a job do not move. */
export const jobReason = "it is a job";

/** The data that services keep on nodes, as their machines tell it, by node id. */
export type TaskData = ReadonlyMap<string, readonly { readonly serviceId: string; readonly name: string }[]>;

/** Replaces what the specs of tasks suggest by what their machines have told. */
export function withData(work: SwarmWork, data: TaskData): SwarmWork {
  const tasks = work.tasks.map((task) => {
    const own = data.get(task.nodeId)?.filter(({ serviceId }) => serviceId === task.serviceId);
    return own ? { ...task, localVolumes: own.map(({ name }) => name) } : task;
  });
  return { ...work, tasks };
}

/**
 * Why a service's labels forbid an extra task for a moment. A mistyped value does so too, and says so. A mount that may be lost is still
 * one that the service keeps state in.
 */
export function whyNeverTwice({ moveLabel: value, disposableLabel: mounts }: SwarmService): string | undefined {
  if (value === undefined && mounts) return `it keeps files in ${visibleLine(mounts)}`;
  if (value === undefined || value === "start-first") return undefined;
  if (value === "stop-first") return `it has the label ${moveLabel}=stop-first`;
  return `its label ${moveLabel} is ${visibleLine(JSON.stringify(value))}, which is taken as "stop-first"`;
}

/** The state of a swarm, from a manager. */
export interface SwarmWork {
  readonly services: readonly SwarmService[];
  readonly tasks: readonly SwarmTask[];
  /** Including nodes that are added before the others are removed. */
  readonly nodes: readonly PlacementNode[];
}

/** A service with tasks on nodes that are about to lose them. */
export interface Moving {
  readonly service: SwarmService;
  /** All its tasks that are on a node and should stay. */
  readonly running: readonly SwarmTask[];
  /** Those of them on the nodes. */
  readonly moving: readonly SwarmTask[];
  /** The host names of these nodes. */
  readonly names: readonly string[];
  /** The names of their machines. */
  readonly machines: readonly string[];
  /** The remaining nodes that suit it. Resource limits of nodes are not considered. */
  readonly fitting: readonly PlacementNode[];
  /** Whether no node is left for it, and its image is not built for some. */
  readonly isForeign: boolean;
  /** Why its new tasks cannot start before the old ones stop, as the end of a sentence; `undefined` if they can. */
  readonly hindrance: string | undefined;
}

/** The services with tasks on nodes that are about to lose them. */
export function movingOf(work: SwarmWork, leaving: ReadonlySet<string>): readonly Moving[] {
  return movingIn(work)(leaving);
}

/** {@link movingOf} for one set of nodes after another, without reading all tasks for each. */
export function movingIn(work: SwarmWork): (leaving: ReadonlySet<string>) => readonly Moving[] {
  const byId = new Map(work.nodes.map((node) => [node.id, node]));
  const placed = work.tasks.filter(({ isEnding, nodeId }) => !isEnding && nodeId !== "");
  const byService = Map.groupBy(placed, ({ serviceId }) => serviceId);
  const roomFor = roomFinder(work.services, (id) => tasksOnNode(placed, id));
  const open = work.nodes.filter(isOpen);
  const placesOf = byPlacement((asked) => open.filter((node) => suits(asked, node)));
  return (leaving) => {
    const [first = ""] = leaving;
    const there = leaving.size === 1 ? tasksOnNode(placed, first) : placed.filter(({ nodeId }) => leaving.has(nodeId));
    const ofService = Map.groupBy(there, ({ serviceId }) => serviceId);
    const fittingOf = byPlacement((asked) => placesOf(asked).filter(({ id }) => !leaving.has(id)));
    return work.services.flatMap((service) => {
      const moving = ofService.get(service.id);
      if (!moving) return [];
      const running = byService.get(service.id) ?? [];
      const nodes = moving.map(({ nodeId }) => byId.get(nodeId) ?? { hostname: String(nodeId) });
      const names = [...new Set(nodes.map(({ hostname }) => hostname))];
      const machines = [...new Set(nodes.map(machineNameOf))];
      const fitting = fittingOf(service);
      const isForeign = fitting.length === 0 && open.some((node) => !hasPlatform(node, service.platforms));
      const one = { service, running, moving, names, machines, fitting, isForeign };
      return [{ ...one, hindrance: hindranceOf(one, roomFor) }];
    });
  };
}

type Places = (placement: Placement) => readonly PlacementNode[];

/** Searches the nodes once for each placement: many services have the same. */
function byPlacement(search: Places): Places {
  const known = new Map<string, readonly PlacementNode[]>();
  return (placement) => {
    const key = JSON.stringify([placement.constraints, placement.platforms]);
    return known.getOrInsertComputed(key, () => search(placement));
  };
}

/** What a service finds on no node, as the end of the sentence "no node …". */
export function demandOf({ service: { constraints }, isForeign }: Pick<Moving, "service" | "isForeign">): string {
  const wanted = constraints.length > 0 ? `satisfies ${constraints.join(", ")}` : "accepts tasks";
  return isForeign ? `${wanted} and has a platform of its image` : wanted;
}

function hindranceOf(
  { service, moving, fitting, isForeign }: Omit<Moving, "hindrance">,
  roomFor: (node: PlacementNode, service: SwarmService) => number,
): string | undefined {
  const { hostPorts, maxPerNode } = service;
  const volumes = [...new Set(moving.flatMap(({ localVolumes }) => localVolumes))];
  if (!service.isReplicated) return service.isGlobal ? "it is a global service" : jobReason;
  if (fitting.length === 0) return `no other node ${demandOf({ service, isForeign })}`;
  if (volumes.length > 0 && service.dataLabel !== "disposable") return `it keeps data there: ${volumes.join(", ")}`;
  if (service.waitsFor) return `it keeps data on ${awaitedMachines(service).join(", ")}`;
  if (whyNeverTwice(service)) return whyNeverTwice(service);
  if (service.update === "paused") return "its last update failed and is paused";
  const { nanoCpus, memoryBytes } = service.reserves;
  if (maxPerNode === 0 && hostPorts.length === 0 && nanoCpus === 0 && memoryBytes === 0) return undefined;
  let room = 0;
  for (const node of fitting) {
    room += roomFor(node, service);
    if (room >= moving.length) return undefined;
  }
  if (hostPorts.length > 0) return `port ${hostPorts.join(", ")} is taken on the other nodes`;
  return maxPerNode > 0 ? `at most ${maxPerNode} may run per node` : "the other nodes lack free CPU or memory";
}

/** {@link roomOn} for many questions, each of which reads only its own node's tasks and their services. */
export function roomFinder(
  all: readonly SwarmService[],
  tasksOn: (nodeId: NodeId) => readonly Pick<SwarmTask, "nodeId" | "serviceId">[],
): (node: PlacementNode, service: SwarmService) => number {
  const byId = new Map(all.map((service) => [service.id, service]));
  return (node, service) => {
    const tasks = tasksOn(node.id);
    const services = [...new Set(tasks.flatMap(({ serviceId }) => byId.get(serviceId) ?? []))];
    return roomOn(node, service, { services, tasks });
  };
}

/** {@link NodeLoad.roomFor} for a single question. */
export function roomOn(
  node: PlacementNode,
  service: SwarmService,
  {
    services,
    tasks,
  }: Pick<SwarmWork, "services"> & { readonly tasks: readonly Pick<SwarmTask, "nodeId" | "serviceId">[] },
): number {
  const there = Map.groupBy(
    tasks.filter((task) => task.nodeId === node.id),
    ({ serviceId }) => serviceId,
  );
  const load = new NodeLoad(node);
  for (const one of services) if (there.has(one.id)) load.add(one, there.get(one.id)?.length);
  return load.roomFor(service);
}

/** Whether an update that is not beltkit's runs, or has failed and waits for its owner. Any write would restart that update. */
export function isOwnerUpdating({ update, isOwnersUpdate = false, isRollback = false }: SwarmService): boolean {
  return update === "running" ? isOwnersUpdate || isRollback : update === "paused" && isOwnersUpdate;
}

/**
 * Whether an update of these tasks' service would stop a task before its replacement runs: the engine keeps one task of each
 * slot, and it may be the one that is still starting, or is about to get a node.
 */
export function isHalfway(tasks: readonly SwarmTask[]): boolean {
  const live = tasks.filter(({ isEnding, isHeld, nodeId, error }) => !isEnding && !isHeld && (nodeId || !error));
  const slots = Map.groupBy(live, ({ slot }) => slot).values();
  return slots.some((slot) => slot.length > 1 && slot.some(({ state }) => state !== "running"));
}
