import { withHaproxy } from "../../config/read/to-spec.ts";
import { type ClusterContext, emit, reach } from "../../core/context.ts";
import type { Picture } from "../../core/health/picture.ts";
import { verdictOf } from "../../core/health/verdict-of.ts";
import { observe, observeSwarm } from "../../core/observe/observe.ts";
import type { Observed, SharedChange } from "../../core/observe/observed.ts";
import { placesElsewhere } from "../../core/observe/swarm-notes.ts";
import { isPresent } from "../../core/plan/pick.ts";
import { namesWith, type Proposal } from "../../core/plan/proposal.ts";
import { commonHoldings, optionalHoldings } from "../../core/resources/holdings.ts";
import { inspectResources, type ResourceDrift } from "../../core/resources/inspect.ts";
import { keepAfter, notePlaces, prepareProvider } from "../../core/resources/keep.ts";
import { standingIn } from "../../core/resources/scope.ts";
import type { RunResults } from "../../core/run/results.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import { placeName } from "../../state/journal/resource-place.ts";

/** How the cluster's resources differ from the file. Those that every cluster has are asked for only if `withCommon` is set. */
export async function resourceDrift(
  context: ClusterContext,
  observed: Observed,
  { withCommon }: { readonly withCommon: boolean },
  signal: AbortSignal,
): Promise<ResourceDrift> {
  const holdings = [...(withCommon ? await commonHoldings(context) : []), ...(await optionalHoldings(context))];
  const drift = await inspectResources(holdings, standingIn(context.spec, observed), signal);
  // They are not removed from here: this file may be the older one.
  const held = new Set(holdings.flatMap(({ place }) => (place ? placeName(place) : [])));
  const unnamed = placesElsewhere(context)
    .filter((place) => !held.has(placeName(place)) && !("key" in place && place.key === "disks"))
    .map(
      (place) =>
        `another folder made ${placeName(place)}, which this cluster file lacks, and which belt neither updates nor removes from here`,
    );
  return { ...drift, resourceWarnings: [...drift.resourceWarnings, ...unnamed] };
}

/** The changes to resources that a proposal has selected. */
export function dueIn({ observed, changes }: Proposal): readonly SharedChange[] {
  const selected = changes.filter(({ subject }) => subject === "resource");
  return (observed.shared ?? []).filter(({ provider, what }) =>
    selected.some(({ machine, reason }) => machine === provider && reason === what),
  );
}

/**
 * Brings the balancer and the DNS records in step. A run of selected changes does so only if they are
 * selected.
 */
export async function keepResources(
  run: Proposal & { readonly context: ClusterContext; readonly results: RunResults },
  signal: AbortSignal,
): Promise<void> {
  const { context, results, scope, observed } = run;
  const all = (await optionalHoldings(context)).filter(({ kind }) => kind !== "disk");
  if (all.length === 0) return;
  const due = dueIn(run).filter(({ resource }) => resource?.stage === "after");
  // Targets and records follow the machines in every command, where a balancer that fails holds up no repair.
  if (scope && due.length === 0) return;
  const isUnseen = (observed.unseenResources ?? []).length > 0;
  const holdings = all.filter(
    ({ owner, isFormer }) => !(isFormer && isUnseen) && (!scope || due.some(({ provider }) => provider === owner)),
  );
  // What the plan has just found to be right is not asked for again.
  if (!scope && due.length === 0 && !results.changed && holdings.every(({ isFormer }) => !isFormer))
    return await notePlaces(context, holdings);
  const standing = standingIn(context.spec, await observe(context, true, signal));
  const turns = due.filter(({ risk, resource }) => risk === "cuts-traffic" && resource?.verb === "update");
  const editsBalancer = turns.some(({ provider }) => provider === "balancer");
  const keep = async (): Promise<boolean> => {
    try {
      return await keepAfter(context, holdings, { standing, due }, signal);
    } finally {
      // Also after a failure: the next command would take a harmful edit for the state before it.
      if (editsBalancer && !signal.aborted)
        await (await verdictOf(context))?.requireServed((before) => restoreBalancer(run, before, signal), signal);
    }
  };
  const going = namesWith(turns.some(({ provider }) => provider === "dns") ? run.changes : [], "destroy", "replace");
  const forgotten = observed.machines.filter(isPresent).filter(({ name }) => going.has(name));
  const traffic = turns.length > 0 ? trafficOf(context) : undefined;
  try {
    if (await (traffic?.redirect(keep, forgotten, signal) ?? keep())) results.changed = true;
  } catch (error) {
    const message = "the edit of the balancer may be in effect without having been checked: test its ports yourself";
    if (editsBalancer && signal.aborted) emit(context, { event: "note", message });
    throw error;
  }
}

/** Gives the balancer the settings and the groups of an earlier picture, and opens the firewalls for them. */
async function restoreBalancer(
  { context, results }: { readonly context: ClusterContext; readonly results: RunResults },
  before: Picture,
  signal: AbortSignal,
): Promise<void> {
  const { spec } = context;
  if (!spec.balancer || before.balancer?.kind !== "found") return;
  const [{ servingGroups }, { applyFirewalls }] = await Promise.all([
    import("../../core/health/traffic-damage.ts"),
    import("./only-firewalls.ts"),
  ]);
  const groups = [...new Set([...spec.balancer.groups, ...servingGroups(before)])];
  const balancer = { ...spec.balancer, ...before.balancer.settings, groups };
  const former = {
    ...context,
    spec: { ...spec, balancer, firewall: spec.firewall && withHaproxy(spec.firewall, balancer) },
  };
  const observed = await observe(context, true, signal);
  const holdings = (await optionalHoldings(former)).filter(({ kind, isFormer }) => kind === "balancer" && !isFormer);
  if (balancer.on === undefined) await prepareProvider(former, spec.provider, [], signal);
  await keepAfter(former, holdings, { standing: standingIn(spec, observed), due: [] }, signal);
  if (spec.firewall)
    await applyFirewalls(former, observed.nodes ? await observeSwarm(context, signal) : observed, results, signal);
}

/** Makes the selected changes to the disks of running machines that have no pipeline in this run. */
export async function keepDisks(
  run: Proposal & { readonly context: ClusterContext; readonly results: RunResults },
  signal: AbortSignal,
): Promise<void> {
  const { context, results, machines, observed } = run;
  if (!dueIn(run).some(({ provider }) => provider === "disks")) return;
  const { provideDisks } = await import("../../core/resources/disks/provide.ts");
  for (const { name, disks } of context.spec.machines) {
    const machine = observed.machines.find((view) => view.name === name)?.machine;
    if (!disks || machine?.state.kind !== "running" || machines.some((one) => one.name === name)) continue;
    await results
      .phase(name, "host", async () => provideDisks(context, await reach(context, machine, signal), disks, signal))
      .catch(() => signal.throwIfAborted());
  }
}
