import { emit, type LiveCluster } from "../../core/context.ts";
import type { Outcome } from "../../state/result.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { type Applying, applyStack } from "./apply.ts";
import { convertStack, requireStackName } from "./compose/convert.ts";
import { desiredStack } from "./desired.ts";
import { type LiveStack, readStack, withConfigs } from "./live.ts";
import { openManagers } from "./manager.ts";
import { diffOf, planStack } from "./plan.ts";
import { sampler } from "./sample.ts";
import type { StackDiff, StackFiles, StackWait } from "./types.ts";

/** What a deploy would do. */
export async function diffStack(context: LiveCluster, stack: StackFiles, signal: AbortSignal): Promise<StackDiff> {
  return diffOf((await prepare(context, stack, signal)).plan);
}

/** Deploys a stack, and waits for it. */
export async function deployStack(
  context: LiveCluster,
  stack: StackFiles & StackWait,
  signal: AbortSignal,
): Promise<Outcome> {
  const prepared = await prepare(context, stack, signal);
  return await applyStack(context, { ...stack, ...prepared, hasPushed: await push(context, prepared, signal) }, signal);
}

/** Sends a plan's images, and tells whether a node lacked any. @throws BeltError if a node that takes tasks does not get them. */
async function push(
  context: LiveCluster,
  { plan, managers: { observed } }: Applying,
  signal: AbortSignal,
): Promise<boolean> {
  if (plan.desired.pushes.length === 0) return false;
  await context.lock.assertHeld();
  const { pushImages } = await import("../images/push.ts");
  const pushes = await pushImages(context, { images: plan.desired.pushes, observed }, signal);
  const open = new Set(observed.machines.filter(({ node }) => node && isOpen(node)).map(({ name }) => name));
  const { error } = pushes.find((one) => one.error && open.has(one.machine)) ?? {};
  if (error) throw error;
  const missed = pushes.filter((one) => one.error).map(({ machine }) => machine);
  if (missed.length > 0)
    emit(context, {
      event: "note",
      message: `${missed.join(", ")} got no images: deploy with --push again before tasks run there`,
    });
  return pushes.some(({ images }) => images.some(({ isChanged }) => isChanged));
}

async function prepare(context: LiveCluster, stack: StackFiles, signal: AbortSignal): Promise<Applying> {
  // The client reads the files while belt connects. Their faults come first.
  const finding = findStack(context, stack.name, signal);
  finding.catch(() => {});
  const converted = await convertStack(context.deps, stack, signal);
  for (const message of converted.warnings) emit(context, { event: "note", message });
  const { managers, before, live: own } = await finding;
  const desired = await desiredStack(context, { stack, converted, live: own, managers }, signal);
  const live = await managers.call(signal, (manager) =>
    withConfigs(manager, { live: own, services: desired.services }, signal),
  );
  return { managers, before, plan: planStack(live, desired, () => stack.prune === true) };
}

/** A stack as it is now, with its tasks. */
export async function findStack(
  context: LiveCluster,
  name: string,
  signal: AbortSignal,
): Promise<Pick<Applying, "managers" | "before"> & { readonly live: LiveStack }> {
  requireStackName(name);
  const managers = await openManagers(context, signal);
  const reading = managers.call(signal, (manager) => readStack(manager, name, signal));
  const services = reading.then((own) => [...own.services.values()]);
  const [live, before] = await Promise.all([reading, sampler(context, managers, name)(signal, services)]);
  return { managers, live, before };
}
