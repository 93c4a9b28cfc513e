import type { Machine } from "../../providers/provider.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { answerDeadlineMs, type EngineContext } from "../context.ts";
import { maxQueriesAtOnce } from "../data/local-volumes.ts";
import { field, mustRunScript, type Script } from "../hosts/steps/script.ts";
import { findRoot } from "../hosts/swarm-state.ts";
import { readingDeadlineMs } from "./query-swarm.ts";

/** A task whose container has a process. */
export interface RunningTask {
  readonly id: string;
  readonly serviceId: string;
  /** How long the container has been up by its machine's clock, in milliseconds. */
  readonly upMs: number;
}

/** A process names its container in its control group, and the container's record names the task. */
const script: Script = {
  title: "list the tasks that have processes",
  readOnly: true,
  text: `${findRoot}
cd "$root/containers" 2>/dev/null || return 0
grep -hsoE '[0-9a-f]{64}' /proc/[0-9]*/cgroup | sort -u | sed 's|$|/config.v2.json|' |
  xargs -r grep -HsoE '"(StartedAt|com.docker.swarm.(service|task).id)":"[^"]+"' | while read -r line; do say found "$line"; done
say now "$(date +%s)"`,
};

/**
 * The tasks that run on machines. Containers run on without a manager, and under an engine that hangs, so the kernels are asked: as
 * many as answer soon.
 */
export async function runningTasks(
  context: EngineContext,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly RunningTask[]> {
  const tasks: RunningTask[] = [];
  const ask = async (machine: Machine, inner: AbortSignal): Promise<void> => {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, inner);
    const fields = await mustRunScript(connection, script, inner);
    tasks.push(...tasksIn(fields.get("found") ?? [], Number(field(fields, "now")) * 1000));
  };
  const deadline = { ms: readingDeadlineMs, what: "not all machines listed their containers" };
  await withDeadline(deadline, context.deps.clock, signal, (inner) =>
    mapBounded(machines, maxQueriesAtOnce, (machine) => ask(machine, inner).catch(() => inner.throwIfAborted())),
  ).catch(() => signal.throwIfAborted());
  return tasks;
}

/** @param lines such as `ID/config.v2.json:"StartedAt":"2026-01-01T00:00:00Z"`. */
function tasksIn(lines: readonly string[], nowMs: number): readonly RunningTask[] {
  return [...Map.groupBy(lines, (line) => line.split("/")[0]).values()].flatMap((record) => {
    const read = (key: string): string | undefined => record.find((line) => line.includes(`${key}":`))?.split('"')[3];
    const [id, serviceId] = [read("task.id"), read("service.id")];
    return id && serviceId ? [{ id, serviceId, upMs: nowMs - Date.parse(read("StartedAt") ?? "") }] : [];
  });
}
