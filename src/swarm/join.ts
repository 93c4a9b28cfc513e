import type { Clock } from "../util/clock.ts";
import { BeltError, isBeltError } from "../util/errors.ts";
import type { Engine, JoinRequest, LocalSwarm } from "./engine.ts";
import { askManagers, throughElection } from "./managers.ts";
import { type Membership, membershipOf } from "./membership.ts";
import { readJoinToken } from "./tokens.ts";
import { foreign, halfJoined } from "./trouble.ts";
import { watchJoin } from "./watch-join.ts";

export interface SwarmJoin {
  /** The machine that joins. */
  readonly engine: Engine;
  /** Managers of the swarm to ask for the token and the list of nodes, the most promising first. */
  readonly managers: readonly Engine[];
  readonly role: "manager" | "worker";
  /** `managers` contains the addresses to join at; an engine tries only the first, so each of them is put first in turn. */
  readonly request: Omit<JoinRequest, "token">;
  /** The swarm's id, if known. */
  readonly swarmId?: string | undefined;
  /**
   * Whether a membership that failed halfway may be discarded (`leave --force`) and recreated: only for a machine that was
   * certainly in no other swarm.
   */
  readonly repair: boolean;
  /** Whether it is a worker of this swarm whose certificate has expired; asked of one that the managers do not hear from. */
  readonly isExpiredWorker?: () => Promise<boolean>;
  /** Whether `belt recover` brings the machine back if its swarm state is damaged. */
  readonly canRecover?: boolean;
  /** What the engine has just reported about itself; it is asked unless given. */
  readonly local?: LocalSwarm | undefined;
  readonly clock: Clock;
  /** How long to watch a join that the engine continues in the background, in milliseconds; 120,000 by default. */
  readonly deadlineMs?: number;
}

export interface JoinResult {
  readonly nodeId: string;
  readonly effect: "changed" | "unchanged";
}

/**
 * Joins a machine to the swarm, unless it is already in it. Callers must add managers one at a time; workers may join in
 * parallel.
 *
 * If the engine stops waiting for its join (after 20 s), the join is watched until the node appears or the deadline passes. An
 * existing member is not changed, even if it has another role.
 *
 * @throws BeltError `swarm.foreign`, `swarm.half-joined`, `swarm.locked` (its current state prevents the join); `swarm.token`,
 * `swarm.unreachable`, `swarm.join` (the attempt failed); `swarm.no-leader` (no manager answers).
 */
export async function joinSwarm(join: SwarmJoin, signal: AbortSignal): Promise<JoinResult> {
  const { found, isHeard } = await currentMembership(join, signal);
  if (found.kind !== "none" && !isHeard && (await join.isExpiredWorker?.())) {
    await join.engine.swarm.leave(true, signal);
    return { nodeId: await enter(join, signal), effect: "changed" };
  }
  switch (found.kind) {
    case "member":
      return { nodeId: found.nodeId, effect: "unchanged" };
    case "foreign":
      throw foreign(join.engine.name, found.reason);
    case "half-joined":
      return { nodeId: await finish(join, found, signal), effect: "changed" };
    case "none":
      return { nodeId: await enter(join, signal), effect: "changed" };
  }
}

async function currentMembership(
  join: SwarmJoin,
  signal: AbortSignal,
): Promise<{ readonly found: Membership; readonly isHeard: boolean }> {
  const swarm = join.local ?? (await join.engine.info(signal)).swarm;
  if (swarm.state === "inactive") return { found: { kind: "none" }, isHeard: false }; // the usual case; no need to ask the managers
  const ask = () => askManagers(join.managers, signal, (manager) => manager.nodes.list(signal));
  const nodes = await throughElection(join.clock, signal, ask);
  const found = membershipOf(swarm, { swarmId: join.swarmId, nodes, managers: join.request.managers });
  return { found, isHeard: nodes.some(({ id, status }) => id === swarm.nodeId && status === "ready") };
}

/** Completes the join of a machine that is half in the swarm. */
async function finish(
  join: SwarmJoin,
  found: Extract<Membership, { kind: "half-joined" }>,
  signal: AbortSignal,
): Promise<string> {
  if (found.cause === "joining") return await watchJoin(join, signal);
  if (found.cause === "locked" || !join.repair) throw halfJoined(join.engine.name, found, join.canRecover);
  await join.engine.swarm.leave(true, signal);
  return await enter(join, signal);
}

async function enter(join: SwarmJoin, signal: AbortSignal): Promise<string> {
  const token = await throughElection(join.clock, signal, () => readJoinToken(join.managers, join.role, signal));
  const addresses = join.request.managers;
  for (const [index, address] of addresses.entries()) {
    const managers = [address, ...addresses.filter((other) => other !== address)];
    try {
      await join.engine.swarm.join({ ...join.request, managers, token }, signal);
      const { swarm } = await join.engine.info(signal);
      return swarm.state === "active" && swarm.nodeId !== "" ? swarm.nodeId : await watchJoin(join, signal);
    } catch (error) {
      if (isBeltError(error, "swarm.join") && error.retryable) return await watchJoin(join, signal);
      if (!isBeltError(error, "swarm.unreachable") || index === addresses.length - 1) throw error;
    }
  }
  throw new BeltError("swarm.join", `${join.engine.name} has no manager address to join`);
}
