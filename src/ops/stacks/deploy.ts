import { emit, type LiveCluster } from "../../core/context.ts";
import { openSwarm } from "../../core/observe/open-swarm.ts";
import { requireUnleased } from "../../core/run/stack-lease.ts";
import type { Outcome } from "../../state/result.ts";
import { readStack, withConfigs } from "../../swarm/stacks/live.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { reportOf } from "../../util/finding.ts";
import { type Applying, applyStack, expiredBy } from "./apply.ts";
import { askAhead, type Comparing, compareStack } from "./compare/compare.ts";
import { Disks } from "./compare/disks.ts";
import { findingText } from "./compare/finding.ts";
import { lostWithService } from "./compare/image-volumes.ts";
import { convertStack, requireImages, requireStackName } from "./compose/convert.ts";
import type { AskSwarm } from "./compose/lacks.ts";
import { desiredStack } from "./desired.ts";
import { withPins } from "./pins.ts";
import { diffOf, lackOf, planStack, type StackPlan } from "./plan.ts";
import { nodesRunning, sampler } from "./sample.ts";
import { selectServices } from "./select.ts";
import type { StackDiff, StackFiles, StackOptions } from "./types.ts";

/** What a deploy would do. */
export async function diffStack(
  context: LiveCluster,
  stack: StackFiles & Consent,
  signal: AbortSignal,
): Promise<StackDiff> {
  const prepared = await prepare(context, stack, signal);
  return await diffWithWarnings(context, { ...prepared, allowDataLoss: stack.allowDataLoss ?? false }, signal);
}

/** Warnings of the data that Docker would delete with a stack. */
export async function lossesOfRemoval(
  context: LiveCluster,
  name: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { live, disks, nodesOf } = await findStack(context, { name }, signal);
  const found = await forAll([...live.services.values()], (one) => lostWithService(disks, one.spec, nodesOf(one.name)));
  return [...found.flat(), ...disks.unknown()].map(findingText);
}

/** Whether services may leave their data behind. */
export type Consent = Pick<StackOptions, "allowDataLoss">;

/** A plan's changes, with the warnings and refusals that applying it would meet. */
export async function diffWithWarnings(
  context: LiveCluster,
  comparing: Comparing,
  signal: AbortSignal,
): Promise<StackDiff> {
  const findings = await compareStack(context, comparing, signal);
  const refusals = findings.filter(({ severity }) => severity === "problem").map(findingText);
  const deletes = expiredBy(comparing);
  return {
    ...diffOf(comparing.plan, findings.map(findingText)),
    ...(refusals.length > 0 && { refusals }),
    ...(findings.length > 0 && { findings: findings.map(reportOf) }),
    ...(deletes.length > 0 && { deletes }),
  };
}

/** Deploys a stack, and waits until its services have converged. */
export async function deployStack(
  context: LiveCluster,
  stack: StackFiles & StackOptions & Pick<Applying, "aside">,
  signal: AbortSignal,
): Promise<Outcome> {
  return await applyStack(context, { ...stack, ...(await prepare(context, stack, signal)) }, signal);
}

async function prepare(
  context: LiveCluster,
  stack: StackFiles & Pick<Applying, "aside" | "onWarning">,
  signal: AbortSignal,
): Promise<Applying> {
  // Connect to the swarm while the docker client reads the Compose files. Errors in the files are reported first.
  const lookup = findStack(context, stack, signal);
  lookup.catch(() => {});
  const askSwarm: AskSwarm = async (stored) => {
    const { managers, live } = await lookup;
    const all = await withConfigs(managers, { live, services: [], stored }, signal);
    return stored
      .flatMap((one) => lackOf(all, one, [stack.name]) ?? [])
      .map(({ message, fix }) => `${message}. ${fix}`);
  };
  const { converted, unselected } = selectServices(await convertStack(context.deps, stack, signal, askSwarm), stack);
  for (const message of converted.warnings) {
    emit(context, { event: "note", message });
    stack.onWarning?.(message);
  }
  requireImages(converted, stack);
  const { managers, disks, before, nodesOf, live: own } = await lookup;
  const desired = await desiredStack(context, { stack, converted, live: own, managers }, signal);
  const live = await withConfigs(managers, { live: own, services: desired.services, stored: desired.stored }, signal);
  const plan = planStack(live, { ...desired, unselected }, () => stack.prune === true, nodesOf);
  return {
    managers,
    disks,
    before,
    keepExisting: stack.keepExisting,
    plan: await withPins(context, { plan, managers, disks, before }, signal),
  };
}

/** A stack as it is now, with its tasks. @throws LockHeld for a command under the lock, if another one has the stack. */
export async function findStack(
  context: LiveCluster,
  { name, aside }: Pick<StackFiles, "name"> & Pick<Applying, "aside">,
  signal: AbortSignal,
): Promise<Pick<Applying, "managers" | "disks" | "before"> & Pick<StackPlan, "live" | "nodesOf">> {
  requireStackName(name);
  const managers = await openSwarm(context, signal);
  const reading = readStack(managers, name, signal);
  const services = reading.then((own) => [...own.services.values()]);
  const [live, before] = await Promise.all([reading, sampler(context, managers, name)(signal, services)]);
  if (aside) await requireUnleased(context, { managers, live }, signal);
  const nodesOf = (service: string) => nodesRunning(before, managers.observed.nodes, service);
  const disks = new Disks(context, managers, signal);
  askAhead({ live, nodesOf }, disks);
  return { managers, disks, live, before, nodesOf };
}
