import { mountsOf, type SpecMount } from "../../../core/data/mounts.ts";
import type { RawObject, SwarmNode } from "../../../swarm/engine.ts";
import { fitsOn, nameOf, replicasOf } from "../../../swarm/stacks/spec.ts";
import { type Difference, replacesTasks } from "../differences.ts";
import type { StackPlan } from "../plan.ts";
import type { Sample } from "../sample.ts";

/** A service of the files, beside what runs under its name. */
export interface Subject {
  readonly name: string;
  readonly spec: RawObject;
  readonly mounts: readonly SpecMount[];
  /** Its spec and mounts in the swarm; `undefined` and none for a new service. */
  readonly before: RawObject | undefined;
  readonly mountsBefore: readonly SpecMount[];
  /** Empty for a new service, and for one that matches its files. */
  readonly changed: readonly Difference[];
  /** Whether it has tasks that the deploy replaces. */
  readonly isReplaced: boolean;
  /** Whether the swarm has given up on its tasks, so that a deploy starts new ones even without a change. */
  readonly isRetried: boolean;
  /** Whether tasks may start on nodes that it could not have had before: it is new, or its placement or its scale changes. */
  readonly isPlacedAnew: boolean;
  /** How many of its tasks run, if all is well with it; otherwise 0. */
  readonly serving: number;
  /** The nodes that it has tasks on now. */
  readonly runsOn: readonly SwarmNode[];
  /** The nodes where it may have a task afterwards, also those that are down or paused for now. */
  readonly mayRunOn: readonly SwarmNode[];
}

/** The services of a plan, as the comparison needs them. Pure. */
export function subjectsOf(plan: StackPlan, nodes: readonly SwarmNode[], { verdicts }: Sample): readonly Subject[] {
  return plan.desired.services.map((spec) => {
    const name = nameOf(spec);
    const before = plan.live.services.get(name)?.asDeployed;
    const changed = plan.writes.find((one) => one.spec === spec)?.changed ?? [];
    const runsOn = plan.nodesOf(name);
    const takesTasks = (node: SwarmNode): boolean => node.availability !== "drain" && fitsOn(spec, node);
    return {
      name,
      spec,
      mounts: mountsOf(spec),
      before,
      mountsBefore: mountsOf(before ?? {}),
      changed,
      isReplaced: runsOn.length > 0 && replacesTasks(changed),
      isRetried: verdicts.get(name)?.state === "stuck" || verdicts.get(name)?.isOverlooked === true,
      isPlacedAnew: !before || changed.some(({ path }) => /^Mode\b|\.Placement\.(?!Platforms)/.test(path)),
      serving: verdicts.get(name)?.state === "done" ? (verdicts.get(name)?.running ?? 0) : 0,
      runsOn,
      mayRunOn: replicasOf(spec) === 0 ? [] : nodes.filter(takesTasks),
    };
  });
}
