import { poll, type Wait, type Waiter, withProgress } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { NodeId } from "../../util/names.ts";
import type { Engine, JoinRequest, LocalSwarm, ManagerApi, SwarmNode, SwarmObject } from "../engine.ts";
import { machineOf } from "../identity.ts";
import { isTransient } from "../managers.ts";
import { isMember } from "../members.ts";
import { type Membership, membershipOf } from "./membership.ts";
import { foreign, halfJoined } from "./trouble.ts";

export interface SwarmJoin extends Waiter, Pick<Wait, "why"> {
  /** The machine that joins. */
  readonly engine: Engine;
  readonly managers: ManagerApi;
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
  /** Discards such a membership or an expired one, if that takes more than a call to the engine. */
  readonly leave?: () => Promise<void>;
  /** Whether it is a worker of this swarm whose certificate has expired; asked of one that the managers do not hear from. */
  readonly isExpiredWorker?: () => Promise<boolean>;
  /** Whether `belt recover` brings the machine back if its swarm state is damaged. */
  readonly canRecover?: boolean;
  /** What the engine has just reported about itself; it is asked unless given. */
  readonly local?: LocalSwarm | undefined;
  /** A read of the swarm that is under way, for its token. */
  readonly swarm?: Promise<SwarmObject> | undefined;
  /** How long to watch a join that the engine continues in the background, in milliseconds; 120,000 by default. */
  readonly deadlineMs?: number;
}

export interface JoinResult {
  readonly nodeId: NodeId;
  readonly effect: "changed" | "unchanged";
  /** The node of an existing member, as a manager has just listed it. */
  readonly node?: SwarmNode | undefined;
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
  const { found, node } = await currentMembership(join, signal);
  if (found.kind !== "none" && node?.status !== "ready" && (await join.isExpiredWorker?.()))
    return { nodeId: await enterAnew(join, signal), effect: "changed" };
  switch (found.kind) {
    case "member":
      return { nodeId: found.nodeId, effect: "unchanged", node };
    case "foreign":
      throw foreign(join.engine.name, found.reason, found.isJoining);
    case "half-joined":
      return { nodeId: await finish(join, found, signal), effect: "changed" };
    case "none":
      return { nodeId: await enter(join, signal), effect: "changed" };
  }
}

async function currentMembership(
  join: SwarmJoin,
  signal: AbortSignal,
): Promise<{ readonly found: Membership; readonly node?: SwarmNode | undefined }> {
  const swarm = join.local ?? (await join.engine.info(signal)).swarm;
  if (swarm.state === "inactive") return { found: { kind: "none" } }; // the usual case; no need to ask the managers
  const node = await nodeOf(join, swarm.nodeId, signal);
  const nodes = node ? [node] : [];
  const found = membershipOf(swarm, { swarmId: join.swarmId, nodes, managers: join.request.managers });
  return { found, node };
}

/** Completes the join of a machine that is half in the swarm. */
async function finish(
  join: SwarmJoin,
  found: Extract<Membership, { kind: "half-joined" }>,
  signal: AbortSignal,
): Promise<string> {
  if (found.cause === "joining") return await watchJoin(join, signal);
  if (found.cause === "locked" || !join.repair) throw halfJoined(join.engine.name, found, join.canRecover);
  return await enterAnew(join, signal);
}

async function enterAnew(join: SwarmJoin, signal: AbortSignal): Promise<string> {
  await (join.leave?.() ?? join.engine.swarm.leave(true, signal));
  return await enter(join, signal);
}

/** How long an engine waits for its join before it goes on in the background, in milliseconds. */
const engineWaitsMs = 20_000;

async function enter(join: SwarmJoin, signal: AbortSignal): Promise<string> {
  const token = (await (join.swarm ?? join.managers.swarm.inspect(signal)))[`${join.role}Token`];
  const addresses = join.request.managers;
  for (const [index, address] of addresses.entries()) {
    const managers = [address, ...addresses.filter((other) => other !== address)];
    try {
      const wait = { ms: engineWaitsMs, what: `${join.engine.name} did not join the swarm`, why: join.why };
      await withProgress(join, wait, signal, () =>
        join.engine.swarm.join({ ...join.request, managers, token }, signal),
      );
      const { swarm } = await join.engine.info(signal);
      return swarm.state === "active" && swarm.nodeId !== "" ? swarm.nodeId : await watchJoin(join, signal);
    } catch (error) {
      if (isBeltError(error, "swarm.join") && error.retryable) return await watchJoin(join, signal);
      if (!isBeltError(error, "swarm.unreachable") || index === addresses.length - 1) throw error;
    }
  }
  throw new BeltError("swarm.join", `${join.engine.name} has no manager address to join`);
}

