import type { NodeSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { cautious } from "../../core/run/overrides.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import { bringBackOn } from "../drain/bring-back.ts";
import { untilIdle } from "../drain/drain.ts";
import { activated, drainedForNow, emptyNodes } from "../drain/empty.ts";
import { changeEach } from "../drain/move-tasks.ts";
import { removeObserved } from "../membership/remove.ts";
import { holdStranded } from "./hold-stranded.ts";
import { type Workload, waitingFor } from "./scale.ts";

interface Extra {
  readonly manager: ManagerApi;
  readonly desired: NodeSpec;
  readonly machine: Machine;
  readonly node: SwarmNode;
  /** What the removal was decided on. */
  readonly workload: Workload;
}

/**
 * Drains an extra and removes it, unless tasks wait for a node like it by then: a drain can take minutes.
 *
 * @returns why it is back in service; nothing if its removal went ahead.
 */
export async function removeExtra(
  context: ClusterContext,
  { manager, desired, machine, node, workload }: Extra,
  results: RunResults,
  signal: AbortSignal,
): Promise<string | undefined> {
  const at = { manager, nodes: [node] };
  const drain = async (): Promise<Workload> => {
    await emptyNodes(context, at, { ...cautious, removes: true, drained: drainedForNow }, signal);
    await untilIdle(context, { manager, node }, signal);
    const [services, history] = await Promise.all([manager.services.list(signal), manager.tasks.history(signal)]);
    return { services, history };
  };
  const needy = waitingFor(node, workload) ?? waitingFor(node, await drain());
  if (!needy) return void (await removeObserved(context, [machine], { overrides: cautious, results }, signal));
  await holdStranded(context, { manager, coming: desired, activates: true }, signal);
  await changeEach(context, at, activated, signal);
  await bringBackOn(context, at, signal);
  return `${machine.name} is back in service: tasks of ${needy.name} wait for a node`;
}
