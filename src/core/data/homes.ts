import { posix } from "node:path";
import type { NodeSpec } from "../../config/types.ts";
import type { SwarmNode, SwarmService, TaskRecord } from "../../swarm/engine.ts";
import { hostNameOf, machineNameOf } from "../../swarm/machine-name.ts";
import { tasksOnNode } from "../../swarm/tasks/on-node.ts";
import { fits, type PlacementNode } from "../../swarm/tasks/placement.ts";
import { digest } from "../../util/digest.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { lostDataLabel } from "../plan/owned-labels.ts";
import { type Holding, keepsData, keptMounts } from "./holdings.ts";

/*
 * Where data is, also on nodes that cannot be asked now. A watcher notes on each node what the data guard finds there, as one short
 * mark for each volume, path and service. Where nothing is noted, the tasks that last ran on the node tell.
 */

/** The label with a node's marks. One after `!` is of a service that runs there without data; `*` stands for too many. */
export const dataOfLabel = "belt.data-of";

const mostMarks = 400;

/** The services, their tasks in any state, and the nodes. */
export interface Placements {
  readonly services: readonly SwarmService[];
  readonly history: readonly TaskRecord[];
  readonly nodes: readonly SwarmNode[];
}

type Labelled = Pick<SwarmNode, "availability" | "labels">;

const markOf = (kind: "place" | "service", name: string): string =>
  digest([kind, name.startsWith("/") ? posix.resolve(name) : name]).slice(0, 8);

/** The value of {@link dataOfLabel} for a node on which this data was found. Pure. */
export function dataNote(
  data: readonly Holding[],
  node: SwarmNode,
  { services, history }: Omit<Placements, "nodes">,
): string {
  // A task that is still starting may not have mounted its volume yet, so finding no data says nothing about it.
  const running = keepersOn(node, {
    services,
    history: tasksOnNode(history, node.id).filter(({ state }) => state === "running"),
  });
  // An anonymous volume ends with its task, wherever the next one starts.
  const lasting = data.filter(({ kind }) => kind !== "anonymous");
  const writers = new Set(lasting.flatMap(({ users }) => users.filter(keepsData).map(({ name }) => name)));
  const marks = [
    ...lasting.map(({ name }) => markOf("place", name)),
    ...[...writers].map((name) => markOf("service", name)),
    ...running.filter(({ name }) => !writers.has(name)).map(({ name }) => `!${markOf("service", name)}`),
  ];
  return marks.length > mostMarks ? "*" : [...new Set(marks)].sort().join(" ");
}

/** The successor of a lost machine stands in for it until somebody activates it. */
function marksOn({ availability, labels }: Labelled): readonly string[] {
  const lost = availability === "active" ? undefined : labels[lostDataLabel];
  return [labels[dataOfLabel], lost].flatMap((marks) => marks?.split(" ") ?? []);
}

/** Whether a node was seen with data in one of these volumes or paths. Pure. */
export function isNotedOn(node: Labelled, sources: readonly string[]): boolean {
  const marks = marksOn(node);
  return sources.some((source) => marks.includes("*") || marks.includes(markOf("place", source)));
}

/** The services that may keep data, and whose tasks ran on a node when it last reported. Pure. */
export function keepersOn(
  { id }: SwarmNode,
  { services, history }: Omit<Placements, "nodes">,
): readonly SwarmService[] {
  const ids = new Set(
    tasksOnNode(history, id).flatMap(({ state, serviceId }) =>
      ["starting", "running"].includes(state) ? serviceId : [],
    ),
  );
  return services.filter((service) => ids.has(service.id) && keptMounts(service).some(({ source }) => source !== ""));
}

/** Whether a node's note tells of a service, one way or the other. Pure. */
export function tellsOf(node: Labelled, { name }: SwarmService): boolean {
  return marksOn(node).some((mark) => mark === "*" || mark.endsWith(markOf("service", name)));
}

/** The services that have data on a node. What is unknown counts as data. Pure. */
export function servicesAtHome(node: SwarmNode, work: Omit<Placements, "nodes">): readonly SwarmService[] {
  const marks = marksOn(node);
  const unknown = keepersOn(node, work).filter((service) => !tellsOf(node, service));
  return work.services.filter((service) => {
    const sources = keptMounts(service).flatMap(({ source }) => source || []);
    if (sources.length === 0) return false;
    return unknown.includes(service) || marks.includes(markOf("service", service.name)) || isNotedOn(node, sources);
  });
}

