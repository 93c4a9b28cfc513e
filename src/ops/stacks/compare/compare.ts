import type { LiveCluster } from "../../../core/context.ts";
import { mountsOf } from "../../../core/data/mounts.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { constraintsOf } from "../../../swarm/stacks/spec.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import type { Finding } from "../../../util/finding.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { isExpected, misfitsOf } from "../fit.ts";
import type { StackPlan } from "../plan.ts";
import type { Sample } from "../sample.ts";
import type { StackFiles, StackOptions } from "../types.ts";
import { idleBackupLabels } from "./backup-labels.ts";
import { dataLeftBehind } from "./data-guard.ts";
import type { Disks } from "./disks.ts";
import { deadNetworks } from "./encrypted.ts";
import { errorOf, ofExisting } from "./finding.ts";
import { updateGap } from "./gaps.ts";
import { missingImages } from "./images.ts";
import { compareNetworks } from "./networks.ts";
import { foreignImages } from "./platforms.ts";
import { misplacedLabels } from "./proxy-labels.ts";
import { takenHostPorts, unappliedPlacement } from "./room.ts";
import { compareStored } from "./stored.ts";
import { subjectsOf } from "./subject.ts";
import { disturbedWork } from "./under-way.ts";
import { unmigrated } from "./unmigrated.ts";
import { unpinnedData } from "./unpinned.ts";
import { compareVolumes, hasSettings } from "./volumes.ts";
import { secondWriters } from "./writers.ts";

/** A plan, and the means to look at what exists. */
export interface Comparing extends Pick<StackOptions, "allowDataLoss" | "graceMs">, Pick<StackFiles, "keepExisting"> {
  readonly plan: StackPlan;
  readonly managers: OpenSwarm;
  readonly disks: Disks;
  /** The stack's tasks when the plan was made. */
  readonly before: Sample;
  /** For a rollback, the revision that it returns to. */
  readonly restores?: number | undefined;
}

/** Compares a plan with all that writing the services does not change: for `diff`, `deploy` and `rollback`. Changes nothing. */
export async function compareStack(
  context: LiveCluster,
  comparing: Comparing,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { plan, managers, disks, before } = comparing;
  const { nodes } = managers.observed;
  const subjects = subjectsOf(plan, nodes, before);
  const mayMove = comparing.allowDataLoss === true || context.spec.drain.localVolumes === "move";
  const tasksOf = (name: string) => before.tasks.get(plan.live.services.get(name)?.id ?? "") ?? [];
  const unguarded = context.spec.drain.localVolumes === "move" || plan.isInPlace;
  const [unpinned, volumes, left, ports, misfits, images, platforms, dead] = await Promise.all([
    forAll(
      unguarded ? [] : subjects,
      async (one) => (await unpinnedData(one, { cluster: context.spec, nodes, disks, tasks: tasksOf(one.name) })) ?? [],
    ),
    compareVolumes(subjects, nodes, disks),
    dataLeftBehind({ plan, subjects, nodes, disks, mayMove }),
    takenHostPorts(
      {
        plan,
        managers,
        subjects,
        expectsNode: (spec) => isExpected({ cluster: context.spec, nodes }, constraintsOf(spec)),
      },
      signal,
    ),
    misfitsOf(context.spec, comparing, signal),
    missingImages(context, { plan, managers, subjects }, signal),
    foreignImages(context, { plan, managers, subjects }, signal),
    deadNetworks(context, comparing, signal),
  ]);
  const placement = subjects.flatMap((subject) => {
    const running = tasksOf(subject.name).filter(
      ({ state, desiredState }) => state === "running" && desiredState === "running",
    );
    return unappliedPlacement(subject, ({ id }) => running.filter(({ nodeId }) => nodeId === id).length);
  });
  const all = [
    ...[compareNetworks(plan), dead, compareStored(plan), volumes],
    ...[
      oneForEach(unpinned.flat(), left),
      secondWriters(plan, subjects),
      disturbedWork(plan, subjects, before),
      unmigrated(plan, before),
      ports,
      placement,
      disks.unknown(),
    ],
    subjects.flatMap(updateGap),
    misplacedLabels(plan),
    subjects.flatMap((subject) => idleBackupLabels(context.spec, subject)),
  ].flat();
  // Services that share a volume find the same.
  const findings = [...new Map(all.map((one) => [one.message, one])).values()];
  return [...findings, ...misfits, ...images, ...platforms].map((one) => ({
    ...one,
    severity: errorOf(one) && isWaived(one, comparing) ? "warning" : one.severity,
    message: visibleLine(one.message),
    fix: typeof one.fix === "string" ? visibleLine(one.fix) : one.fix,
  }));
}

/** One finding on where each service starts: that it has left its data, or else that this deploy may move it, or else that a fault could. */
function oneForEach(unpinned: readonly Finding[], left: readonly Finding[]): readonly Finding[] {
  const kept = unpinned.filter(
    ({ code, subject }) =>
      code !== "data.unpinned" ||
      !left.some((one) => one.subject === subject && /^data\.m(?:ay-move|oved-away)$/.test(one.code)),
  );
  return [
    ...kept,
    ...left.filter(({ code, subject }) => code !== "data.may-move" || kept.every((one) => one.subject !== subject)),
  ];
}

/** A rollback restores what it can, and `--grace` is for what the nodes get later. Only its own flag waives the data guard. */
function isWaived(found: Finding, { plan, keepExisting, allowDataLoss, graceMs, restores }: Comparing): boolean {
  const refusal = errorOf(found);
  if (refusal === "guard.data") return allowDataLoss === true;
  if (ofExisting.includes(found.code) && keepExisting) return true;
  if (refusal === "usage.invalid" && plan.isInPlace) return true; // there are no files to correct
  return restores !== undefined || (refusal === "stack.failed" && graceMs !== undefined);
}

/** Begins to list the volumes that even a deploy without changes compares, so that this overlaps its other calls. */
export function askAhead({ live, nodesOf }: Pick<StackPlan, "live" | "nodesOf">, disks: Disks): void {
  for (const { name, spec } of live.services.values())
    if (mountsOf(spec).some(hasSettings)) for (const node of nodesOf(name)) disks.volumes(node).catch(() => {});
}
