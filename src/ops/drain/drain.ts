import { type ClusterContext, emit } from "../../core/context.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Engine, SwarmNode, SwarmTask } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";

/** How long the tasks of a node may take to stop, unless one has a longer grace period. */
const stopMs = 120_000;
/** How long after a task's grace period the managers may take to hear of its end. */
export const reportMs = 30_000;
/** How long a job may run on after a drain. */
const jobMs = 3_600_000;

/** The node that tasks leave, and a manager to ask. */
interface Leaving {
  readonly manager: Pick<Engine, "nodes" | "services" | "tasks">;
  readonly node: SwarmNode;
  /** Whether the node was not drained, and keeps the tasks that were not told to stop. */
  readonly keepsOthers?: boolean;
  /** Whether not to wait for jobs, which no drain stops. */
  readonly skipsJobs?: boolean;
}

/**
 * Waits until a drained node has no tasks left: one that was told to stop has its grace period, and a job runs to its end. A node that
 * is down runs nothing, whatever the swarm still lists for it.
 *
 * @throws BeltError `timeout`, naming the remaining tasks and the reasons, if known.
 */
export async function untilIdle(
  context: Pick<ClusterContext, "deps">,
  { manager, node, keepsOthers = false, skipsJobs = false }: Leaving,
  signal: AbortSignal,
): Promise<void> {
  if (node.status === "down") return;
  const name = machineNameOf(node);
  const remaining = async (inner: AbortSignal): Promise<readonly SwarmTask[]> =>
    (await manager.tasks.list(node.id, inner)).filter(
      ({ isEnding, isJob }) => isEnding || !(keepsOthers || (isJob && skipsJobs)),
    );
  let left = await remaining(signal);
  const wait = async (what: string, ms: number, counts: (task: SwarmTask) => boolean): Promise<void> => {
    if (!left.some(counts)) return;
    const isIdle = async (inner: AbortSignal): Promise<boolean> => {
      left = await remaining(inner);
      if (!left.some(counts)) return true;
      const now = await manager.nodes.get(node.id, inner);
      if (!now || now.status === "down") left = [];
      return left.length === 0;
    };
    await until(context, what, signal, isIdle, { ms }).catch(async (error: unknown) => {
      if (signal.aborted || !isBeltError(error, "timeout")) throw error;
      const names = await serviceNames(manager, signal);
      const tasks = left.map((task) => `${names.get(task.serviceId) ?? task.serviceId} ${whyLeft(task)}`);
      const hint = `Details: belt docker node ps ${node.hostname}.`;
      throw new BeltError("timeout", `${error.message}: ${tasks.join("; ")}`, { hint, cause: error });
    });
  };
  const whose = keepsOthers
    ? `new tasks run elsewhere, but the old ones on ${name}`
    : `${name} was drained, but its tasks`;
  const longestMs = Math.max(stopMs, ...left.map(({ stopGraceMs = 0 }) => stopGraceMs + reportMs));
  await wait(`${whose} did not stop`, longestMs, ({ isJob }) => !isJob);
  if (left.length === 0) return;
  await announceJobs(context, { manager, node }, left, signal);
  await wait(`the jobs on ${name} did not finish`, jobMs, () => true);
}

/** Waits for the migrations on nodes that are to be drained: unlike other jobs, they would be stopped. @throws BeltError `timeout` */
export async function untilMigrated(
  context: Pick<ClusterContext, "deps">,
  { manager, nodes }: Pick<Leaving, "manager"> & { readonly nodes: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<void> {
  const open = nodes.filter(({ status, availability }) => status !== "down" && availability !== "drain");
  const migrationsOn = async (some: readonly SwarmNode[], inner: AbortSignal): Promise<readonly SwarmTask[]> =>
    (await manager.tasks.listOf({ nodes: some.map(({ id }) => id) }, inner)).filter(({ isMigration }) => isMigration);
  const running = await migrationsOn(open, signal);
  for (const node of open) {
    const own = running.filter(({ nodeId }) => nodeId === node.id);
    if (own.length === 0) continue;
    await announceJobs(context, { manager, node }, own, signal);
    const isOver = async (inner: AbortSignal): Promise<boolean> =>
      (await migrationsOn([node], inner)).length === 0 || (await manager.nodes.get(node.id, inner))?.status === "down";
    await until(context, `the migration on ${machineNameOf(node)} did not finish`, signal, isOver, { ms: jobMs });
  }
}

async function announceJobs(
  context: Pick<ClusterContext, "deps">,
  { manager, node }: Leaving,
  tasks: readonly SwarmTask[],
  signal: AbortSignal,
): Promise<void> {
  const names = await serviceNames(manager, signal);
  for (const name of new Set(tasks.map(({ serviceId }) => names.get(serviceId) ?? serviceId))) {
    const message = `waiting up to an hour for the job ${name} to finish. To stop the job now: belt docker service rm ${name}`;
    emit(context, { event: "note", machine: machineNameOf(node), message });
  }
}

/** The names of all services, by their ids. */
export async function serviceNames(
  manager: Pick<Engine, "services">,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  return new Map((await manager.services.list(signal)).map(({ id, name }) => [id, name]));
}

/** The state of a task that does not stop, and the reason, if known. */
function whyLeft({ state, isEnding, isJob, error, stopGraceMs = 0 }: SwarmTask): string {
  const reasons = [
    isJob ? "a drain does not stop jobs" : isEnding ? "shutdown requested" : "shutdown not requested yet",
    ...(stopGraceMs >= stopMs ? [`its stop grace period is ${stopGraceMs / 1000} s`] : []),
    ...(error === "" ? [] : [error]),
  ];
  return `is ${state} (${reasons.join(", ")})`;
}
