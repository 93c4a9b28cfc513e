import { emit, type LiveCluster } from "../../core/context.ts";
import { openSwarm } from "../../core/observe/open-swarm.ts";
import { revisionLabel, revisionsAmong } from "../../swarm/stacks/revisions.ts";
import { labelOf, stackLabel } from "../../swarm/stacks/spec.ts";
import { unclearText } from "../../swarm/tasks/judge.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { historyOf } from "./history.ts";
import { sampler } from "./sample.ts";
import type { StackSummary } from "./types.ts";

/** All stacks of the swarm, whoever deployed them. */
export async function listStacks(context: LiveCluster, signal: AbortSignal): Promise<readonly StackSummary[]> {
  const managers = await openSwarm(context, signal);
  const [{ services, verdicts }, configs] = await Promise.all([
    sampler(context, managers)(signal),
    managers.configs.list(revisionLabel, signal),
  ]);
  for (const [name, { unclear }] of verdicts)
    if (unclear.length > 0) emit(context, { event: "note", message: unclearText(name) });
  const stacks = Map.groupBy(services, ({ spec }) => labelOf(spec, stackLabel) ?? "");
  const revisions = Map.groupBy(revisionsAmong(configs), ({ stack }) => stack);
  return [...new Set([...stacks.keys(), ...revisions.keys()])].sort(naturalCompare).map((name) => ({
    name,
    services: (stacks.get(name) ?? [])
      .map((service) => {
        const { ready = 0, desired = 0 } = verdicts.get(service.name) ?? {};
        return { name: service.name, ready, desired };
      })
      .sort((a, b) => naturalCompare(a.name, b.name)),
    revisions: historyOf(revisions.get(name) ?? []),
  }));
}
