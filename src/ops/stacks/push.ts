import { emit, type LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { imageOf } from "../../swarm/stacks/spec.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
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
  const pushes = await pushImages(context, { images: plan.desired.pushes, observed }, signal);
  const open = new Set(observed.machines.filter(({ node }) => node && isOpen(node)).map(({ name }) => name));
  const { error } = pushes.find((one) => one.error && open.has(one.machine)) ?? {};
  if (error) throw error;
  const planned = new Set(plan.desired.services.map(imageOf));
  const otherOn = ({ images }: NodePush) => images.find(({ reference }) => !planned.has(reference));
  const [rebuilt] = pushes.flatMap((one) => (open.has(one.machine) && otherOn(one)) || []);
  if (rebuilt)
    throw new BeltError("engine.conflict", `an image was rebuilt during the deploy: ${rebuilt.reference}`, {
      hint: "No service was changed. Run the same command again.",
    });
  // A drained node of another platform has the image under another reference.
  const missed = pushes.filter((one) => one.error ?? otherOn(one)).map(({ machine }) => machine);
  if (missed.length > 0)
    emit(context, {
      event: "note",
      message: `${missed.join(", ")} did not get the images that this deploy uses: deploy with --push again before tasks run there`,
    });
  return pushes.some(({ images }) => images.some(({ isChanged }) => isChanged));
}
