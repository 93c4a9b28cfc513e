import { answerDeadlineMs, type LiveCluster } from "../../core/context.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { mustRunScript, type Script } from "../../core/hosts/steps/script.ts";
import { findRoot } from "../../core/hosts/swarm-state.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Judged } from "../../swarm/tasks/judge.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import type { Found } from "./find-recovery.ts";

/** A process names its container in its control group, and the container's record names the service. */
const script: Script = {
  title: "list the services that have processes",
  readOnly: true,
  text: `${findRoot}
cd "$root/containers" 2>/dev/null || return 0
grep -hsoE '[0-9a-f]{64}' /proc/[0-9]*/cgroup | sort -u | sed 's|$|/config.v2.json|' |
  xargs -r grep -hsoE '"com.docker.swarm.service.id":"[^"]+"' | cut -d '"' -f 4 | while read -r id; do say service "$id"; done`,
};

/**
 * The ids of the services that have a running container before a recovery. Containers run on without a manager, and under an engine
 * that hangs, so the kernels are asked: as many as answer soon.
 */
export async function runningServices(
  context: LiveCluster,
  { observed, recovery }: Found,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  if (recovery.steps.length === 0) return ids;
  const machines = [...machinesIn(observed).values()].filter(
    ({ name, state }) => state.kind === "running" && !givenUp.has(name),
  );
  const ask = async (machine: Machine, inner: AbortSignal): Promise<void> => {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, inner);
    for (const id of (await mustRunScript(connection, script, inner)).get("service") ?? []) ids.add(id);
  };
  const deadline = { ms: readingDeadlineMs, what: "not all machines listed their containers" };
  await withDeadline(deadline, context.deps.clock, signal, (inner) =>
    mapBounded(machines, maxQueriesAtOnce, (machine) => ask(machine, inner).catch(() => inner.throwIfAborted())),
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
