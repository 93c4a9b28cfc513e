import { emit, type LiveCluster } from "../../core/context.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { whenNodesKnown } from "../../core/observe/known-nodes.ts";
import { cordonLabel } from "../../core/plan/owned-labels.ts";
import { nodeNow } from "../../core/run/node-wait.ts";
import type { Leaving } from "../../core/traffic/traffic.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { Engine, NodeUpdate, SwarmNode, SwarmService, SwarmTask } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { judgeAll, lackingSince, lackText } from "../../swarm/tasks/judge.ts";
import { movesOf } from "../../swarm/tasks/moves.ts";
import { isOwnerUpdating, type SwarmWork, type TaskData, withData } from "../../swarm/tasks/moving.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { bringBack } from "./bring-back.ts";
import { type Followed, followTasks } from "./follow-work.ts";
import { releaseReturned } from "./held-services.ts";
import {
  beginMs,
  excludeNodes,
  longDelayMs,
  type Recorder,
  type Restored,
  restoreSpecs,
  stopwatch,
} from "./service-specs.ts";

/** How long new tasks may take to run elsewhere, unless the user says otherwise. */
const startDeadlineMs = 300_000;
/** How long a task may find no suitable node before it counts as stuck: nodes may have just joined. */
const pendingMs = 15_000;
/** How long after its delay an update may do nothing, before it is restarted. */
const overdueMs = 5_000;

/** For how many services an error gives the reason why their tasks did not move. */
const mostExplained = 10;

type Mover = Recorder & Pick<LiveCluster, "spec">;

/** The nodes to evacuate, and a manager to ask. */
export interface Evacuation {
  readonly manager: Pick<Engine, "nodes" | "services" | "tasks">;
  readonly nodes: readonly SwarmNode[];
  /** Whether to drain the nodes even if new tasks do not start elsewhere. */
  readonly force: boolean;
  /** Whether the nodes get tasks again after the change. */
  readonly returns?: boolean | undefined;
  /** How long new tasks may take to start, in milliseconds; 5 minutes by default. */
  readonly deadlineMs?: number;
  /** Moves only so many tasks of one service; all that can start elsewhere first by default. */
  readonly only?: { readonly id: string; readonly tasks: number };
  /** The data of the tasks there. Tasks with data do not start elsewhere first; on nodes that are missing, their specs decide. */
  readonly data?: TaskData;
  /** Why the nodes leave service, and with it the balancer and the DNS records; absent if only tasks move. */
  readonly reason?: Leaving["reason"];
  /** Drains them, once nothing is left there that can start elsewhere first. */
  readonly drain: () => Promise<void>;
}

/**
 * Drains nodes without stopping a replicated service's task before a new one runs elsewhere. Each service gets one update that
 * keeps its tasks off all these nodes; once they have moved, it gets its own spec back, and the nodes are drained.
 * Tasks that cannot start elsewhere first stop with the drain. After an interruption, the next call continues.
 *
 * @throws BeltError `timeout` if new tasks do not start: then their old ones run on, and the nodes are as before.
 */
export async function evacuate(context: Mover, evacuation: Evacuation, signal: AbortSignal): Promise<void> {
  const { manager, force, deadlineMs = startDeadlineMs, reason } = evacuation;
  const takeOut = async (movesTasks: boolean) =>
    reason && (await trafficOf(context)?.takeOut({ of: evacuation.nodes, reason, force, movesTasks }, signal));
  const drain = async (): Promise<void> => {
    await takeOut(false).catch(async (error: unknown) => {
      await reopen(context, { manager, nodes }, signal).catch(() => signal.throwIfAborted());
      throw error;
    });
    await evacuation.drain();
  };
  const nodes = evacuation.nodes.filter(({ status, availability }) => status !== "down" && availability !== "drain");
  await takeOut(true);
  try {
    await restoreSpecs(context, { manager, deadlineMs }, signal); // left by an interrupted command
    if (nodes.length > 0) await moveTasks(context, { ...evacuation, nodes, deadlineMs }, signal);
    await restoreSpecs(context, { manager }, signal); // the nodes are paused, so no task comes back
  } catch (error) {
    if (signal.aborted || !isBeltError(error, "timeout")) throw error;
    if (!force) {
      await reopen(context, { manager, nodes }, signal).catch(() => signal.throwIfAborted());
      throw error;
    }
    const consequence = evacuation.returns
      ? "the old tasks are stopped until their machine is back"
      : "continuing anyway";
    emit(context, { event: "note", message: `${error.message}; ${consequence}` });
    await drain();
    await restoreSpecs(context, { manager }, signal);
    return;
  }
  await drain();
}

