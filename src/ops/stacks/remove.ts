import { emit, type LiveCluster } from "../../core/context.ts";
import { type OpenSwarm, openSwarm } from "../../core/observe/open-swarm.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { requireUnleased } from "../../core/run/stack-lease.ts";
import type { Outcome } from "../../state/result.ts";
import { listTasks } from "../../swarm/api/task-details.ts";
import type { RawObject } from "../../swarm/engine.ts";
import { type LiveObject, type LiveStack, listServices, objectOf, readStack } from "../../swarm/stacks/live.ts";
import { contentOf } from "../../swarm/stacks/revisions.ts";
import { contentLabel, type Kind, referencesIn, stackLabel } from "../../swarm/stacks/spec.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { requireStackName } from "./compose/convert.ts";

/** Removes something from the swarm, and tells whether it was there. */
export async function removeObject(
  managers: OpenSwarm,
  { kind, id }: { readonly kind: Kind | "service"; readonly id: string },
  signal: AbortSignal,
): Promise<boolean> {
  try {
    await managers.calls.delete(`/${kind}s/${encodeURIComponent(id)}`, signal);
    return true;
  } catch (error) {
    if (isBeltError(error, "engine.missing")) return false;
    throw error;
  }
}

/** Waits until the tasks of a stack's removed services have stopped, and tells whether they have. */
export async function removedHaveStopped(
  { deps }: Pick<LiveCluster, "deps">,
  {
    managers,
    stack,
    timeoutMs = 120_000,
  }: { readonly managers: OpenSwarm; readonly stack: string; readonly timeoutMs?: number | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  const filters = { label: [`${stackLabel}=${stack}`] };
  // A node that is down never reports the end of its tasks.
  const ready = new Set(managers.observed.nodes.filter(({ status }) => status === "ready").map(({ id }) => id));
  const haveStopped = await poll(
    deps,
    { ms: timeoutMs, what: `the tasks of ${stack} did not stop` },
    signal,
    async () => {
      const [services, tasks] = await Promise.all([
        listServices(managers.calls, filters, signal),
        listTasks(managers.calls, filters, signal),
      ]);
      const left = tasks.filter(
        ({ serviceId, nodeId }) => ready.has(nodeId) && !services.some(({ id }) => id === serviceId),
      );
      return !left.some(({ state }) => state === "running" || state === "starting");
    },
  );
  return haveStopped === true;
}

/** The secrets and configs that beltkit named after their content, and that no revision, service or `coming` spec needs. */
export function unneededIn(live: LiveStack, coming: readonly RawObject[] = []): readonly LiveObject[] {
  const specs = [
    ...coming,
    ...live.revisions.flatMap((revision) => contentOf(revision).services),
    ...[...live.services.values(), ...live.otherServices].flatMap(({ spec, previous = {} }) => [spec, previous]),
  ];
  const needed = new Set(specs.flatMap(referencesIn).map((reference) => objectOf(live, reference)));
  const isOurs = ({ name, labels }: LiveObject): boolean =>
    labels[stackLabel] === live.name && name.endsWith(`_${labels[contentLabel]}`);
  return live.objects.filter((one) => isOurs(one) && !needed.has(one));
}

export async function removeUnneeded(managers: OpenSwarm, live: LiveStack, signal: AbortSignal): Promise<void> {
  await forAll(unneededIn(live), (one) =>
    removeObject(managers, one, signal).catch((error: unknown) => {
      if (!isBeltError(error, "engine.refused")) throw error; // something has just begun to use it
    }),
  );
}

/**
 * Removes a stack's services, waits until their tasks have stopped, and removes its networks, secrets, configs and revisions.
 *
 * @throws BeltError `stack.failed` for what is still in use.
 */
export async function removeStack(
  context: LiveCluster,
  { name, timeoutMs }: { readonly name: string; readonly timeoutMs?: number | undefined },
  signal: AbortSignal,
): Promise<Outcome> {
  requireStackName(name);
  const results = new RunResults(context);
  const managers = await openSwarm(context, signal);
  const live = await readStack(managers, name, signal);
  await requireUnleased(context, { managers, live }, signal);
  const objects = live.objects.filter(({ labels }) => labels[stackLabel] === name);
  if (isReadOnly())
    for (const one of [...live.services.values().map((service) => ({ ...service, kind: "service" })), ...objects])
      emit(context, { event: "note", message: `- ${one.kind} ${one.name}` });
  const [on, work] = [`stack ${name}`, `Remove ${name}`];
  results.changed = live.services.size + objects.length > 0;
  if (results.changed)
    await context.journal.around("update", on, async () => {
      emit(context, { event: "work-started", work });
      await forAll([...live.services.values()], ({ id }) => removeObject(managers, { kind: "service", id }, signal));
      const haveStopped = await removedHaveStopped(context, { managers, stack: name, timeoutMs }, signal);
      const refusals = await forAll(objects, (one) =>
        removeObject(managers, one, signal).then(
          () => [],
          (error: unknown) => {
            if (!isBeltError(error, "engine.refused")) throw error;
            return [
              `the ${one.kind} ${one.name} could not be removed: ${messageOf(error).replace(/^.*? refused DELETE \S+: /, "")}`,
            ];
          },
        ),
      );
      const left = [...(haveStopped ? [] : ["some of its tasks have not stopped yet"]), ...refusals.flat()];
      if (left.length > 0)
        throw new BeltError("stack.failed", [`the services of ${name} are removed, but`, ...left].join("\n"), {
          hint: `Once the tasks have stopped and nothing uses what is left, run again: belt stack rm ${name}`,
        });
      emit(context, { event: "work-finished", work, effect: "changed" });
    });
  await context.journal.closeOpen((intent) => intent.on === on); // of interrupted commands
  return conclude(context, results, [], `belt stack rm ${name}`);
}
