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