/** Changes nodes as they are now, one after another; `change` returns nothing for a node that can stay as it is. */
export async function changeEach(
  context: Recorder,
  { manager, nodes }: Pick<Evacuation, "manager" | "nodes">,
  change: (now: SwarmNode) => NodeUpdate | undefined,
  signal: AbortSignal,
): Promise<void> {
  for (const node of nodes)
    await despiteConflicts(async () => {
      const now = await nodeNow(manager, node, signal);
      const update = change(now);
      if (update)
        await context.journal.around("update", machineNameOf(node), () => manager.nodes.update(now, update, signal));
    });
}

/** Keeps new tasks off a node, and notes that for {@link unpaused}. */
function paused({ availability, labels }: SwarmNode): NodeUpdate | undefined {
  if (availability !== "active") return undefined;
  return { availability: "pause", labels: { ...labels, [cordonLabel]: availability } };
}

/** The end of the cordon label on a node that is drained only while its engine stops. */
export const stoppingMark = " stopping";

/** The end of the cordon label on a node that is paused because no container runs there. */
const unfitMark = " unfit";

/** Keeps new tasks off a node that runs no containers. */
export function pausedAsUnfit({ availability, labels }: SwarmNode): NodeUpdate | undefined {
  if (availability !== "active") return undefined;
  return { availability: "pause", labels: { ...labels, [cordonLabel]: `${availability}${unfitMark}` } };
}

/** Whether a node is paused by {@link pausedAsUnfit}. */
export function isUnfit({ labels }: SwarmNode): boolean {
  return labels[cordonLabel]?.endsWith(unfitMark) === true;
}

/** Lets tasks onto a node again that {@link evacuate} paused, or that was drained while its engine stopped. */
export function unpaused({
  availability,
  labels: { [cordonLabel]: before, ...labels },
}: SwarmNode): NodeUpdate | undefined {
  if (availability === "drain" && before?.endsWith(stoppingMark))
    return { availability: before.startsWith("pause") ? "pause" : "active", labels };
  return availability === "pause" && before !== undefined ? { availability: "active", labels } : undefined;
}

/**
 * Ends what an interrupted command began: services get their own specs back, and tasks come onto the nodes again that it paused.
 * Tasks that it stopped run again. Services that were tied to stopped nodes are released if those are back.
 *
 * @param seen the nodes, if they were listed a moment ago.
 * @returns whether there was anything to do.
 */
