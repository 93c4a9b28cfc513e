/** `pinToData`: ties each service to the node with its data, and chooses that node before its first task. */

import type { ClusterSpec } from "../../config/types.ts";
import { emit, type LiveCluster } from "../../core/context.ts";
import { isNotedOn } from "../../core/data/homes.ts";
import { isKept, mountsOf, type SpecMount } from "../../core/data/mounts.ts";
import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { fitsOn, modeOf, nameOf, replicasOf } from "../../swarm/stacks/spec.ts";
import { constraintsOf, namesNode, unpinnedSpec } from "../../swarm/tasks/data-spec.ts";
import { tasksOnNode } from "../../swarm/tasks/on-node.ts";
import { forAll, once } from "../../util/async/concurrency.ts";
import type { Comparing } from "./compare/compare.ts";
import { runsForGood } from "./compare/room.ts";
import { locate, tyingMounts } from "./compare/unpinned.ts";
import { openPlacer } from "./first-node.ts";
import { planStack, type StackPlan } from "./plan.ts";
import { waitFor } from "./waiting.ts";

type Setting = Pick<Comparing, "plan" | "managers" | "disks" | "before">;

/** Services that share data, and so a node. */
interface Group {
  readonly specs: readonly RawObject[];
  readonly mounts: readonly SpecMount[];
}

/** A plan with the pins that it lacks. A group with data on several nodes gets none: the comparison reports it. */
export async function withPins(context: LiveCluster, setting: Setting, signal: AbortSignal): Promise<StackPlan> {
  const { spec: cluster } = context;
  const { plan, managers, disks, before } = setting;
  const { services, unselected = [] } = plan.desired;
  const pins = new Map<string, string | undefined>();
  if (!cluster.pinToData) return plan;
  for (const spec of services)
    if (!isTied(unpinnedSpec(spec)) && !mountsOf(spec).some((one) => one.isLocal && !one.mayBeLost))
      pins.set(nameOf(spec), undefined);
  // A restore pins the services that wait for it, and any write would run a finished job again.
  const needsPin = (spec: RawObject): boolean =>
    services.includes(spec) &&
    !isTied(spec) &&
    !waitFor(plan.live, spec)?.lacks?.length &&
    (replicasOf(spec) ?? 1) <= 1 &&
    (runsForGood(spec) || plan.writes.some((one) => one.spec === spec));
  const groups = groupsOf(cluster, [...services, ...unselected]).filter(({ specs }) => specs.some(needsPin));
  const located = await forAll(groups, async (group) => {
    const fitting = managers.observed.nodes.filter((node) => group.specs.every((spec) => fitsOn(spec, node)));
    return { ...group, fitting, ...(await locate(disks, fitting, group.mounts)) };
  });
  const placer = once(() => openPlacer(cluster, setting, signal));
  for (const { specs, mounts, fitting, copies } of located.filter(({ isShared }) => !isShared)) {
    const tasks = specs.flatMap((spec) => before.tasks.get(plan.live.services.get(nameOf(spec))?.id ?? "") ?? []);
    const mayHold = (node: SwarmNode): boolean =>
      disks.isSilent(node) &&
      (tasksOnNode(tasks, node.id).length > 0 ||
        isNotedOn(
          node,
          mounts.map(({ source }) => source),
        ));
    const homes = new Set([
      ...copies.map(({ node }) => node),
      ...fitting.filter(mayHold),
      ...specs.filter(needsPin).flatMap((spec) => plan.nodesOf(nameOf(spec)).filter((node) => fitting.includes(node))),
    ]);
    const [home] = homes.size > 0 ? homes : await (await placer())(specs.filter(needsPin), fitting);
    if (!home || homes.size > 1) continue;
    const names = specs.filter(needsPin).map(nameOf);
    for (const name of names) pins.set(name, home.hostname);
    emit(context, { event: "note", message: `pinToData keeps ${names.join(", ")} on ${machineNameOf(home)}` });
  }
  return planStack(plan.live, plan.desired, (name) => plan.removes.includes(name), plan.nodesOf, pins);
}

function isTied(spec: RawObject): boolean {
  return constraintsOf(spec).some(namesNode);
}

function groupsOf(cluster: ClusterSpec, all: readonly RawObject[]): readonly Group[] {
  let groups: readonly Group[] = [];
  const placed = all.filter((spec) => !modeOf(spec).startsWith("Global"));
  // What nothing writes may have been put on each node.
  const written = new Set(
    placed.flatMap((spec) => tyingMounts(cluster, spec).filter(isKept)).map(({ place }) => place),
  );
  for (const spec of placed) {
    const mounts = tyingMounts(cluster, spec).filter(({ place }) => written.has(place));
    const joined = groups.filter((group) =>
      group.mounts.some(({ place }) => mounts.some((one) => one.place === place)),
    );
    const merged = {
      specs: [...joined.flatMap(({ specs }) => specs), spec],
      mounts: [...joined.flatMap((one) => one.mounts), ...mounts],
    };
    if (mounts.length > 0) groups = [...groups.filter((group) => !joined.includes(group)), merged];
  }
  return groups;
}
