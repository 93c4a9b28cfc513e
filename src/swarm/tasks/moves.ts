import type { SwarmService, SwarmTask } from "../engine.ts";
import { demandOf, type Moving, movingIn, movingOf, roomFinder, type SwarmWork } from "./moving.ts";
import { fits } from "./placement.ts";

/** What happens to the tasks of one service on nodes that are evacuated. */
export interface Move {
  readonly id: string;
  readonly service: string;
  /** The host names of the nodes that run them. */
  readonly nodes: readonly string[];
  /** How many they are, and how many the service has in all. */
  readonly tasks: number;
  readonly of: number;
  /** `starts-first`: new tasks run elsewhere before these stop; `stops-first`: the other way round; `ends`: nothing replaces them. */
  readonly how: "starts-first" | "stops-first" | "ends";
  /** Why they cannot start elsewhere first; empty if they can. */
  readonly why: string;
  /** Set if the move ends `docker service rollback` for the service; `belt rollback` then does that. */
  readonly endsRollback?: boolean;
}

/** What happens to each service with tasks on these nodes, in the order of its name. */
export function movesOf(work: SwarmWork, leaving: ReadonlySet<string>): readonly Move[] {
  return movingOf(work, leaving)
    .map(moveOf)
    .toSorted((a, b) => a.service.localeCompare(b.service));
}

function moveOf({ service, running, moving, names, fitting, hindrance }: Moving): Move {
  const ends = !service.isReplicated || fitting.length === 0;
  return {
    id: service.id,
    service: service.name,
    nodes: names,
    tasks: moving.length,
    of: running.length,
    how: hindrance === undefined ? "starts-first" : ends ? "ends" : "stops-first",
    why: hindrance ?? "",
    ...(hindrance === undefined && service.isOwnersUpdate && { endsRollback: true }),
  };
}

/** A service that will lack tasks once nodes are removed. */
export interface Shortage {
  readonly service: string;
  /** The host names of the removed nodes that run its tasks. */
  readonly nodes: readonly string[];
  /**
   * `stuck`: no remaining node accepts its tasks; `crowded`: the remaining nodes accept only some; `away`: none of it runs until
   * it has started elsewhere.
   */
  readonly kind: "stuck" | "crowded" | "away";
  /** The end of a sentence that begins with the service's name. */
  readonly says: string;
}

/** How tasks leave their nodes. `stop` is like `at-once`, but tasks with data wait for their machines. */
export type Departure = "evacuate" | "at-once" | "stop";

/**
 * Which services will lack tasks when nodes are removed: their tasks fit nowhere else, or all of their running tasks are on these
 * nodes and cannot start elsewhere first. A global service has one task per node, so it only lacks its last.
 *
 * @param relabelled the ids of nodes that `work` has with new labels or roles. The swarm evicts the tasks that no longer fit there.
 */
export function shortagesOf(
  work: SwarmWork,
  leaving: ReadonlySet<string>,
  how: Departure,
  relabelled: ReadonlySet<string> = new Set(),
): readonly Shortage[] {
  const movingFrom = movingIn(work);
  const changed = work.nodes.filter(({ id }) => relabelled.has(id));
  const byUnfit = Map.groupBy(work.services, ({ constraints }) =>
    changed.flatMap((node) => (constraints.every((one) => fits(one, node)) ? [] : node.id)).join(" "),
  );
  const all = [...byUnfit].flatMap(([unfit, services]) =>
    movingFrom(unfit ? leaving.union(new Set(unfit.split(" "))) : leaving).filter(({ service }) =>
      services.includes(service),
    ),
  );
  const crowding = crowdingIn(work, all);
  return all.flatMap((one) => {
    const isEvicted = one.moving.some(({ nodeId }) => !leaving.has(nodeId));
    const found = judge(one, isEvicted ? "evict" : how, crowding);
    return found ? [{ service: one.service.name, nodes: one.names, ...found }] : [];
  });
}

/** Whether it depends on the tasks of other services where those of this one can move. */
export function competesForRoom({ isReplicated, reserves, hostPorts }: SwarmService): boolean {
  return isReplicated && reserves.nanoCpus + reserves.memoryBytes + hostPorts.length > 0;
}

