import { type LiveCluster, reach } from "../../core/context.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Judged } from "../../swarm/tasks/judge.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import type { Found } from "./find-recovery.ts";

/**
 * The ids of the services that have a running container before a recovery. Tasks run on without a manager, so the engines are asked:
 * those of machines that the recovery leaves alone, and only as many as answer soon.
 */
export async function runningServices(
  context: LiveCluster,
  { observed, recovery }: Found,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  if (recovery.steps.length === 0) return ids;
  const unwell = new Set([
    ...givenUp,
    ...recovery.steps.flatMap(({ action, name }) => (action === "lead" ? [] : name)),
  ]);
  const machines = [...machinesIn(observed).values()].filter(
    ({ name, state }) => state.kind === "running" && !unwell.has(name),
  );
  const deadline = { ms: readingDeadlineMs, what: "not all engines listed their containers" };
  await withDeadline(deadline, context.deps.clock, signal, (inner) =>
    mapBounded(machines, maxQueriesAtOnce, async (machine) => {
      inner.throwIfAborted();
      const { engine } = await reach(context, machine, inner);
      for (const { isRunning, labels } of await engine.storage.containers(inner)) {
        const id = labels["com.docker.swarm.service.id"];
        if (isRunning && id !== undefined) ids.add(id);
      }
    }),
  ).catch(() => signal.throwIfAborted());
  return ids;
}

/** The error for services that ran before a recovery and run nowhere after it. */
export function stoppedError(stopped: readonly Judged[]): BeltError {
  const lines = stopped.map(({ service, reason }) => `${service.name} ran before, but runs no task now: ${reason}`);
  return new BeltError("swarm.unverified", `the swarm is back; ${lines.join("; ")}`, {
    hint: "Correct what keeps the tasks from starting.",
  });
}
