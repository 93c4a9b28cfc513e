import { emit } from "../../core/context.ts";
import { onceClear } from "../../core/observe/once-clear.ts";
import { cordonLabel } from "../../core/plan/owned-labels.ts";
import { nodeNow } from "../../core/run/node-wait.ts";
import type { Engine, NodeUpdate, SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { election } from "../../swarm/managers.ts";
import { movesOf } from "../../swarm/tasks/moves.ts";
import { isOverdue, type SwarmWork, type TaskData, withData } from "../../swarm/tasks/moving.ts";
import { retry } from "../../util/async/retry.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type Recorder, restoreSpecs, sendAway } from "./service-specs.ts";

/** How long new tasks may take to run elsewhere, unless the user says otherwise. */
const startDeadlineMs = 300_000;
/** How long a task may find no suitable node before it counts as stuck: nodes may have just joined. */
const pendingMs = 15_000;
/** How long an update may leave old tasks beside new ones that run, until it is begun anew. */
const idleMs = 5_000;
const pollMs = 250;
/** After how long the user is told what a command waits for. */
const quietMs = 10_000;

/** The nodes to evacuate, and a manager to ask. */
export interface Evacuation {
  readonly manager: Pick<Engine, "nodes" | "services" | "tasks">;
  readonly nodes: readonly SwarmNode[];
  /** Whether to drain the nodes even if new tasks do not start elsewhere. */
  readonly force: boolean;
  /** How long new tasks may take to start, in milliseconds; 5 minutes by default. */
  readonly deadlineMs?: number;
  /** Moves only so many tasks of one service; all that can start elsewhere first by default. */
  readonly only?: { readonly id: string; readonly tasks: number };
  /** The data of the tasks there. Tasks with data do not start elsewhere first; on nodes that are missing, their specs decide. */
  readonly data?: TaskData;
  /** Drains them, once nothing is left there that can start elsewhere first. */
  readonly drain: () => Promise<void>;
}

/**
 * Drains nodes without stopping a replicated service's task before a new one runs elsewhere. Each service gets one update that
 * keeps its tasks off all these nodes; once they have moved, it gets its own spec back, and the nodes are drained.
 * Tasks that cannot start elsewhere first stop with the drain. After an interruption, the next call continues.
 *
 * @throws BeltError `timeout` if new tasks do not start: then no task was stopped, and the nodes are as before.
 */
export async function evacuate(context: Recorder, wanted: Evacuation, signal: AbortSignal): Promise<void> {
  const { manager, force, deadlineMs = startDeadlineMs, drain } = wanted;
  const nodes = wanted.nodes.filter(({ status, availability }) => status !== "down" && availability !== "drain");
  try {
    await restoreSpecs(context, { manager, deadlineMs }, signal); // left by an interrupted command
    if (nodes.length > 0) await moveTasks(context, { ...wanted, nodes, deadlineMs }, signal);
    await restoreSpecs(context, { manager }, signal); // the nodes are paused, so no task comes back
  } catch (error) {
    if (signal.aborted || !isBeltError(error, "timeout")) throw error;
    if (!force) {
      const restored = restoreSpecs(context, { manager }, signal);
      await restored.then(
        () => changeEach(context, { manager, nodes }, unpaused, signal),
        () => signal.throwIfAborted(),
      );
      throw error;
    }
    emit(context, { event: "note", message: `${error.message}; continuing anyway` });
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
    await retry(election, context.deps, signal, async () => {
      const now = await nodeNow(manager, node, signal);
      const update = change(now);
      if (update)
        await context.journal.around("update", node.hostname, () => manager.nodes.update(now, update, signal));
    });
}

/** Keeps new tasks off a node, and notes that for {@link unpaused}. */
function paused({ availability, labels }: SwarmNode): NodeUpdate | undefined {
  if (availability !== "active") return undefined;
  return { availability: "pause", labels: { ...labels, [cordonLabel]: availability } };
}

/** The end of the cordon label on a node that is drained only while its engine stops. */
export const stoppingMark = " stopping";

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
 *
 * @param seen the nodes, if they were listed a moment ago.
 * @returns whether there was anything to do.
 */
export async function endInterrupted(
  context: Recorder,
  { manager, seen }: Pick<Evacuation, "manager"> & { readonly seen?: readonly SwarmNode[] | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  const list = seen ?? (await retry(election, context.deps, signal, () => manager.nodes.list(signal)));
  const nodes = list.filter((node) => unpaused(node));
  const isRestored = await restoreSpecs(context, { manager }, signal); // first: on an active node, tasks would stop that are still moving
  await changeEach(context, { manager, nodes }, unpaused, signal);
  return isRestored || nodes.length > 0;
}

/** Sends services away from the nodes until no task is left there that could start elsewhere first. */
async function moveTasks(
  context: Recorder,
  wanted: Evacuation & { readonly deadlineMs: number },
  signal: AbortSignal,
): Promise<void> {
  const { manager, nodes, only, deadlineMs, data = new Map() } = wanted;
  const { clock } = context.deps;
  const leaving = new Set(nodes.map(({ id }) => id));
  let isTold = false;
  let most: number | undefined; // how many tasks may stay where only some move
  /** How often each service was sent away. */
  const sent = new Map<string, number>();
  const [pendingSince, idleSince] = [new Map<string, number>(), new Map<string, number>()];
  const lasted = (since: Map<string, number>, id: string, isSo: boolean): number => {
    if (!isSo) since.delete(id);
    else if (!since.has(id)) since.set(id, clock.elapsed());
    return clock.elapsed() - (since.get(id) ?? clock.elapsed());
  };
  for (const end = clock.elapsed() + deadlineMs; ; await clock.sleep(pollMs, signal)) {
    const work = await readWorkload(context, manager, signal);
    const moves = movesOf(withData(work, data), leaving)
      .filter(({ how, id }) => how === "starts-first" || sent.has(id))
      .filter(({ id, tasks }) => {
        if (!only) return true;
        if (id === only.id) most ??= tasks - only.tasks;
        return id === only.id && tasks > (most ?? 0);
      });
    if (moves.length === 0) return;
    const moving = work.services.filter(({ id }) => moves.some((move) => move.id === id));
    if (!isTold && end - clock.elapsed() <= deadlineMs - quietMs) {
      const message = `waiting until new tasks run elsewhere: ${moving.map(({ name }) => name).join(", ")}`;
      emit(context, { event: "note", message });
      isTold = true;
    }
    const stuck = moving.filter(({ id, update, note }) => {
      const waits = work.tasks.some((task) => task.serviceId === id && task.state === "pending" && task.nodeId === "");
      const isPending = lasted(pendingSince, id, waits) >= pendingMs;
      return note === "current" && (update === "paused" || isPending);
    });
    if (stuck.length > 0) throw await notStarted(wanted, stuck, "do not start elsewhere", signal);
    if (clock.elapsed() >= end)
      throw await notStarted(wanted, moving, `did not start elsewhere within ${deadlineMs / 1000} s`, signal);
    const isIdle = ({ id, update }: SwarmService): boolean => {
      const tasks = work.tasks.filter(({ serviceId }) => serviceId === id);
      return lasted(idleSince, id, update === "running" && isOverdue(tasks, leaving)) >= idleMs;
    };
    // An update by the owner ends first. If one has replaced our spec, this sends the service away again.
    const ready = moving.filter((one) => (one.note === "current" ? isIdle(one) : one.update !== "running"));
    // On an active node, the managers stop a task at once that its service's constraints no longer allow there.
    if (sent.size === 0 && ready.length > 0) await changeEach(context, { manager, nodes }, paused, signal);
    const away = { nodeIds: [...leaving], tasks: only?.tasks ?? 0 };
    for (const [again, services] of Map.groupBy(ready, ({ id }) => sent.get(id) ?? 0)) {
      for (const { id } of services) {
        sent.set(id, again + 1);
        idleSince.delete(id);
      }
      await sendAway(context, { manager, services, away: again === 0 ? away : { ...away, again } }, signal);
    }
  }
}

/** Everything that decides where tasks may run, once the managers know it. */
export async function readWorkload(
  context: Pick<Recorder, "deps">,
  manager: Evacuation["manager"],
  signal: AbortSignal,
): Promise<Omit<SwarmWork, "nodes"> & { readonly nodes: readonly SwarmNode[] }> {
  const look = async () => {
    const [services, tasks, nodes] = await Promise.all([
      manager.services.list(signal),
      manager.tasks.list(undefined, signal),
      manager.nodes.list(signal),
    ]);
    return { services, tasks, nodes };
  };
  return await onceClear(
    context,
    () => retry(election, context.deps, signal, look),
    ({ nodes }) => nodes,
    signal,
  );
}

async function notStarted(
  { manager, nodes, only }: Evacuation,
  services: readonly SwarmService[],
  what: string,
  signal: AbortSignal,
): Promise<BeltError> {
  const reasons = services.map(async ({ id, name }) => {
    const error = await manager.tasks.lastError(id, signal);
    return error === "" ? name : `${name} (${error})`;
  });
  const names = compressNames(nodes.map(({ hostname }) => hostname));
  const anyway = quoteCommand(["belt", "evacuate", names, "--force"]);
  // Tasks that only change their place gain nothing if they stop first.
  const wayOut = only
    ? "Repair the service, or rebalance others: belt rebalance SERVICE"
    : `To stop the old ones anyway: ${anyway}`;
  return new BeltError("timeout", `new tasks ${what}: ${(await Promise.all(reasons)).join(", ")}`, {
    hint: `No task was stopped. ${wayOut}`,
  });
}
