import type { Cluster } from "../../../api/types.ts";
import type { Move } from "../../../swarm/tasks/moves.ts";
import type { CliContext } from "../../context.ts";
import { acceptOutage, type NamedWork } from "../../named-work.ts";
import { moveLines } from "../../render/moves.ts";

/**
 * For verbs that empty nodes: tells what happens to each service there, and asks if no other node takes tasks. `asDone` adapts the
 * moves of an evacuation to how the verb does it.
 */
export function emptying(
  context: CliContext,
  asDone: (moves: readonly Move[], cluster: Cluster) => readonly Move[] = (moves) => moves,
): Pick<NamedWork, "foresee" | "agree"> {
  let isOutage = false;
  return {
    foresee: async (cluster, names) => {
      const plan = await cluster.nodes.planEvacuation(names, context.signal);
      ({ isOutage } = plan);
      return moveLines(asDone(plan.moves, cluster));
    },
    agree: async (_cluster, _names, intro) => {
      if (!isOutage) return true;
      intro.tell();
      return await acceptOutage(context);
    },
  };
}
