import type { LiveCluster } from "../../../core/context.ts";
import { askNode } from "../../../core/health/obstacles.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { isPushedReference, platformsText, runningOn } from "../../../swarm/image-reference.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { constraintsOf, imageOf, modeOf, pushedNameOf, replicasOf } from "../../../swarm/stacks/spec.ts";
import { isOpen, suits } from "../../../swarm/tasks/placement.ts";
import { imagePlatform, nodePlatform, nodePlatforms, platformsIn, rebuildFor } from "../../../swarm/tasks/platforms.ts";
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
  const { observed } = managers;
  const due = subjects.filter(
    ({ name, spec, before = {}, isPlacedAnew }) =>
      (isPlacedAnew || imageOf(before) !== imageOf(spec)) &&
      (platformsIn(spec).length > 0 || plan.desired.unpinned?.has(name)),
  );
  const found = await forAll(due, async ({ name, spec }) => {
    if (replicasOf(spec) === 0) return [];
    const [image, listed, constraints] = [imageOf(spec), platformsIn(spec), constraintsOf(spec)];
    const eligible = observed.nodes.filter((node) => node.availability !== "drain" && suits({ constraints }, node));
    const groups = [...Map.groupBy(eligible, ({ platform }) => platform?.architecture).values()];
    const answers = await forAll(groups, async (nodes) => {
      // Without a registry's word, one node's copy stands for those of its platform.
      const node = nodes.find((one) => machineNameOf(one) === managers.name) ?? nodes.find(isOpen);
      const own = nodePlatform(node);
      if (!node || !own) return [];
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
    const isPartial = unfit.length < groups.length;
    // With the list, the scheduler keeps replicas off the other platforms. A global service's task stays pending there.
    if (unfit.length === 0 || (listed.length > 0 && isPartial && !modeOf(spec).startsWith("Global"))) return [];
    const where = unfit.map(({ own, nodes }) => `${platformsText([own])} on ${nodeNames(nodes)}`).join(" and ");
    const message = `${name} needs an image for ${where}, but ${pushedNameOf(spec) ?? image.replace(/@.*/, "")} is for ${platformsText(unfit.flatMap(({ offered }) => offered))}${listed.length > 0 ? "" : ", and runs there only with emulation"}`;
    const isCertain =
      listed.length > 0 &&
      (isPartial
        ? isPushedReference(image)
        : !isExpected({ cluster: context.spec, nodes: observed.nodes }, constraints));
    const away = unfit.map(({ nodes }) => `node.platform.arch!=${nodes[0]?.platform?.architecture}`).join(" and ");
    const fix = `${rebuildFor(nodePlatforms(eligible))}${isPartial ? ` To keep the service off those nodes, add the constraint ${away}.` : ""}`;
    return [finding(isCertain ? "problem" : "warning", "placement.platform", name, message, fix)];
  });
  return found.flat();
}
