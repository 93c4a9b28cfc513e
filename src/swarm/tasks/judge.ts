import type { SwarmNode, SwarmService } from "../engine.ts";
import { type Ending, notedEndings } from "./endings.ts";
import type { ServiceGoal, TaskDetails } from "./evidence.ts";
import { fits, isOpen, surelyFits } from "./placement.ts";
import { serviceNames } from "./service-names.ts";

/** How a service stands at one moment. */
export interface Verdict {
  /**
   * `done`: every task runs or has finished. `unclear`: the same, but a task that ended may have been a server. `starting`: the swarm is
   * at work. `unplaced`: a task fits on no node. `stuck`: tasks are down or an update is paused, and the swarm does nothing more.
   * `overrun`: the engine has started more tasks of a job than were asked for.
   */
  readonly state: "done" | "unclear" | "starting" | "unplaced" | "stuck" | "overrun";
  /** How many slots there should be, how many have a running task, and how many have that or have finished their work. */
  readonly desired: number;
  readonly running: number;
  readonly ready: number;
  /** The tasks that are as they should be, and that nothing is replacing. */
  readonly good: readonly TaskDetails[];
  /** The last tasks of the slots that the swarm has given up. */
  readonly down: readonly TaskDetails[];
  /** The tasks that ended with 0, and of which nothing tells whether they were meant to. */
  readonly unclear: readonly TaskDetails[];
  /** The tasks that ended and should not have, the oldest first. */
  readonly failures: readonly TaskDetails[];
  /** The task that tells most about why it is not done. */
  readonly culprit: TaskDetails | undefined;
  /** Whether a task stays pending for a reason that no longer holds. Only a new task helps. */
  readonly isOverlooked: boolean;
  /** Why slots are not ready: the engine's latest error, or else the state of a task. */
  readonly reason: string;
}

/** What is known of a service. */
export interface Evidence {
  readonly goal: ServiceGoal;
  /** The oldest first. */
  readonly tasks: readonly TaskDetails[];
  /** By id. */
  readonly nodes: ReadonlyMap<string, SwarmNode>;
  /** By task id. */
  readonly endings: ReadonlyMap<string, Ending>;
  /** The ids of the tasks that its update was to replace. */
  readonly replaced?: ReadonlySet<string> | undefined;
}

/** Services with their tasks, the oldest first, and the nodes. */
export interface Workload<Service extends Judgeable = SwarmService> {
  readonly services: readonly Service[];
  readonly tasks: readonly TaskDetails[];
  readonly nodes: readonly SwarmNode[];
  /** Endings beyond those that are noted on the nodes. */
  readonly found?: Map<string, Ending>;
  readonly replaced?: Evidence["replaced"];
}

/** The part of a service that it is judged by. */
export type Judgeable = Pick<SwarmService, "id" | "name" | "goal">;

/** A service and its verdict. */
export type Judged<Service extends Judgeable = SwarmService> = Verdict & { readonly service: Service };

/** Judges all services. Pure. */
export function judgeAll<Service extends Judgeable>(work: Workload<Service>): readonly Judged<Service>[] {
  const byService = Map.groupBy(work.tasks, ({ serviceId }) => serviceId);
  const nodes = new Map(work.nodes.map((node) => [node.id, node]));
  const endings = new Map([...(work.found ?? []), ...notedEndings(work.nodes)]);
  return work.services.map((service) => {
    const tasks = byService.get(service.id) ?? [];
    return { ...judge({ goal: service.goal, tasks, nodes, endings, replaced: work.replaced }), service };
  });
}

/**
 * Judges a service by its tasks and how they ended. The engine's counts include tasks on dead nodes, leave out a global service's task
 * while it crashes, and know no one-shots.
 */
