import { type ClusterContext, reach } from "../../core/context.ts";
import { endRedirection, redirectManagers } from "../../core/hosts/redirect-managers.ts";
import { canLead, until } from "../../core/run/node-wait.ts";
import type { PhaseResult } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { hostIn } from "../../swarm/ports.ts";
import { unlockAgain } from "../membership/unlock.ts";

/** How long a manager may take to learn that the swarm was rebuilt, and to join it, in milliseconds. */
const followMs = 120_000;

/**
 * Waits until a manager that survived has joined the rebuilt swarm. The leader tells it that it was removed, and it joins again by
 * itself. With autolock, it is locked in between, even if it was not before.
 */
export async function untilItFollows(
  context: ClusterContext,
  { machine, leader }: { readonly machine: Machine; readonly leader: Machine },
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { connection, engine } = await reach(context, machine, signal);
  let isLed = false;
  const follows = async (inner: AbortSignal): Promise<boolean> => {
    await unlockAgain(context, engine, inner);
    if (await canLead(engine, inner)) return true;
    // It only tries the manager that it once joined through. If that one is lost, the engine gives up.
    if (isLed || (await engine.info(inner)).swarm.state !== "error") return false;
    const former = await lostAddresses(context, leader, inner);
    await redirectManagers(connection, { former: former.lost, to: former.leader }, inner);
    isLed = true;
    return false;
  };
  try {
    await until(context, `${machine.name} did not join the rebuilt swarm`, signal, follows, { ms: followMs });
  } finally {
    if (isLed) await endRedirection(connection, signal);
  }
  return { effect: "changed", detail: "joined the rebuilt swarm" };
}

/** The addresses of the leader and of all managers without a vote. */
async function lostAddresses(
  context: ClusterContext,
  machine: Machine,
  signal: AbortSignal,
): Promise<{ readonly leader: string; readonly lost: readonly string[] }> {
  const { engine } = await reach(context, machine, signal);
  const { swarm } = await engine.info(signal);
  const managers = (await engine.nodes.list(signal)).filter(({ role }) => role === "manager");
  const own = managers.find(({ id }) => id === swarm.nodeId);
  const lost = managers.filter(({ manager }) => manager === undefined).map(({ address }) => address);
  return { leader: hostIn(own?.manager?.address ?? ""), lost };
}
