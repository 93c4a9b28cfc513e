import { type ClusterContext, type LiveCluster, machinesByName } from "../../core/context.ts";
import { managersVia } from "../../core/observe/managers.ts";
import { querySwarm } from "../../core/observe/query-swarm.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { recordAttached } from "../../state/attach-machine.ts";
import type { Journal } from "../../state/journal/journal.ts";
import type { Outcome } from "../../state/result.ts";
import { clusterLabel } from "../../swarm/identity.ts";

/**
 * Rebuilds the journal from what exists: the machines, their host keys according to the provider, and the swarm with this
 * cluster's id. Nothing else is changed.
 */
export async function refresh(
  context: LiveCluster & Pick<ClusterContext, "knownHosts">,
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const machines = await machinesByName(context, signal);
  const made = new Set(context.journal.state.made);
  for (const machine of machines.values()) {
    if (!made.has(machine.name)) {
      await recordAttached(context.journal, machine.name); // its progress is unknown
      await note(context.journal, results, { operation: "create", name: machine.name });
    }
    const pinned = await context.knownHosts.keysOf(machine.name);
    if (pinned.length === 0 && machine.hostKey !== undefined)
      await context.knownHosts.pin(machine.name, [machine.hostKey]);
  }
  for (const name of made) if (!machines.has(name)) await note(context.journal, results, { operation: "remove", name });
  await context.journal.recordAssumed();
  const answer = await querySwarm(context, machines, signal);
  if (answer.kind === "answered") {
    const { id, labels } = await managersVia(context, answer).swarm.inspect(signal);
    if (labels[clusterLabel] === context.id && context.journal.state.swarmId !== id) {
      await context.journal.record({ kind: "swarm", swarmId: id });
      results.changed = true;
    }
  }
  return conclude(context, results, [...machines.values()], `belt refresh --cluster ${context.spec.name}`);
}

/** Records a finding as a successful operation, without doing anything. */
async function note(
  journal: Journal,
  results: RunResults,
  { operation, name }: { readonly operation: "create" | "remove"; readonly name: string },
): Promise<void> {
  await journal.around(operation, name, async () => {});
  results.changed = true;
}
