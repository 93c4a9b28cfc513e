import { answerDeadlineMs, emit, type LiveCluster } from "../../core/context.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { managerNow, managerOnceBack } from "../../core/observe/manager-client.ts";
import { beforeCordon, cordonLabel } from "../../core/plan/owned-labels.ts";
import type { Machine } from "../../providers/provider.ts";
import type { ManagerApi, NodeUpdate, SwarmNode, SwarmTask } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { withProgress } from "../../util/async/wait.ts";
import { messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { noteRunning } from "./bring-back.ts";
import { reportMs, serviceNames, untilIdle } from "./drain.ts";
import { changeEach, stoppingMark } from "./move-tasks.ts";

/** How long an engine that stops gives its containers after their stop signal, whatever their services ask for. */
const engineGraceMs = 10_000;

/** Machines whose engines are about to stop. */
export interface Stopping {
  readonly targets: readonly { readonly machine?: Machine | undefined; readonly node?: SwarmNode | undefined }[];
  /** A manager to ask, if the caller has one. */
  readonly manager?: ManagerApi | undefined;
  /** Whether the swarm has no quorum after the work: drained nodes then stay so until `belt start`. */
  readonly losesQuorum?: boolean;
}

/**
 * Does work that stops engines, such as a power-off, after their tasks have had their own grace periods. Nodes with a task that needs
 * more than the engine gives are drained for that time: the swarm then stops each task in its own way, starts none there, and keeps
 * the containers with their volumes. Behind a balancer or DNS records, the same holds for tasks on the routing mesh: only a task that
 * the swarm stops leaves the mesh of the other nodes before its stop signal. Other nodes are left alone.
 *
 * A broken machine must still be stoppable, so what cannot be asked or does not stop in time only gets a note.
 */
export async function withTasksStopped<T>(
  context: LiveCluster,
  { targets: all, manager: known, losesQuorum = false }: Stopping,
  work: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const targets = all.flatMap(({ machine, node }) => (node?.status === "ready" ? [{ machine, node }] : []));
  if (targets.length === 0) return await work();
  const warn = (consequence: string) => (error: unknown) => {
    signal.throwIfAborted();
    emit(context, { event: "note", message: `${messageOf(error)}; ${consequence}` });
  };
  /** The nodes that are drained here, as they were before. */
  const drained = new Map<string, SwarmNode>();
  const drain = (now: SwarmNode): NodeUpdate | undefined => {
    if (now.availability === "drain") return undefined;
    drained.set(now.id, now);
    const note = `${(beforeCordon(now) ?? now).availability}${stoppingMark}`;
    return { availability: "drain", labels: { ...now.labels, [cordonLabel]: note } };
  };
  const stop = async (): Promise<void> => {
    const manager = known ?? (await managerNow(context, signal));
    const only = targets.length === 1 ? targets[0]?.node.id : undefined;
    const hasClients = !losesQuorum && (context.spec.balancer ?? context.spec.dns) !== undefined;
    const [tasks, services] = await Promise.all([
      manager.tasks.list(only, signal),
      hasClients ? manager.services.list(signal) : [],
      noteRunning(context, { manager, nodes: targets.map(({ node }) => node) }, signal).catch(
        warn("tasks that the swarm does not restart may stay down"),
      ),
    ]);
    const slow = Map.groupBy(tasks.filter(needsGrace), ({ nodeId }) => nodeId);
    const meshed = new Set(services.flatMap(({ id, meshPorts }) => (meshPorts ? id : [])));
    const inMesh = new Set(tasks.flatMap(({ serviceId, nodeId }) => (meshed.has(serviceId) ? nodeId : [])));
    const due = targets.filter(({ node }) => slow.has(node.id) || inMesh.has(node.id));
    if (due.length === 0) return;
    const names = await serviceNames(manager, signal);
    await changeEach(context, { manager, nodes: due.map(({ node }) => node) }, drain, signal);
    const stopped = due.flatMap(({ machine, node }) => {
      const own = slow.get(node.id) ?? [];
      const periods = new Set(own.map((task) => `${names.get(task.serviceId)} (${graceSeconds(task)} s)`));
      const message = `stopping tasks with their own grace period first: ${[...periods].join(", ")}`;
      if (own.length > 0) emit(context, { event: "note", machine: machineNameOf(node), message });
      const jobs = own.filter(({ isJob }) => isJob);
      return [
        untilIdle(context, { manager, node, skipsJobs: true }, signal),
        ...(machine && jobs.length > 0 ? [stopJobs(context, machine, jobs, signal)] : []),
      ];
    });
    for (const result of await Promise.allSettled(stopped)) if (result.status === "rejected") throw result.reason;
  };
  await stop().catch(warn(`the engine gives the remaining tasks ${engineGraceMs / 1000} s to stop`));
  const nodes = [...drained.values()];
  const names = compressNames(nodes.map(machineNameOf));
  const restore = ({ id, labels: { [cordonLabel]: _, ...labels } }: SwarmNode): NodeUpdate | undefined => {
    const before = drained.get(id);
    const note = before?.labels[cordonLabel];
    return before && { availability: before.availability, labels: note ? { ...labels, [cordonLabel]: note } : labels };
  };
  try {
    return await work();
  } finally {
    if (nodes.length > 0 && losesQuorum)
      emit(context, {
        event: "note",
        message: `these nodes stay drained until belt start, belt recover or belt up restores the quorum: ${names}`,
      });
    else if (nodes.length > 0 && !signal.aborted)
      // The manager of before may have been restarted, and have another address.
      await managerOnceBack(context, signal)
        .then((manager) => changeEach(context, { manager, nodes }, restore, signal))
        .catch(warn(`these nodes stay drained until you run belt up: ${names}`));
  }
}

function needsGrace({ stopGraceMs = 0 }: SwarmTask): boolean {
  return stopGraceMs > engineGraceMs;
}

function graceSeconds({ stopGraceMs = 0 }: SwarmTask): number {
  return Math.ceil(stopGraceMs / 1000);
}

/** No drain stops a job, so the machine's own engine is told to. */
async function stopJobs(
  { deps, sessions }: LiveCluster,
  machine: Machine,
  jobs: readonly SwarmTask[],
  signal: AbortSignal,
): Promise<void> {
  const text = `while [ $# -gt 0 ]; do
  for id in $(docker ps -q --filter "label=com.docker.swarm.service.id=$1"); do docker stop -t "$2" "$id" & done
  shift 2
done
wait`;
  const args = jobs.flatMap((job) => [job.serviceId, String(graceSeconds(job))]);
  const ms = Math.max(...jobs.map(graceSeconds)) * 1000 + reportMs;
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  await withProgress(deps, { ms, what: `the jobs on ${machine.name} did not stop` }, signal, () =>
    mustRunScript(connection, { title: "stop jobs", text, args, deadlineMs: ms }, signal),
  );
}
