import type { LiveCluster } from "../../core/context.ts";
import { speakerAmong } from "../../core/observe/manager-client.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { movedManagers } from "../../core/plan/moved-managers.ts";
import type { Tally } from "../../core/run/results.ts";
import { isMember } from "../../swarm/members.ts";
import { makeWorker } from "./leave.ts";

/**
 * Demotes managers whose hosts moved: Raft keeps the address that a manager joined with. Once their engines know the present one, they
 * are promoted again like any worker that should be a manager. Failures go to the tally.
 *
 * @throws BeltError `swarm.no-leader` if no other manager answers.
 */
export async function standDown(
  context: LiveCluster,
  observed: Observed,
  tally: Tally,
  signal: AbortSignal,
): Promise<void> {
  const moved = movedManagers(observed);
  if (moved.length === 0) return;
  const manager = await speakerAmong(context, machinesIn(observed), "", signal);
  for (const { name, node } of moved)
    if (isMember(node))
      await tally.phase(name, "node", async () => {
        await context.journal.around("update", name, () => makeWorker(context, { manager, node, name }, signal));
        return { effect: "changed", detail: "no manager until its engine is back at its new address" };
      });
}
