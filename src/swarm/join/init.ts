import { poll, type Waiter } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import type { NodeId } from "../../util/names.ts";
import type { Engine, InitRequest, LocalSwarm, SwarmObject } from "../engine.ts";
import { clusterLabel } from "../identity.ts";
import { membershipOf } from "./membership.ts";
import { foreign, halfJoined } from "./trouble.ts";

export interface SwarmInit extends Waiter {
  /** Its labels should contain the cluster's id under {@link clusterLabel}, to recognize the swarm after an interrupted run. */
  readonly request: InitRequest;
  /** The id of the cluster's existing swarm, if known. */
  readonly swarmId: string | undefined;
  /** Whether `belt recover` brings the machine back if its swarm state is damaged. */
  readonly canRecover?: boolean;
  /** What the engine has just reported about itself; it is asked unless given. */
  readonly local?: LocalSwarm | undefined;
  /** How long an engine may take to start its swarm component, in milliseconds; 30,000 by default. */
  readonly deadlineMs?: number;
}

export interface InitResult {
  readonly nodeId: NodeId;
  readonly swarmId: string;
  readonly effect: "changed" | "unchanged";
  /** The swarm, if it was just started. */
  readonly swarm?: SwarmObject;
}

/**
 * Creates a swarm with this engine as its first manager. Changes nothing if the engine is already one of our managers (the swarm
 * has the expected id, or the request's cluster id).
 *
 * @throws BeltError `swarm.foreign` if it is in another swarm, `swarm.half-joined` or `swarm.locked` if it is in between.
 */
export async function initSwarm(engine: Engine, init: SwarmInit, signal: AbortSignal): Promise<InitResult> {
  const local = await settled(engine, init, signal);
  if (local.state === "inactive") {
    const nodeId = await engine.swarm.init(init.request, signal);
    const swarm = await engine.swarm.inspect(signal);
    return { nodeId, swarmId: swarm.id, effect: "changed", swarm };
  }
  if (!local.isManager) throw foreign(engine.name, "it is a worker in a swarm that it did not create");
  const swarm = await engine.swarm.inspect(signal);
  const clusterId = init.request.labels[clusterLabel];
  const ours = swarm.id === init.swarmId || (clusterId !== undefined && swarm.labels[clusterLabel] === clusterId);
  if (!ours) throw foreign(engine.name, `it is a manager of the swarm ${swarm.id}`);
  return { nodeId: local.nodeId, swarmId: swarm.id, effect: "unchanged" };
}

/** The engine's swarm state, once it is settled: after a restart, the engine needs a moment to find its swarm again. */
async function settled(engine: Engine, init: SwarmInit, signal: AbortSignal): Promise<LocalSwarm> {
  let last: LocalSwarm | undefined;
  const wait = { ms: init.deadlineMs ?? 30_000, what: `${engine.name} did not reconnect to its swarm` };
  const found = await poll(init, wait, signal, async () => {
    last = (last ? undefined : init.local) ?? (await engine.info(signal)).swarm;
    return last.state === "pending" || last.state === "error" ? undefined : last;
  });
  if (found !== undefined && found.state !== "locked") return found;
  throw inBetween(engine.name, found ?? last, init.canRecover);
}

function inBetween(machine: string, local: LocalSwarm | undefined, canRecover?: boolean): BeltError {
  const nothingKnown = { swarmId: undefined, nodes: undefined, managers: [] };
  const membership = local === undefined ? undefined : membershipOf(local, nothingKnown);
  if (membership?.kind === "half-joined") return halfJoined(machine, membership, canRecover);
  return new BeltError("swarm.half-joined", `${machine} does not report its swarm state`);
}
