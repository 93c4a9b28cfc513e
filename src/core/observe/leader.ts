import type { Machine } from "../../providers/provider.ts";
import type { Engine, LocalSwarm } from "../../swarm/engine.ts";
import { foreign } from "../../swarm/join/trouble.ts";
import { noManager } from "../../swarm/managers.ts";
import { BeltError } from "../../util/errors.ts";
import { type ClusterContext, type LiveCluster, machinesByName, type SwarmContext } from "../context.ts";
import { type Managers, managersVia } from "./managers.ts";
import { querySwarm, type SwarmAnswer } from "./query-swarm.ts";

/**
 * {@link leaderAmong}, for machines that are to join its swarm: a manager may have been taken into another one.
 *
 * @throws BeltError `swarm.no-leader`, `swarm.foreign`
 */
export async function leaderToJoin(
  context: SwarmContext & Pick<ClusterContext, "journal">,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<Leader> {
  const { swarmId, ...leader } = await leaderAmong(context, machines, signal);
  const known = context.journal.state.swarmId;
  if (known === undefined || swarmId === known) return leader;
  throw foreign(leader.name, `it manages the swarm ${swarmId}, but this cluster's swarm is ${known}`);
}

/** A manager that answers, and the id of its swarm. @throws BeltError `swarm.no-leader` */
export async function leaderAmong(
  context: SwarmContext,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<Leader & Pick<LocalSwarm, "swarmId">> {
  return leaderIn(context, await querySwarm(context, machines, signal));
}

/** The manager that gave an answer. @throws BeltError `swarm.no-leader` */
export function leaderIn(context: SwarmContext, answer: SwarmAnswer): Leader & Pick<LocalSwarm, "swarmId"> {
  if (answer.kind === "none") throw noManager(answer.why);
  const { machine, engine } = answer.by;
  const { nodeId, swarmId } = answer.local;
  const address = answer.nodes.find(({ id }) => id === nodeId)?.manager?.address;
  if (address !== undefined)
    return { name: machine.name, engine, managers: managersVia(context, answer), address, swarmId };
  throw new BeltError("swarm.no-leader", `${machine.name} is no longer a manager`, { retryable: true });
}

/** A manager that can act for the swarm. */
export interface Leader {
  readonly name: string;
  /** Its own engine, for calls that must not be repeated. */
  readonly engine: Engine;
  readonly managers: Managers;
  /** The address to join: `host:port`. */
  readonly address: string;
}

/** The managers; `undefined` if none answers now, or the cluster has no swarm. */
export async function managerOrNone(context: LiveCluster, signal: AbortSignal): Promise<Managers | undefined> {
  if (context.journal.state.swarmId === undefined) return undefined;
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  return answer.kind === "answered" ? managersVia(context, answer) : undefined;
}
