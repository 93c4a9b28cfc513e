import type { SwarmNode } from "../../swarm/engine.ts";
import { type ClusterContext, emit } from "../context.ts";

/** How long nodes may be `unknown` after a change of leader, and how often to check. */
const unknownMs = { deadline: 90_000, poll: 1000 };

/**
 * Looks again until the managers know the state of all nodes that were seen. After a change of leader, a node is `unknown` until it
 * has found the new one: usually for a moment, at most half a minute. It runs its tasks meanwhile, and gets no new ones.
 */
export async function onceClear<Seen>(
  context: Pick<ClusterContext, "deps">,
  look: () => Promise<Seen>,
  nodesOf: (seen: Seen) => readonly Pick<SwarmNode, "status">[],
  signal: AbortSignal,
): Promise<Seen> {
  const { clock } = context.deps;
  const end = clock.elapsed() + unknownMs.deadline;
  for (let isTold = false; ; isTold = true) {
    const seen = await look();
    if (nodesOf(seen).every(({ status }) => status !== "unknown") || clock.elapsed() >= end) return seen;
    const message = "the swarm has a new leader, which does not know the state of all nodes yet: waiting for it";
    if (!isTold) emit(context, { event: "note", message });
    await clock.sleep(unknownMs.poll, signal);
  }
}
