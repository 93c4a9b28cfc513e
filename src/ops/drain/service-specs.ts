import type { ClusterContext } from "../../core/context.ts";
import type { Engine, RawObject, ServiceSpecs, SwarmService } from "../../swarm/engine.ts";
import { election } from "../../swarm/managers.ts";
import { type Away, awaySpec, specToRestore } from "../../swarm/tasks/away-spec.ts";
import { isHalfway } from "../../swarm/tasks/moving.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { retry } from "../../util/async/retry.ts";
import { BeltError } from "../../util/errors.ts";

/** How many services are changed at a time. */
const maxAtOnce = 8;
const pollMs = 250;

/** How the journal names a service. */
const ofService = "service ";

/** A manager, for its services. */
type Manager = Pick<Engine, "services" | "tasks">;

/** Records changes to the swarm in the journal. */
export type Recorder = Pick<ClusterContext, "deps" | "journal">;

/** Services to change, and a manager to ask. */
interface Changing {
  readonly manager: Manager;
  readonly services: readonly SwarmService[];
}

/** Moves services' tasks away from nodes, the new ones starting first; {@link restoreSpecs} ends that. */
export async function sendAway(
  context: Recorder,
  { away, ...changing }: Changing & { readonly away: Away },
  signal: AbortSignal,
): Promise<void> {
  await rewriteAll(context, changing, ({ spec }) => awaySpec(spec, away), signal);
}

/**
 * Gives every service its own spec back, including those that an interrupted command left. While the new task of a service is
 * still starting, this waits: its old one would stop.
 *
 * @returns whether there was anything to do.
 * @throws BeltError `timeout` if that takes longer than the deadline; the tasks run on.
 */
export async function restoreSpecs(
  context: Recorder,
  { manager, deadlineMs = 30_000 }: { readonly manager: Manager; readonly deadlineMs?: number },
  signal: AbortSignal,
): Promise<boolean> {
  const { clock } = context.deps;
  let isChanged = false;
  for (const end = clock.elapsed() + deadlineMs; ; await clock.sleep(pollMs, signal)) {
    const answered = <T>(call: () => Promise<T>): Promise<T> => retry(election, context.deps, signal, call);
    const services = await answered(() => manager.services.list(signal));
    const noted = services.filter(({ note }) => note !== "none");
    if (noted.length === 0) {
      await context.journal.closeOpen(({ on }) => on.startsWith(ofService)); // of interrupted commands
      return isChanged;
    }
    isChanged = true;
    const all = await answered(() => manager.tasks.list(undefined, signal));
    const tasks = Map.groupBy(all, ({ serviceId }) => serviceId);
    const waiting = noted.filter(({ id }) => isHalfway(tasks.get(id) ?? []));
    const ready = noted.filter((service) => !waiting.includes(service));
    await rewriteAll(context, { manager, services: ready }, specToRestore, signal);
    if (waiting.length === 0 || clock.elapsed() < end) continue;
    const names = waiting.map(({ name }) => name).join(", ");
    throw new BeltError("timeout", `new tasks are still starting, so these services keep a temporary spec: ${names}`, {
      hint: "Run the same command again to restore them.",
    });
  }
}

/**
 * Replaces services' specs by what `next` makes of the latest ones. If someone else changes a service at the same time, it is read
 * again: neither change is lost.
 */
async function rewriteAll(
  { deps, journal }: Recorder,
  { manager, services }: Changing,
  next: (service: ServiceSpecs) => RawObject | undefined,
  signal: AbortSignal,
): Promise<void> {
  const results = await mapBounded(services, maxAtOnce, ({ id, name }) =>
    journal.around("update", `${ofService}${name}`, () =>
      retry(election, deps, signal, async () => {
        const now = await manager.services.specs(id, signal);
        const spec = now && next(now);
        if (spec) await manager.services.replaceSpec(now, spec, signal);
      }),
    ),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
}
