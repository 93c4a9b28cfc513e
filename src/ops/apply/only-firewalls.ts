import { type ClusterContext, emit, reach } from "../../core/context.ts";
import { keepFirewall } from "../../core/hosts/firewall/host-firewall.ts";
import { withFields } from "../../core/hosts/settings.ts";
import { settingsDigests } from "../../core/hosts/settings-drift.ts";
import { hasHostFirewall, hostFirewallProviders } from "../../core/observe/host-firewall-providers.ts";
import type { ObservedSwarm } from "../../core/observe/observe.ts";
import { settingsLabel } from "../../core/plan/owned-labels.ts";
import { isPresent, type PresentView } from "../../core/plan/pick.ts";
import { commonHoldings } from "../../core/resources/holdings.ts";
import { inspectResources } from "../../core/resources/inspect.ts";
import { keepBefore } from "../../core/resources/keep.ts";
import { noStanding } from "../../core/resources/scope.ts";
import { nodeNow } from "../../core/run/node-wait.ts";
import type { RunResults } from "../../core/run/results.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { messageOf } from "../../util/errors.ts";

/** Makes the firewalls of providers and hosts match the file, and changes nothing else on the machines. */
export async function applyFirewalls(
  context: ClusterContext,
  { machines, leader }: Pick<ObservedSwarm, "machines"> & Partial<Pick<ObservedSwarm, "leader">>,
  results: RunResults,
  signal: AbortSignal,
): Promise<void> {
  if (!context.spec.firewall) return;
  const holdings = (await commonHoldings(context)).filter(({ stage }) => stage === "before");
  const { shared } = await inspectResources(holdings, noStanding, signal);
  if (await keepBefore(context, shared, signal)) results.changed = true;
  const [walled, digestOf] = await Promise.all([hostFirewallProviders(context), settingsDigests(context)]);
  const present = machines.filter(isPresent);
  const members = async () => present.map(({ machine }) => machine);
  const keep = async ({ machine, node }: PresentView): Promise<void> => {
    const { effect } = await keepFirewall(context, await reach(context, machine, signal), members, signal);
    if (effect === "changed") results.changed = true;
    if (!node || !digestOf || !leader) return;
    // The plan reads from this label which rules the host has.
    await despiteConflicts(async () => {
      const now = await nodeNow(leader.managers, node, signal);
      const had = now.labels[settingsLabel] ?? "";
      const has = withFields(had, digestOf(machine, now.engineVersion), ["firewall"]);
      if (has !== had)
        await leader.managers.nodes.update(now, { labels: { ...now.labels, [settingsLabel]: has } }, signal);
    });
  };
  const hosts = present.filter(({ machine }) => hasHostFirewall(machine, walled));
  await mapBounded(hosts, 16, (view) =>
    keep(view).catch((error: unknown) => {
      const message = `the host firewall was not updated (the next belt up retries): ${messageOf(error)}`;
      if (!signal.aborted) emit(context, { event: "note", machine: view.name, message });
    }),
  );
  signal.throwIfAborted();
}