function judge({ goal, tasks: all, nodes, endings, replaced }: Evidence): Verdict {
  const { isJob, isGlobal, update } = goal;
  const tasks = all.filter(
    ({ desiredState, jobIteration = 0 }) => desiredState !== "remove" && (!isJob || jobIteration === goal.jobIteration),
  );
  // After a change of leader, nodes are `unknown` while their tasks run on.
  const runs = ({ state, nodeId }: TaskDetails): boolean =>
    state === "running" && (nodes.get(nodeId)?.status ?? "down") !== "down";
  const isLeft = ({ nodeId, isEnding }: TaskDetails): boolean => {
    const node = nodes.get(nodeId);
    return node ? !isOpen(node) || !goal.constraints.every((one) => fits(one, node)) : isEnding;
  };
  const outcomeOf = (task: TaskDetails) => outcome(task, goal, endings.get(task.id));
  // The first slot of a replicated job is 0.
  const bySlot = [...Map.groupBy(tasks, (task) => (isJob && !isGlobal ? task.slot : slotOf(task))).values()];
  const slots = bySlot.flatMap((slot) => {
    const wanted = slot.filter(({ state, isEnding }) => !isEnding && state !== "complete");
    const last = wanted.at(-1) ?? slot.at(-1);
    if (!last || (isGlobal && isLeft(last) && !wanted.some(runs))) return [];
    const standing = (): "good" | "busy" | "stopping" | "down" | "unclear" => {
      if (wanted.length > 0) return wanted.length === 1 && runs(last) && !isJob ? "good" : "busy";
      return runs(last) ? "stopping" : outcomeOf(last);
    };
    return [{ slot, last, is: standing(), isRunning: !isJob && slot.some(runs) }];
  });
  const lastOf = (standing: string) => slots.filter(({ is }) => is === standing).map(({ last }) => last);
  const [good, busy, unclear] = [lastOf("good"), lastOf("busy"), lastOf("unclear")];
  const desired = isGlobal ? slots.length : goal.replicas;
  const settled = [...good, ...unclear];
  // Slots that were scaled away keep their last tasks.
  const down = settled.length + busy.length < desired ? lastOf("down") : [];
  const failures = tasks.filter((task) => /failed|rejected|complete/.test(task.state) && outcomeOf(task) === "down");
  const unplaced = busy.find(({ state, error }) => state === "pending" && error !== "");
  const stateOf = (): Verdict["state"] => {
    if (isJob && !goal.isMigration && bySlot.some(hasSurplus)) return "overrun";
    // The swarm also pauses an update when a one-shot ends as it should.
    const isOver = settled.every(({ id, state }) => state === "complete" && !replaced?.has(id));
    if (update.endsWith("paused") && !(isOver && settled.length >= desired) && desired > 0) return "stuck";
    if (unplaced) return "unplaced";
    if (busy.length > 0 || update === "updating" || update === "rollback_started") return "starting";
    if (settled.length < desired) return down.length > 0 ? "stuck" : "starting";
    if (isGlobal && desired === 0 && !goal.isOptional) return "unplaced";
    return unclear.length > 0 ? "unclear" : "done";
  };
  const lacking = slots.filter(
    ({ is, isRunning }) => (is === "busy" && !isRunning) || (is === "down" && down.length > 0),
  );
  const recent = lacking
    .flatMap(({ slot, is }) => (is === "down" ? slot.slice(-1) : lastTries(slot)))
    .sort((a, b) => a.atMs - b.atMs);
  const latest = recent.at(-1);
  const isOverlooked = !isJob && !isGlobal && hasOverlooked(busy, goal, nodes);
  return {
    state: stateOf(),
    desired,
    running: Math.min(desired, slots.filter(({ isRunning }) => isRunning).length),
    ready: Math.min(desired, slots.filter(({ is, isRunning }) => isRunning || is === "good").length),
    good,
    down,
    unclear,
    failures,
    culprit: unplaced ?? failures.at(-1) ?? down[0] ?? busy[0],
    isOverlooked,
    reason:
      (goal.awaits && `it waits for the data of ${goal.awaits.join(", ") || "its stack"}: ${goal.haltedBy}`) ??
      (goal.haltedBy && `it is stopped until this command has run to its end: ${goal.haltedBy}`) ??
      (isOverlooked ? "Docker leaves a task pending, although a node for it is available again" : undefined) ??
      recent.findLast(({ error }) => error !== "")?.error ??
      (latest && down.includes(latest) ? whyDown(latest) : whyWaiting(latest)),
  };
}

/** A slot's newest task, after the one whose failure it retries. Older failures, and those of another image, say nothing about it. */
function lastTries(slot: readonly TaskDetails[]): readonly TaskDetails[] {
  const [before, last] = [slot.at(-2), slot.at(-1)];
  if (!before || !last) return slot;
  const isPast =
    !/failed|rejected/.test(before.state) || before.image !== last.image || last.atMs - before.updatedMs > retriedMs;
  return before.isEnding && isPast ? [last] : [before, last];
}

/** The swarm creates a retry as soon as it hears of the failure, whatever the restart delay. */
const retriedMs = 10_000;

/** What the tasks of a service that replace each other have in common. */
export function slotOf({ slot, nodeId }: TaskDetails): string {
  return String(slot || nodeId);
}

