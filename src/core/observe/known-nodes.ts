import type { SwarmNode } from "../../swarm/engine.ts";
import { poll } from "../../util/async/wait.ts";
import { type ClusterContext, emit } from "../context.ts";

/** How long nodes may be `unknown` after a change of leader. */
const wait = { ms: 90_000, everyMs: 1000, what: "the new leader does not know the state of all nodes" };

/**
 * Polls again until the managers know the state of all nodes that were seen. After a change of leader, a node is `unknown` until it
 * has found the new one: usually for a moment, at most half a minute. It runs its tasks meanwhile, and gets no new ones.
 */
export async function whenNodesKnown<Seen>(
  context: Pick<ClusterContext, "deps">,
  read: () => Promise<Seen>,
  nodesOf: (seen: Seen) => readonly Pick<SwarmNode, "status">[],
  signal: AbortSignal,
): Promise<Seen> {
  const isClear = (seen: Seen): boolean => nodesOf(seen).every(({ status }) => status !== "unknown");
  let last: Seen | undefined;
  await poll(context.deps, wait, signal, async () => {
    const isFirst = last === undefined;
    last = await read();
    if (isClear(last)) return true;
    const message = "waiting for the swarm's new leader to learn the state of all nodes";
    if (isFirst) emit(context, { event: "note", message });
    return false;
  });
  return last as Seen; // it was checked at least once
}
