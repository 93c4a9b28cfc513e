import { isDeepStrictEqual } from "node:util";
import type { ClusterContext } from "../../core/context.ts";
import { historyIn, historyLabel, mergeHistories } from "../../state/keys/rotations.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { ManagerApi } from "../../swarm/engine.ts";

/** Tells the other copies of the cluster, through its swarm, which keys this one has replaced. */
export async function publishHistory(
  { keyring }: Pick<ClusterContext, "keyring">,
  { swarm }: Pick<ManagerApi, "swarm">,
  signal: AbortSignal,
): Promise<void> {
  const { history } = await keyring.rotations();
  await despiteConflicts(async () => {
    const { labels, version } = await swarm.inspect(signal);
    const published = historyIn(labels);
    const merged = mergeHistories(published, history);
    if (!isDeepStrictEqual(merged, published))
      await swarm.setLabels({ ...labels, [historyLabel]: JSON.stringify(merged) }, version, signal);
  });
}
