import { type Moving, movingOf, type SwarmWork } from "./moving.ts";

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

/**
 * Which services will lack tasks when nodes are removed: their tasks fit nowhere else, or all of their running tasks are on these
 * nodes and cannot start elsewhere first. A global service has one task per node, so it lacks none.
 */
export function shortagesOf(
  work: SwarmWork,
  leaving: ReadonlySet<string>,
  how: "evacuate" | "at-once",
): readonly Shortage[] {
  return movingOf(work, leaving).flatMap((one) => {
    const found = one.service.isReplicated ? judge(one, how === "evacuate" && one.hindrance === undefined) : undefined;
    return found ? [{ service: one.service.name, nodes: one.names, ...found }] : [];
  });
}

function judge(one: Moving, startsFirst: boolean): Pick<Shortage, "kind" | "says"> | undefined {
  const { desired, constraints, maxPerNode } = one.service;
  const [moving, running, fitting] = [one.moving.length, one.running.length, one.fitting.length];
  const where = one.machines.join(" and ");
  const what = moving === 1 ? "its task" : `its ${moving} tasks`;
  if (fitting === 0) {
    const why = constraints.length > 0 ? ` satisfies ${constraints.join(", ")}` : " accepts tasks";
    return { kind: "stuck", says: `cannot move ${what} from ${where}: no remaining node${why}` };
  }
  const room = maxPerNode === 0 ? Number.POSITIVE_INFINITY : fitting * maxPerNode;
  if (room < desired)
    return {
      kind: "crowded",
      says: `keeps only ${room} of ${desired} replicas: at most ${maxPerNode} may run per node`,
    };
  if (moving < running || startsFirst) return undefined;
  const all = running === 1 ? "its only replica runs" : `all its ${running} replicas run`;
  return { kind: "away", says: `is down until it has started elsewhere: ${all} on ${where}` };
}
