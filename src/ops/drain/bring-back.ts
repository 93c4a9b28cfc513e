import { emit, type LiveCluster, reach } from "../../core/context.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { observe } from "../../core/observe/observe.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import type { Engine, ServiceSpecs, SwarmNode } from "../../swarm/engine.ts";
import { notedEndings } from "../../swarm/tasks/endings.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { type Judged, judgeAll, type Workload } from "../../swarm/tasks/judge.ts";
import { isOwnerUpdating } from "../../swarm/tasks/moving.ts";
import { fits, isOpen } from "../../swarm/tasks/placement.ts";
import { forcingSpec, keepingPrevious } from "../../swarm/tasks/temporary-spec.ts";
import { poll } from "../../util/async/wait.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { areFewOf } from "./follow-work.ts";
import { changeEndings, lastTasks, mayNeedNote, noteEndings } from "./note-endings.ts";
import { rewriteAll } from "./service-specs.ts";

/** How long the managers may take to hear what became of a node's tasks, and to create new ones. */
const reportMs = 90_000;

/** Nodes, and a manager to ask. */
interface AtNodes {
  readonly manager: Pick<Engine, "nodes" | "services" | "tasks">;
  readonly nodes: readonly SwarmNode[];
}

/** Notes what {@link bringBack} needs to know, just before nodes are stopped or drained. */
export async function noteRunning(
  context: LiveCluster,
  { manager, nodes }: AtNodes,
  signal: AbortSignal,
): Promise<void> {
  if (nodes.length > 0 && areFewOf(context, nodes.length)) {
    const there = await manager.tasks.historyOf({ nodes: nodes.map(({ id }) => id) }, signal);
    if (!there.some(mayNeedNote)) return;
  }
  await noteEndings(context, { manager, stopping: nodes, machines: () => observe(context, true, signal) }, signal);
}

/** {@link bringBack} for nodes whose labels may have changed since they were listed. */
export async function bringBackOn(
  context: LiveCluster,
  { manager, nodes }: AtNodes,
  signal: AbortSignal,
): Promise<void> {
  const [first, second] = nodes;
  const now = first && !second ? [await manager.nodes.get(first.id, signal)] : await manager.nodes.list(signal);
  const meant = now.flatMap((node) => (node && nodes.some(({ id }) => id === node.id) ? node : []));
  await bringBack(context, { manager, nodes: meant }, signal);
}

/**
 * Starts the services again whose tasks beltkit has interrupted on these nodes, if their restart policy leaves them down. What cannot
 * be decided yet, because a machine is still off, stays noted.
 *
 * @returns whether a service was started.
 */
export async function bringBack(
  context: LiveCluster,
  { manager, nodes }: AtNodes,
  signal: AbortSignal,
): Promise<boolean> {
  const due = new Set([...notedEndings(nodes)].flatMap(([id, ending]) => (ending === "interrupted" ? [id] : [])));
  if (due.size === 0) return false;
  const { machines } = await observe(context, true, signal);
  const machineOf = new Map(machines.map(({ node, machine }) => [node?.id, machine]));
  const read = () => readEvidence(manager, signal);
  const dueIn = ({ tasks }: Workload) => lastTasks(tasks).filter(({ id }) => due.has(id));
  const wait = { ms: reportMs, everyMs: 500, what: () => "the managers have not reported on the stopped tasks" };
  const survivors = new Set<string>();
  await poll(context.deps, wait, signal, async () => {
    const work = await read();
    const byId = new Map(work.nodes.map((node) => [node.id, node]));
    let isKnown = true;
    for (const task of dueIn(work)) {
      const [machine, node] = [machineOf.get(task.nodeId), byId.get(task.nodeId)];
      if (machine?.state.kind !== "running" || !node) continue;
      if (node.status !== "ready") isKnown = false;
      else if (task.isEnding) isKnown &&= task.state !== "running";
      else if (node.availability !== "drain" && (await isUnharmed(context, machine, task, signal)))
        survivors.add(task.id);
      else isKnown = false;
    }
    return isKnown;
  });
  const work = await read();
  const started = new Set<string>();
  for (const judged of judgeAll(work))
    if (judged.down.some(({ id }) => due.has(id)) && (await startAgain(context, { manager, ...work }, judged, signal)))
      started.add(judged.service.id);
  // A hold must not end before the new tasks have been created.
  let left = dueIn(work);
  if (started.size > 0)
    await poll(context.deps, wait, signal, async () => {
      const now = await read();
      left = dueIn(now);
      return judgeAll(now).every(({ service, down }) => !started.has(service.id) || down.length === 0);
    });
  const leftIds = new Set(left.map(({ id }) => id));
  const isOver = (id: string): boolean => due.has(id) && (survivors.has(id) || !leftIds.has(id));
  for (const node of nodes.filter((one) => notedEndings([one]).keys().some(isOver)))
    await changeEndings({ manager, node }, (now) => [...now].filter(([id]) => !isOver(id)), signal);
  return started.size > 0;
}

/** After a quick restart, the managers still list a task as running, so its machine is asked. */
async function isUnharmed(
  context: LiveCluster,
  machine: NonNullable<MachineView["machine"]>,
  { id, state }: TaskDetails,
  signal: AbortSignal,
): Promise<boolean> {
  if (state !== "running") return false;
  const containers = await reach(context, machine, signal)
    .then(({ engine }) => engine.storage.containers(signal))
    .catch(() => signal.throwIfAborted());
  return containers?.some(({ isRunning, labels }) => isRunning && labels["com.docker.swarm.task.id"] === id) === true;
}

/** Only a forced update fills a slot that the swarm has given up, and it replaces the service's other tasks too. */
async function startAgain(
  context: LiveCluster,
  { manager, nodes }: AtNodes,
  { service, running }: Judged,
  signal: AbortSignal,
): Promise<boolean> {
  const { name, mounts = [], constraints } = service;
  const hasData =
    service.dataLabel !== "disposable" && mounts.some(({ type, isReadOnly }) => type === "volume" && !isReadOnly);
  const places = nodes.filter((node) => isOpen(node) && constraints.every((one) => fits(one, node)));
  const mayMove = service.isReplicated && running > 0 && places.length > 1 && !service.waitsFor;
  const hindrance =
    (isOwnerUpdating(service) && running > 0 && "an update by someone else has not finished") ||
    (hasData && mayMove && "a forced update could move its other tasks to nodes without their volumes");
  if (hindrance) {
    const command = quoteCommand(["belt", "docker", "service", "update", "--force", name]);
    emit(context, {
      event: "note",
      message: `${name} lost a task, and belt did not restart the service: ${hindrance}. To restart it anyway: ${command}`,
    });
    return false;
  }
  const force = (now: ServiceSpecs) =>
    now.version === service.version ? forcingSpec(keepingPrevious(now)) : undefined;
  if ((await rewriteAll(context, { manager, services: [service] }, force, signal)).length === 0) return false;
  emit(context, {
    event: "note",
    message: `starting ${name} again: its restart policy did not replace the stopped tasks`,
  });
  return true;
}