export async function endInterrupted(
  context: LiveCluster,
  { manager, seen }: Pick<Evacuation, "manager"> & { readonly seen?: readonly SwarmNode[] | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  const list = seen ?? (await manager.nodes.list(signal));
  const nodes = list.filter((node) => unpaused(node) && !isUnfit(node));
  const { isChanged, hasHolds } = await reopen(context, { manager, nodes }, signal);
  const hasStarted = await bringBack(context, { manager, nodes: list }, signal);
  return (hasHolds && (await releaseReturned(context, manager, signal))) || isChanged || hasStarted;
}

/** Restores all services, and then the nodes that none excludes: on an active node, tasks would stop that are still moving. */
export async function reopen(
  context: Recorder,
  { manager, nodes: all }: Pick<Evacuation, "manager" | "nodes">,
  signal: AbortSignal,
): Promise<Restored> {
  const restored = await restoreSpecs(context, { manager }, signal);
  const nodes = all.filter(({ id }) => !restored.excluded.has(id));
  await changeEach(context, { manager, nodes }, unpaused, signal);
  return { ...restored, isChanged: restored.isChanged || nodes.length > 0 };
}

/** Sends services away from the nodes until no task is left there that could start elsewhere first. */
async function moveTasks(
  context: Mover,
  evacuation: Evacuation & { readonly deadlineMs: number },
  signal: AbortSignal,
): Promise<void> {
  const { manager, nodes, only, deadlineMs, data = new Map() } = evacuation;
  const leaving = new Set(nodes.map(({ id }) => id));
  const lasted = stopwatch(context.deps);
  /** How often each service was sent away. */
  const sent = new Map<string, number>();
  let isPaused = false;
  let staying: number | undefined; // how many tasks may stay where only some move
  let first: SwarmWork | undefined;
  let work: SwarmWork;
  let byService = new Map<string, SwarmTask[]>();
  const readTasks = followTasks(context, manager, { leaving });
  let moving: readonly SwarmService[] = [];
  const failure = (services: readonly SwarmService[], what: string) =>
    notStarted(evacuation, { before: first ?? work, now: work, services, what }, signal);

  /** Whether a service needs a write now: its first, or one that restarts our update. */
  const isDue = (service: SwarmService): boolean => {
    const { id, note, update, version, isOwnersUpdate, updateDelayMs = 0 } = service;
    const tasks = (byService.get(id) ?? []).filter(({ isEnding }) => !isEnding);
    const isCalm = !isOwnerUpdating(service) && tasks.every(({ state }) => state === "running");
    const there = tasks.filter(({ nodeId }) => leaving.has(nodeId)).length;
    const calmMs = lasted(`calm ${id} ${version} ${tasks.length} ${there}`, isCalm);
    if (note === "none" && !sent.has(id)) return update === "none";
    if (note !== "current" || isOwnersUpdate) return lasted(`over ${id}`, update === "none") >= beginMs;
    // The update waits for a task whose node has died, or rests for a delay that may be hours. Never write as a batch begins.
    return calmMs >= (updateDelayMs < longDelayMs ? updateDelayMs + overdueMs : longDelayMs - overdueMs);
  };

  /** Does what is due, and tells how many tasks have yet to leave. */
  const step = async (): Promise<number> => {
    work = await readWork(context, { manager, readTasks }, signal);
    byService = Map.groupBy(work.tasks, ({ serviceId }) => serviceId);
    first ??= work;
    const left = new Map<string, number>();
    for (const { id, how, tasks } of movesOf(withData(work, data), leaving)) {
      if ((how !== "starts-first" && !sent.has(id)) || (only && only.id !== id)) continue;
      staying ??= only ? tasks - only.tasks : 0;
      if (tasks > staying) left.set(id, tasks - staying);
    }
    moving = work.services.filter(({ id }) => left.has(id));
    const stuck = moving.filter((service) => {
      const { id, update, note, isRollback } = service;
      const waits = (byService.get(id) ?? []).some(({ state, nodeId }) => state === "pending" && nodeId === "");
      const isPending = lasted(`pending ${id}`, waits && !isOwnerUpdating(service)) >= pendingMs;
      return sent.has(id) && (update === "paused" || (note === "current" ? isPending : isRollback));
    });
    if (stuck.length > 0) throw await failure(stuck, "fail to start on other nodes");
    const due = moving.filter(isDue);
    // On an active node, the managers stop a task at once that its service's constraints no longer allow there.
    if (!isPaused && due.length > 0) await changeEach(context, { manager, nodes }, paused, signal);
    isPaused ||= due.length > 0;
    for (const [again, services] of Map.groupBy(due, ({ id }) => sent.get(id) ?? 0)) {
      const exclusion = {
        nodeIds: [...leaving],
        tasks: only ? (left.get(only.id) ?? 1) : 0,
        ...(again > 0 && { again }),
      };
      for (const id of await excludeNodes(context, { manager, services, exclusion }, signal)) sent.set(id, again + 1);
    }
    return left.values().reduce((sum, tasks) => sum + tasks, 0);
  };

  const what = () => `new tasks are not running on other nodes yet: ${serviceNames(moving)}`;
  // Services move at their own pace, so each task that has left resets the deadline.
  for (let left = await step(); left > 0;) {
    const fewer = await poll(context.deps, { ms: deadlineMs, everyMs: 250, what }, signal, async () => {
      const now = await step();
      return now < left ? now : undefined;
    });
    if (fewer === undefined) throw await failure(moving, `did not start on other nodes within ${deadlineMs / 1000} s`);
    left = fewer;
  }
}

/** Everything that decides where tasks may run, once the managers know it. */
export async function readWorkload(
  context: Pick<Recorder, "deps">,
  manager: Evacuation["manager"],
  signal: AbortSignal,
): Promise<NodesWork> {
  return await readWork(context, { manager, readTasks: (_, inner) => manager.tasks.list(undefined, inner) }, signal);
}

/** {@link readWorkload} for a question about leaving nodes: tasks that have no bearing on theirs may be missing. */
export async function readWorkloadOf(
  context: Pick<Mover, "deps" | "spec">,
  { manager, ...followed }: Pick<Evacuation, "manager"> & Followed,
  signal: AbortSignal,
): Promise<NodesWork> {
  return await readWork(context, { manager, readTasks: followTasks(context, manager, followed) }, signal);
}

type NodesWork = Omit<SwarmWork, "nodes"> & { readonly nodes: readonly SwarmNode[] };

async function readWork(
  context: Pick<Recorder, "deps">,
  { manager, readTasks }: Pick<Evacuation, "manager"> & { readonly readTasks: ReturnType<typeof followTasks> },
  signal: AbortSignal,
): Promise<NodesWork> {
  const read = async () => {
    const listed = manager.services.list(signal);
    const [services, tasks, nodes] = await Promise.all([listed, readTasks(listed, signal), manager.nodes.list(signal)]);
    return { services, tasks, nodes };
  };
  return await whenNodesKnown(context, read, ({ nodes }) => nodes, signal);
}

/** Services whose tasks did not move, and the swarm before and after the attempt. */
interface Failed {
  readonly services: readonly SwarmService[];
  readonly what: string;
  readonly before: SwarmWork;
  readonly now: SwarmWork;
}

async function notStarted(
  { manager, nodes, only }: Evacuation,
  { services, what, before, now }: Failed,
  signal: AbortSignal,
): Promise<BeltError> {
  const reasons = services.slice(0, mostExplained).map(async (service) => {
    const error = await manager.tasks.lastError(service.id, signal);
    const state = service.update === "paused" ? "failed" : "is running";
    const facts = [
      isOwnerUpdating(service) && service.isOwnersUpdate && `an update by someone else ${state}`,
      error,
    ].filter(Boolean);
    return facts.length === 0 ? service.name : `${service.name} (${facts.join(": ")})`;
  });
  const rest = services.length > mostExplained ? [serviceNames(services.slice(mostExplained))] : [];
  const leaving = new Set(nodes.map(({ id }) => id));
  const there = ({ tasks }: SwarmWork): number =>
    tasks.filter(({ nodeId, isEnding }) => !isEnding && leaving.has(nodeId)).length;
  const read = Map.groupBy(before.tasks, ({ serviceId }) => serviceId);
  const runs = ({ state, isEnding }: SwarmTask): boolean => state === "running" && !isEnding;
  const ran = before.services.map(({ id, running }) => [id, read.get(id)?.filter(runs).length ?? running] as const);
  const lacks = lackingSince(new Map(ran), judgeAll(await readEvidence(manager, signal)));
  const intact =
    there(now) < there(before)
      ? "Some tasks have already moved; no service is missing replicas."
      : "No task was stopped.";
  const broken = services.find((one) => one.update === "paused" && one.isOwnersUpdate);
  const names = compressNames(nodes.map(machineNameOf));
  // Tasks that only change their place gain nothing if they stop first.
  const wayOut = broken
    ? `To undo that update: belt rollback ${broken.name}`
    : only
      ? "Repair the service, or rebalance only other services: belt rebalance SERVICE"
      : `To stop the old tasks anyway: ${quoteCommand(["belt", "evacuate", names, "--force"])}`;
  return new BeltError("timeout", `new tasks ${what}: ${[...(await Promise.all(reasons)), ...rest].join(", ")}`, {
    hint: `${lacks.length > 0 ? `Now ${lackText(lacks)}.` : intact} ${wayOut}`,
  });
}