/**
 * Once a service is updated without new tasks, such as for a label, the scheduler stops trying its pending tasks, and they keep
 * their last error. Source: swarmkit, manager/scheduler/scheduler.go, noSuitableNode.
 */
function hasOverlooked(
  tasks: readonly TaskDetails[],
  { constraints, update }: ServiceGoal,
  nodes: Evidence["nodes"],
): boolean {
  const lackedNode =
    /^no suitable node \(((scheduling constraints not satisfied on \d+ nodes?|\d+ nodes? not available for new tasks)(; )?)+\)$/;
  return (
    update !== "updating" && // a task may still have the former constraints
    tasks.some(({ state, error }) => state === "pending" && lackedNode.test(error)) &&
    [...nodes.values()].some((node) => isOpen(node) && constraints.every((one) => surelyFits(one, node)))
  );
}

/** A job's slot gets another task only after the swarm has given up the one before. */
function hasSurplus(slot: readonly TaskDetails[]): boolean {
  const counted = slot.filter(({ isEnding }) => !isEnding);
  return counted.some(({ atMs }) => counted.length > 1 || slot.some((other) => other.atMs > atMs));
}

/** Why a job is `overrun`. */
export const whyOverrun =
  "Docker has started more tasks of this job than were asked for, and may keep repeating it. This is a fault of Docker's jobs under a manager that leads the swarm for a second time since its engine started";

function outcome(
  { state }: TaskDetails,
  { kind, hasPorts, isMigration }: ServiceGoal,
  ending: Ending | undefined,
): "good" | "down" | "unclear" {
  if (isMigration && state === "shutdown" && ending === "finished") return "good";
  if (state !== "complete" || kind === "server") return "down";
  if (ending === "stopped" || ending === "interrupted") return "down";
  if (kind !== "unstated" || ending === "finished") return "good";
  return hasPorts && ending === "unknown" ? "down" : "unclear";
}

function whyWaiting(task: TaskDetails | undefined): string {
  return task?.state === "running" ? "its node is down" : `its task is ${task?.state ?? "not created yet"}`;
}

/** Why a task without an error is among {@link Verdict.down}. */
export function whyDown({ state }: TaskDetails): string {
  const how = { complete: "it exited with 0 but should run", running: "its node is down" }[state] ?? "it was shut down";
  return `${how}, and the swarm does not start it again`;
}

/** Why a task is among {@link Verdict.unclear}. */
export const whyUnclear =
  "it exited with 0, and belt cannot tell whether it is a finished one-shot or a server that is down";

/** What to say of a service with {@link Verdict.unclear} tasks. */
export function unclearText(name: string): string {
  return `service ${name}: ${whyUnclear}; give it the label belt.kind=one-shot or belt.kind=server`;
}

/** The tasks of which only their node can tell more. A node that was declared down reports even a finished migration as shut down. */
export function inDoubt({ service, unclear, down }: Judged<Judgeable>): readonly TaskDetails[] {
  return service.goal.isMigration ? down.filter(({ state }) => state === "shutdown") : unclear;
}

/** Whether a service is known to lack tasks. A job is not meant to run. */
export function isShort({ service, ready, unclear, desired }: Judged<Judgeable>): boolean {
  return !service.goal.isJob && ready + unclear.length < desired;
}

/** A service that runs fewer tasks than it did. */
export interface Lack {
  readonly id: string;
  readonly name: string;
  readonly running: number;
  readonly should: number;
}

/**
 * The services that run fewer tasks than before. Tasks that have finished since are not missed, nor those that were scaled away.
 *
 * @param ran how many tasks were running, by service id.
 */
export function lackingSince(ran: ReadonlyMap<string, number>, now: readonly Judged<Judgeable>[]): readonly Lack[] {
  return now.flatMap(({ service: { id, name, goal }, running, ready, unclear, desired }) => {
    const had = goal.isJob ? 0 : (ran.get(id) ?? 0);
    // A global service wants nothing of a node that has not come back.
    const should = goal.isGlobal ? had : Math.min(had, desired);
    return ready + unclear.length < should ? [{ id, name, running, should }] : [];
  });
}

/** For how many services {@link lackText} has the numbers. */
const mostTold = 10;

/** Such as `web runs 1 of 2 tasks, db runs 0 of 1 tasks`. */
export function lackText(lacks: readonly Lack[]): string {
  const told = lacks
    .slice(0, mostTold)
    .map(({ name, running, should }) => `${name} runs ${running} of ${should} tasks`);
  const rest = lacks.slice(mostTold);
  return [...told, ...(rest.length > 0 ? [`and tasks are also missing in ${serviceNames(rest)}`] : [])].join(", ");
}
