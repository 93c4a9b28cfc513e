import { emit, type LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { imageOf, pushedNameOf } from "../../swarm/stacks/spec.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { hasPlatform, platformsIn } from "../../swarm/tasks/platforms.ts";
import { BeltError } from "../../util/errors.ts";
import type { NodePush } from "../images/push.ts";
import type { StackPlan } from "./plan.ts";

/** Sends a plan's images, and tells whether a node lacked any. @throws BeltError if a node that takes tasks does not get them. */
export async function push(
  context: LiveCluster,
  { plan, managers: { observed } }: { readonly plan: StackPlan; readonly managers: OpenSwarm },
  signal: AbortSignal,
): Promise<boolean> {
  if (plan.desired.pushes.length === 0) return false;
  await context.lock.assertHeld();
  const { pushImages } = await import("../images/push.ts");
  const pushes = await pushImages(context, { images: plan.desired.pushes, observed, skipsForeign: true }, signal);
  const open = new Set(observed.machines.filter(({ node }) => node && isOpen(node)).map(({ name }) => name));
  const { error } = pushes.find((one) => one.error && open.has(one.machine)) ?? {};
  if (error) throw error;
  // A rebuild changes the reference, or leaves out a platform that the plan counts on.
  const nodes = new Map<string, SwarmNode | undefined>(observed.machines.map(({ name, node }) => [name, node]));
  const lackedBy = ({ machine, images }: NodePush) =>
    plan.desired.services.find(
      (spec) =>
        plan.desired.pushes.includes(pushedNameOf(spec) ?? "") &&
        hasPlatform(nodes.get(machine) ?? {}, platformsIn(spec)) &&
        !images.some(({ reference }) => reference === imageOf(spec)),
    );
  const [rebuilt] = pushes
    .filter(({ machine }) => open.has(machine))
    .map(lackedBy)
    .filter(Boolean);
  if (rebuilt)
    throw new BeltError("engine.conflict", `an image was rebuilt during the deploy: ${pushedNameOf(rebuilt)}`, {
      hint: "No service was changed. Run the same command again.",
    });
  const missed = pushes.filter((one) => one.error ?? lackedBy(one)).map(({ machine }) => machine);
  if (missed.length > 0)
    emit(context, {
      event: "note",
      message: `${missed.join(", ")} did not get the images that this deploy uses: deploy with --push again before tasks run there`,
    });
  return pushes.some(({ images }) => images.some(({ isChanged }) => isChanged));
}