/** The value of {@link lostDataLabel} for a node whose machine is gone. Pure. */
export function lostDataNote(node: SwarmNode, work: Omit<Placements, "nodes">): string {
  const ofServices = servicesAtHome(node, work).map(({ name }) => markOf("service", name));
  return [...new Set([...marksOn(node).filter((mark) => !mark.startsWith("!")), ...ofServices])].join(" ");
}

/** A service that lacks tasks, and has data on nodes where none runs: on any other node, they would start without it. */
export interface Stranded {
  readonly service: SwarmService;
  /** The nodes with data and no task. */
  readonly vacant: readonly SwarmNode[];
  readonly placed: readonly TaskRecord[];
}

/** The services that wait for their data. Pure. */
export function strandedIn({ nodes, ...work }: Placements): readonly Stranded[] {
  const ready = new Set(nodes.flatMap(({ id, status }) => (status === "ready" ? id : [])));
  const live = Map.groupBy(
    work.history.filter(({ nodeId, isEnding }) => !isEnding && ready.has(nodeId)),
    ({ serviceId }) => serviceId,
  );
  const services = work.services.filter(
    (one) => one.isReplicated && (live.get(one.id)?.length ?? 0) < one.goal.replicas && keptMounts(one).length > 0,
  );
  if (services.length === 0) return [];
  const atHome = new Map(nodes.map((node) => [node, new Set(servicesAtHome(node, { ...work, services }))]));
  return services.flatMap((service) => {
    const placed = live.get(service.id) ?? [];
    const vacant = nodes.filter((node) => atHome.get(node)?.has(service) && tasksOnNode(placed, node.id).length === 0);
    return vacant.length > 0 ? [{ service, vacant, placed }] : [];
  });
}

/** A service whose task has moved away from its data, to which it may return. */
export interface Moved {
  readonly service: SwarmService;
  readonly from: SwarmNode;
  readonly to: SwarmNode;
}

/** The first such task of each service, as far back as the swarm remembers tasks. Pure. */
export function movedIn({ nodes, ...work }: Placements): readonly Moved[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const services = work.services.filter((one) => one.isReplicated && keptMounts(one).length > 0);
  if (services.length === 0) return [];
  const tasksOf = Map.groupBy(work.history, ({ serviceId }) => serviceId);
  return services.flatMap((service) => {
    const history = tasksOf.get(service.id) ?? [];
    const live = history.filter(({ isEnding }) => !isEnding);
    const slots = Map.groupBy(history, ({ slot }) => slot);
    const isLeftHome = (node: SwarmNode): boolean =>
      tasksOnNode(live, node.id).length === 0 &&
      service.constraints.every((one) => fits(one, node)) &&
      servicesAtHome(node, { services: [service], history }).length > 0;
    const moves = live.flatMap((task) => {
      const to = task.state === "running" && byId.get(task.nodeId);
      const from = (slots.get(task.slot) ?? []).flatMap(({ nodeId }) => byId.get(nodeId) ?? []).find(isLeftHome);
      return to && from ? [{ service, from, to }] : [];
    });
    return moves.slice(0, 1);
  });
}

/** Such as `its data is on node1, which is down`. */
export function strandedText({ vacant }: Stranded): string {
  const stateOf = ({ status, availability }: SwarmNode): string => {
    if (status !== "ready") return "down";
    return { active: "active, but not running the service", pause: "paused", drain: "drained" }[availability];
  };
  const places = [...Map.groupBy(vacant, stateOf)].map(
    ([state, some]) => `${compressNames(some.map(machineNameOf))}, which ${some.length === 1 ? "is" : "are"} ${state}`,
  );
  return `its data is on ${places.join(", and ")}`;
}

/** The node that a machine of the file will be. Its host name is a guess: its predecessor's, or else the machine's name. Pure. */
export function nodeToBe(
  { name, role, labels, availability }: NodeSpec,
  nodes: readonly SwarmNode[] = [],
): PlacementNode {
  const hostname = hostNameOf(name, nodes);
  return { id: String(name), hostname, machineName: name, role, labels, availability, status: "ready" };
}
