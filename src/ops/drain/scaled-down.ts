import { emit } from "../../core/context.ts";
import type { Engine, SwarmService } from "../../swarm/engine.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { keepingPrevious } from "../../swarm/tasks/temporary-spec.ts";
import { waitFor } from "../../util/async/wait.ts";
import { type Recorder, rewriteAll, stopwatch } from "./service-specs.ts";

/** How long the swarm gets to act on a lower number of replicas, before the spec is written again. */
const repeatMs = 3000;

/**
 * Waits until the swarm wants no more replicas of these services than their specs have. Its attempt to end a task fails if that task
 * changes at the same moment ("update out of sequence"), and it keeps restarting that replica until the spec is written again.
 *
 * @throws BeltError `timeout`
 */
export async function confirmScaledDown(
  context: Recorder,
  { manager, names }: { readonly manager: Pick<Engine, "services" | "tasks">; readonly names: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  if (names.length === 0) return;
  const lasted = stopwatch(context.deps);
  let surplus: readonly SwarmService[] = [];
  const what = (): string => `the swarm did not scale down ${serviceNames(surplus) || names.join(", ")}`;
  await waitFor(context.deps, { ms: 60_000, everyMs: 100, what }, signal, async (inner) => {
    const own = (await manager.services.list(inner)).filter((one) => one.isReplicated && names.includes(one.name));
    // With ended tasks: one that has just failed is about to be replaced.
    const tasks = await manager.tasks.historyOf({ services: own.map(({ id }) => id) }, inner);
    const wanted = Map.groupBy(
      tasks.filter(({ isEnding }) => !isEnding),
      ({ serviceId }) => serviceId,
    );
    surplus = own.filter(({ id, desired }) => new Set(wanted.get(id)?.map(({ slot }) => slot)).size > desired);
    const services = surplus.filter(({ id, version }) => lasted(`${id} ${version}`, true) >= repeatMs);
    for (const { name } of services.filter(({ isOwnersUpdate }) => isOwnersUpdate)) {
      const message = `the swarm missed the scale-down of ${name}, so belt repeats it. To undo that update, use belt rollback ${name}, not docker service rollback`;
      emit(context, { event: "note", message });
    }
    await rewriteAll(context, { manager, services }, keepingPrevious, inner);
    return surplus.length === 0;
  });
}