/** Says of a service how many replicas it keeps, if the remaining nodes lack room for some. */
type Crowding = (one: Moving) => string | undefined;

function crowdingIn({ services, tasks }: SwarmWork, all: readonly Moving[]): Crowding {
  const going = new Set(all.flatMap(({ moving }) => moving));
  const staying: readonly Pick<SwarmTask, "nodeId" | "serviceId">[] = tasks.filter(
    (task) => !task.isEnding && !going.has(task),
  );
  const rivals = all.filter(({ service }) => competesForRoom(service));
  /** Spreads the tasks of one service after another, and counts for each those that find no node. */
  const unplaced = (order: readonly Moving[]): readonly number[] => {
    const placed = Map.groupBy(staying, ({ nodeId }) => nodeId);
    const roomFor = roomFinder(services, (id) => placed.get(id) ?? []);
    return order.map(({ service, moving, fitting }) => {
      const places = fitting.map((node) => ({ nodeId: node.id, room: roomFor(node, service) }));
      for (let left = moving.length; left > 0; left--) {
        const [best] = places.sort((a, b) => b.room - a.room);
        if (!best?.room) return left;
        best.room -= 1;
        placed.set(best.nodeId, [...(placed.get(best.nodeId) ?? []), { nodeId: best.nodeId, serviceId: service.id }]);
      }
      return 0;
    });
  };
  const isTight = unplaced(rivals).some((left) => left > 0);
  return (one) => {
    if (!isTight || !rivals.includes(one)) return undefined;
    // The scheduler decides which service comes last, so each is warned as if it did.
    const lost = unplaced([...rivals.filter((other) => other !== one), one]).at(-1);
    if (!lost) return undefined;
    const { desired, hostPorts, reserves } = one.service;
    const needs = [
      ...(reserves.nanoCpus > 0 ? ["free CPU"] : []),
      ...(reserves.memoryBytes > 0 ? ["free memory"] : []),
      ...hostPorts.map((port) => `a free port ${port}`),
    ];
    const keeps = unplaced([one])[0] === lost ? "keeps" : "may keep";
    return `${keeps} only ${one.running.length - lost} of ${desired} replicas: the remaining nodes lack ${needs.join(" or ")}`;
  };
}

function judge(one: Moving, how: Departure | "evict", crowding: Crowding): Pick<Shortage, "kind" | "says"> | undefined {
  const { desired, maxPerNode } = one.service;
  const [moving, running, fitting] = [one.moving.length, one.running.length, one.fitting.length];
  const where = one.machines.join(" and ");
  const what = moving === 1 ? "its task" : `its ${moving} tasks`;
  if (one.service.isGlobal && fitting === 0 && moving === running)
    return { kind: "stuck", says: `is global, and has no node left without ${where}` };
  if (!one.service.isReplicated) return undefined;
  if (fitting === 0)
    return { kind: "stuck", says: `cannot move ${what} from ${where}: no remaining node ${demandOf(one)}` };
  const room = maxPerNode === 0 ? Number.POSITIVE_INFINITY : fitting * maxPerNode;
  if (room < desired)
    return {
      kind: "crowded",
      says: `keeps only ${room} of ${desired} replicas: at most ${maxPerNode} may run per node`,
    };
  const crowded = crowding(one);
  if (crowded) return { kind: "crowded", says: crowded };
  if (one.service.dataLabel !== "disposable" && one.moving.some(({ localVolumes }) => localVolumes.length > 0)) {
    if (how === "stop") return { kind: "stuck", says: `cannot move ${what} from ${where}: it keeps data there` };
    if (how === "evict")
      return { kind: "away", says: `no longer fits on ${where}, and starts elsewhere without its data` };
  }
  if (moving < running || (how === "evacuate" && one.hindrance === undefined)) return undefined;
  const all = running === 1 ? "its only replica runs" : `all its ${running} replicas run`;
  return { kind: "away", says: `is down until it has started elsewhere: ${all} on ${where}` };
}
