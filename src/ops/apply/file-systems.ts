import type { ClusterContext } from "../../core/context.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import type { Proposal } from "../../core/plan/proposal.ts";
import type { ResourceDrift } from "../../core/resources/inspect.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Work } from "./bring-up-all.ts";
import { resourceDrift } from "./resources.ts";

/** {@link resourceDrift}, with the file systems of data disks, which no provider can see. */
export async function driftWithFileSystems(
  ...[context, observed, options, signal]: Parameters<typeof resourceDrift>
): Promise<ResourceDrift & Pick<Observed, "mounts">> {
  if (!context.spec.hasDisks) return await resourceDrift(context, observed, options, signal);
  const { surveyMounts, withMounts } = await import("../../core/resources/disks/mounts.ts");
  const [drift, mounts] = await Promise.all([
    resourceDrift(context, observed, options, signal),
    surveyMounts(context, [...machinesIn(observed).values()], signal),
  ]);
  return { ...withMounts(drift, mounts), mounts };
}

/** Fails a run that was to grow a file system and has not. It comes last, because such a machine works, and must hold up no repair. */
export async function requireGrown(
  run: Proposal & Work & { readonly context: ClusterContext; readonly running: readonly Machine[] },
  signal: AbortSignal,
): Promise<void> {
  const { context, results, changes, scope, overrides } = run;
  const ofDisks = ({ machine }: { readonly machine: string }): boolean => machine === "disks";
  const isDue = scope ? overrides.only?.some(ofDisks) : results.changed || changes.some(ofDisks);
  if (!context.spec.hasDisks || run.onlyAdds || !isDue) return;
  const { notGrown, surveyMounts } = await import("../../core/resources/disks/mounts.ts");
  const machines = new Map([...machinesIn(run.observed), ...run.running.map((one) => [one.name, one] as const)]);
  for (const mount of await surveyMounts(context, [...machines.values()], signal))
    if (mount.state === "small") results.report(mount.machine, "host", notGrown(context, mount));
}