/**
 * Removes the node of an engine that has given up joining as a manager. It gets its certificate and reports as ready before the other
 * managers try to reach it, so the swarm would keep listing a manager that does not exist.
 */
export async function removeFailedManager(engine: Engine, manager: ManagerApi, signal: AbortSignal): Promise<void> {
  const { swarm, hostname } = await engine.info(signal);
  if (swarm.state !== "inactive") return;
  for (const node of await manager.nodes.list(signal))
    if (node.hostname === hostname && node.role === "manager" && !isMember(node) && machineOf(node) === undefined)
      await manager.nodes.remove(node.id, true, signal);
}

export interface WatchedJoin extends Waiter, Pick<Wait, "why"> {
  readonly engine: Engine;
  readonly managers: ManagerApi;
  readonly request: { readonly managers: readonly string[] };
  readonly deadlineMs?: number;
}

/**
 * Watches a join that the engine continues by itself, until the machine reports that it is in the swarm and a manager lists it.
 * An engine or a manager may be silent for a while.
 *
 * @returns the node's id.
 * @throws BeltError `swarm.join` if the engine gives up or the deadline passes.
 */
export async function watchJoin(join: WatchedJoin, signal: AbortSignal): Promise<string> {
  const { engine } = join;
  const deadlineMs = join.deadlineMs ?? 120_000;
  let last: LocalSwarm | undefined;
  let cause: BeltError | undefined;
  const what = `${engine.name} did not join the swarm`;
  const why = async (inner: AbortSignal) => cause?.message ?? (last?.error || (await join.why?.(inner)));
  const nodeId = await poll(join, { ms: deadlineMs, what, why }, signal, async () => {
    try {
      last = (await engine.info(signal)).swarm;
      cause = undefined;
      if (last.state === "error" || last.state === "inactive") throw gaveUp(join, last);
      return last.state === "active" ? (await nodeOf(join, last.nodeId, signal))?.id : undefined;
    } catch (error) {
      if (signal.aborted || !isTransient(error)) throw error;
      cause = error;
      return undefined;
    }
  });
  if (nodeId !== undefined) return nodeId;
  throw new BeltError("swarm.join", `${what} within ${Math.round(deadlineMs / 1000)} s`, {
    hint: (await authorityHint(join, signal)) ?? reachHint(join),
    retryable: true,
    cause: cause ?? (last?.error ? new Error(last.error) : undefined),
  });
}

/** An engine that is still joining has no id. */
async function nodeOf({ managers }: WatchedJoin, nodeId: NodeId, signal: AbortSignal): Promise<SwarmNode | undefined> {
  return nodeId === "" ? undefined : await managers.nodes.get(nodeId, signal);
}

function gaveUp(join: WatchedJoin, local: LocalSwarm): BeltError {
  const why = local.error || "its engine is no longer in a swarm";
  return new BeltError("swarm.join", `${join.engine.name} could not join the swarm: ${why}`, { hint: reachHint(join) });
}

/** An external authority signs the certificates of new nodes, and only the managers' logs say that it did not. */
async function authorityHint({ managers }: WatchedJoin, signal: AbortSignal): Promise<string | undefined> {
  const swarm = await managers.swarm.inspect(signal).catch(() => undefined);
  const { externalCas = [] } = swarm?.settings ?? {};
  if (externalCas.length === 0) return undefined;
  return `The certificate of a new node comes from ${externalCas.join(", ")}: check that the managers can reach this CA, and that it signs certificates.`;
}

function reachHint(join: WatchedJoin): string {
  const addresses = join.request.managers.join(", ");
  return `${join.engine.name} must be able to reach ${addresses} over TCP. Check the firewall and the addresses.`;
}
