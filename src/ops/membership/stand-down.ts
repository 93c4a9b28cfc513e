import type { LiveCluster } from "../../core/context.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { movedManagers } from "../../core/plan/moved-managers.ts";
import type { RunResults } from "../../core/run/results.ts";
import { isMember } from "../../swarm/members.ts";
import { makeWorker } from "./leave.ts";

/**
 * Demotes managers whose hosts moved: Raft keeps the address that a manager joined with. Once their engines know the present one, they
 * are promoted again like any worker that should be a manager. Failures go to the results.
 *
 * @throws BeltError `swarm.no-leader` if no other manager answers.
 */
export async function standDown(
  context: LiveCluster,
  { observed, names }: { readonly observed: Observed; readonly names: readonly string[] | undefined },
  results: RunResults,
  signal: AbortSignal,
): Promise<void> {
  const moved = movedManagers(observed).filter(({ name }) => names?.includes(name) ?? true);
  if (moved.length === 0) return;
  const manager = await managerAmong(context, machinesIn(observed), "", signal);
  for (const { name, node } of moved)
    if (isMember(node))
      await results.phase(name, "node", async () => {
        await context.journal.around("update", name, () => makeWorker(context, { manager, node, name }, signal));
        return { effect: "changed", detail: "demoted until its engine is back at its new address" };
      });
}
