import type { EngineContext } from "../../core/context.ts";
import { obstaclesOf, suspectsAmong } from "../../core/health/obstacles.ts";
import { judgeServices } from "../../core/observe/judge-services.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { TaskPort } from "../../swarm/tasks/evidence.ts";
import { whyDown, whyUnclear } from "../../swarm/tasks/judge.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { explainerAmong } from "./explain.ts";
import { portsOf } from "./ports.ts";
import { postMortem } from "./post-mortem.ts";
import { hasEnded, type NamedTask, selectTasks } from "./select.ts";

/** One task of a service. */
export interface Task {
  readonly id: string;
  /** `SERVICE.SLOT`, or `SERVICE.NODE` if it has no slot. The tasks that replace it have the same name. */
  readonly name: string;
  readonly service: string;
  /** The name of its machine, or the hostname of a node that is none of the cluster's; `null` while it has no node. */
  readonly node: string | null;
  /** Docker's word, such as `pending`, `running` or `failed`. */
  readonly state: string;
  readonly desiredState: string;
  /** Why it waits, has failed or is down, as a sentence; `null` if nothing is wrong. */
  readonly reason: string | null;
  readonly image: string;
  /** `null` until its node has created the container. */
  readonly containerId: string | null;
  /** When it last changed, by the leader's clock, in ISO 8601. */
  readonly updatedAt: string;
  /** The published ports that lead to it; empty unless it runs. belt always sets it. */
  readonly ports?: readonly TaskPort[];
}

/** How long a failure is shown beside the task that runs in its place, in milliseconds: a crash loop runs now and then. */
const recentMs = 60_000;

/** How many containers are inspected at a time. */
const mostAtOnce = 32;

/** The tasks that the names mean, each with its reason. Only nodes that know more than the managers are asked. */
export async function explainedTasks(
  context: EngineContext,
  swarm: OpenSwarm,
  { names, all }: { readonly names: readonly string[]; readonly all: boolean },
  signal: AbortSignal,
): Promise<readonly Task[]> {
  const { observed } = swarm;
  const selected = await selectTasks(swarm, names, signal);
  const isById = (task: NamedTask): boolean => names.some((name) => name.length >= 4 && task.id.startsWith(name));
  const current = new Set(currentTasks(selected, context.deps.clock.now()));
  // A task that was named by its id may not be the last of its slot.
  const whole = selected.filter((task) => !isById(task));
  const services = [...new Set(whole.map(({ service }) => service))];
  const work = { services, tasks: whole, nodes: observed.nodes, machines: () => observed };
  const verdicts = new Map(
    (await judgeServices(context, work, signal)).flatMap(({ down, unclear }) => [
      ...down.map((task) => [task.id, whyDown(task)] as const),
      ...unclear.map(({ id }) => [id, whyUnclear] as const),
    ]),
  );
  const tasks = selected.filter((task) => all || current.has(task) || isById(task) || verdicts.has(task.id));
  const unclear = tasks.filter((task) => task.node?.status === "ready" && knowsMore(task));
  const nowMs = observed.leaderNowMs ?? context.deps.clock.now();
  const suspects = suspectsAmong(tasks, ({ updatedMs }) => nowMs - updatedMs);
  const [facts, obstacles] = await Promise.all([
    mapBounded(unclear, mostAtOnce, (task) => postMortem(context, { task, observed, lines: 0 }, signal)),
    obstaclesOf(context, { observed, suspects, calls: swarm.calls }, signal),
  ]);
  signal.throwIfAborted();
  const ports = await portsOf(swarm.calls, tasks, signal);
  const factsOf = new Map(unclear.map((task, index) => [task, facts[index]]));
  const explain = explainerAmong(observed.nodes);
  return tasks.map((task) => {
    const asked = factsOf.get(task);
    const container = asked?.status === "fulfilled" ? asked.value : undefined;
    return {
      id: task.id,
      name: task.name,
      service: task.service.name,
      node: task.nodeName || null,
      state: task.state,
      desiredState: task.desiredState,
      reason:
        obstacles.get(task.id)?.why ||
        explain(task, { service: task.service, container }) ||
        (verdicts.get(task.id) ?? null),
      image: task.image,
      containerId: task.containerId || null,
      updatedAt: new Date(task.updatedMs).toISOString(),
      ports: ports.get(task.id) ?? [],
    };
  });
}

/** Whether a task's container may tell of a lack of memory or a failing health check. */
function knowsMore({ state, error, jobIteration }: NamedTask): boolean {
  return /exit \(137\)|unhealthy/.test(error) || (state === "complete" && jobIteration === undefined);
}

/** The tasks that have not ended, and for each name the last one that ended by itself, unless another has long taken over. */
export function currentTasks(oldestFirst: readonly NamedTask[], nowMs: number): readonly NamedTask[] {
  return [...Map.groupBy(oldestFirst, ({ name }) => name).values()].flatMap((tasks) => {
    const last = tasks.findLast(hasEnded);
    const isReplaced = tasks.some(({ state }) => state === "running");
    const tells = last && ["failed", "rejected", "complete"].includes(last.state);
    const isShown = tells && (!isReplaced || nowMs - last.updatedMs < recentMs);
    return tasks.filter((task) => !hasEnded(task) || (isShown && task === last));
  });
}
