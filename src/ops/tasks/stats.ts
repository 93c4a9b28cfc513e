import { z } from "zod";
import { type EngineContext, reach } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { containerPath, machineOfTask, type NamedTask, selectTasks } from "./select.ts";

/** What a running task uses. Traffic and disk bytes are totals since its start. */
export interface TaskUsage {
  readonly id: string;
  readonly name: string;
  readonly node: string;
  /** Over about a second; 100 is one processor. */
  readonly cpuPercent: number;
  /** Without the file cache that the kernel can drop. */
  readonly memoryBytes: number;
  /** Its limit, or the memory of its machine. */
  readonly memoryLimitBytes: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly processes: number;
}

/** A node that did not give what was asked of it. */
export interface NodeFailure {
  readonly node: string;
  readonly message: string;
}

/** What tasks use, and the nodes whose tasks are missing from that. */
export interface TaskStats {
  readonly tasks: readonly TaskUsage[];
  readonly failures: readonly NodeFailure[];
}

const sampleMs = 1000;
const mostNodesAtOnce = 64;

/** Takes two samples of each running task, from its own node. */
export async function taskStats(
  context: EngineContext,
  swarm: OpenSwarm,
  names: readonly string[],
  signal: AbortSignal,
): Promise<TaskStats> {
  const running = (await selectTasks(swarm, names, signal)).filter(({ state }) => state === "running");
  const nodes = [...Map.groupBy(running, ({ nodeName }) => nodeName)];
  const usage = new Map<NamedTask, TaskUsage>();
  const asked = await mapBounded(nodes, mostNodesAtOnce, ([node, tasks]) => {
    const late = { ms: 2 * readingDeadlineMs + sampleMs + 250 * tasks.length, what: `${node} did not answer` };
    const measure = async (task: NamedTask, inner: AbortSignal): Promise<void> => {
      const { calls } = await reach(context, machineOfTask(task), inner, readingDeadlineMs);
      // Unlike the engine's own pair of samples, this does not occupy a stream for the second in between.
      const sample = () => calls.get(`${containerPath(task)}/stats?stream=0&one-shot=1`, sampleSchema, inner);
      try {
        const before = await sample();
        await context.deps.clock.sleep(sampleMs, inner);
        const after = await sample();
        if (after.memory_stats?.limit)
          usage.set(task, { id: task.id, name: task.name, node, ...usageOf(before, after) });
      } catch (error) {
        if (!isBeltError(error, "engine.missing")) throw error; // it has ended meanwhile
      }
    };
    return withDeadline(late, context.deps.clock, signal, (inner) =>
      Promise.all(tasks.map((task) => measure(task, inner))),
    );
  });
  signal.throwIfAborted();
  return {
    tasks: running.flatMap((task) => usage.get(task) ?? []),
    failures: nodes.flatMap(([node], index) => {
      const result = asked[index];
      return result?.status === "rejected" ? { node, message: messageOf(result.reason) } : [];
    }),
  };
}

const count = z.number().default(0);

/** `GET /containers/{id}/stats`. A container that has stopped has none of the numbers. */
const sampleSchema = z.object({
  read: z.string(),
  cpu_stats: z.object({ cpu_usage: z.object({ total_usage: count }).nullish() }).nullish(),
  memory_stats: z.object({ usage: count, limit: count, stats: z.record(z.string(), z.number()).nullish() }).nullish(),
  networks: z.record(z.string(), z.object({ rx_bytes: count, tx_bytes: count })).nullish(),
  blkio_stats: z
    .object({ io_service_bytes_recursive: z.array(z.object({ op: z.string(), value: count })).nullish() })
    .nullish(),
  pids_stats: z.object({ current: count }).nullish(),
});

type Sample = z.output<typeof sampleSchema>;

/** The usage between two samples. Pure. */
export function usageOf(before: Sample, after: Sample): Omit<TaskUsage, "id" | "name" | "node"> {
  const cpuMs = ({ cpu_stats }: Sample): number => (cpu_stats?.cpu_usage?.total_usage ?? 0) / 1e6;
  const share = (cpuMs(after) - cpuMs(before)) / (Date.parse(after.read) - Date.parse(before.read));
  const { usage = 0, limit = 0, stats } = after.memory_stats ?? {};
  const cached = stats?.["total_inactive_file"] ?? stats?.["inactive_file"] ?? 0; // cgroup v1, then v2
  const networks = Object.values(after.networks ?? {});
  const disks = after.blkio_stats?.io_service_bytes_recursive ?? [];
  const diskBytes = (kind: string): number =>
    sum(disks.map(({ op, value }) => (op.toLowerCase() === kind ? value : 0)));
  return {
    cpuPercent: share > 0 && Number.isFinite(share) ? Math.round(share * 1000) / 10 : 0,
    memoryBytes: Math.max(0, usage - cached),
    memoryLimitBytes: limit,
    receivedBytes: sum(networks.map(({ rx_bytes }) => rx_bytes)),
    sentBytes: sum(networks.map(({ tx_bytes }) => tx_bytes)),
    readBytes: diskBytes("read"),
    writtenBytes: diskBytes("write"),
    processes: after.pids_stats?.current ?? 0,
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((all, one) => all + one, 0);
}
