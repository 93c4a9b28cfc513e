import type { LiveCluster } from "../../../core/context.ts";
import { askNode } from "../../../core/health/obstacles.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { platformsText, runningOn } from "../../../swarm/image-reference.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { constraintsOf, imageOf } from "../../../swarm/stacks/spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { imagePlatform, nodePlatforms, platformsIn, rebuildFor } from "../../../swarm/tasks/platforms.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { type Finding, finding } from "../../../util/finding.ts";
import { isExpected } from "../fit.ts";
import type { StackPlan } from "../plan.ts";
import { nodeNames } from "./finding.ts";
import type { Subject } from "./subject.ts";

/** Finds new images that are built for another platform than their nodes have. */
export async function foreignImages(
  context: LiveCluster,
  {
    plan,
    managers,
    subjects,
  }: { readonly plan: StackPlan; readonly managers: OpenSwarm; readonly subjects: readonly Subject[] },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { observed, calls } = managers;
  const due = subjects.filter(
    ({ name, spec, before = {}, isPlacedAnew }) =>
      (isPlacedAnew || imageOf(before) !== imageOf(spec)) &&
      (platformsIn(spec).length > 0 || plan.desired.unpinned?.has(name)),
  );
  if (due.length === 0) return [];
  const platforms = await nodePlatforms(calls, signal);
  const found = await forAll(due, async ({ name, spec, mayRunOn }) => {
    const [image, listed] = [imageOf(spec), platformsIn(spec)];
    const groups = [...Map.groupBy(mayRunOn, ({ id }) => platforms.get(id)?.architecture).values()];
    const answers = await forAll(groups, async (nodes) => {
      // Without a registry's word, one node's copy stands for those of its platform.
      const node = nodes.find((one) => machineNameOf(one) === managers.name) ?? nodes.find(isOpen);
      const own = node && platforms.get(node.id);
      if (!own) return [];
      const offered =
        listed.length > 0
          ? listed
          : await askNode(
              context,
              { observed, nodeId: node.id },
              async (engine, inner) => [await imagePlatform(engine, image, inner)],
              signal,
            );
      return offered && !runningOn(own, offered) ? [{ own, offered, nodes: offered === listed ? nodes : [node] }] : [];
    });
    const unfit = answers.flat();
    // The scheduler keeps tasks off the other platforms, but only if it has the list.
    if (unfit.length === 0 || (listed.length > 0 && unfit.length < groups.length)) return [];
    const where = unfit.map(({ own, nodes }) => `${platformsText([own])} on ${nodeNames(nodes)}`).join(" and ");
    const message = `${name} needs an image for ${where}, but ${image.replace(/@.*/, "")} is for ${platformsText(unfit.flatMap(({ offered }) => offered))}${listed.length > 0 ? "" : ", and runs there only with emulation"}`;
    const isCertain =
      listed.length > 0 && !isExpected({ cluster: context.spec, nodes: observed.nodes }, constraintsOf(spec));
    return [
      finding(
        isCertain ? "problem" : "warning",
        "placement.platform",
        name,
        message,
        rebuildFor(unfit.map(({ own }) => own)),
      ),
    ];
  });
  return found.flat();
}
