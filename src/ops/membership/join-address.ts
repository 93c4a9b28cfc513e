import { isIP } from "node:net";
import { type EngineContext, reach } from "../../core/context.ts";
import { endRedirection, redirectManagers } from "../../core/hosts/redirect-managers.ts";
import { readKnownManagers } from "../../core/hosts/swarm-state.ts";
import { isAlive } from "../../swarm/members.ts";
import { hostIn } from "../../swarm/ports.ts";
import type { NodeAtHand } from "./leave.ts";

/**
 * Leads a node to the leader during its promotion, if the manager that it once joined through is gone. Docker Engine 20.10 tries only
 * that one to become a Raft member, and would drop out of the swarm.
 *
 * @returns what ends the redirection, if one was needed.
 */
export async function redirectJoinAddress(
  context: EngineContext,
  { manager, node, view }: NodeAtHand,
  signal: AbortSignal,
): Promise<AsyncDisposable | undefined> {
  const { connection } = await reach(context, view.machine, signal);
  const former = hostIn((await readKnownManagers(connection, signal)).joinedAt);
  if (isIP(former) === 0 || former === node.address) return undefined;
  const living = (await manager.nodes.list(signal)).filter(isAlive).flatMap((one) => one.manager ?? []);
  const leader = living.find((one) => one.leader);
  if (!leader || living.some(({ address }) => hostIn(address) === former)) return undefined;
  await redirectManagers(connection, { former: [former], to: hostIn(leader.address), hangsUp: true }, signal);
  // If this fails, the redirection ends by itself.
  return { [Symbol.asyncDispose]: () => endRedirection(connection, signal).catch(() => {}) };
}
