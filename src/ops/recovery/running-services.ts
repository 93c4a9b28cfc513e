import type { LiveCluster } from "../../core/context.ts";
import { upIn, whyUnseen } from "../../core/health/picture.ts";
import { graceMs } from "../../core/health/recovery.ts";
import { servicesStatus } from "../../core/health/services.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { type RunningTask, runningTasks } from "../../core/observe/running-tasks.ts";
import { TaskAges } from "../../swarm/tasks/ages.ts";
import { steadyMs, watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import { hasEnded, type TaskDetails } from "../../swarm/tasks/evidence.ts";
import type { Judged } from "../../swarm/tasks/judge.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import type { Found } from "./find-recovery.ts";

/** The tasks that run before a recovery. One that has only just started may be part of a crash loop, and is left out. */
export async function tasksBefore(
  context: LiveCluster,
  { observed, recovery }: Found,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<readonly RunningTask[]> {
  if (recovery.steps.length === 0) return [];
  const machines = [...machinesIn(observed).values()].filter(
    ({ name, state }) => state.kind === "running" && !givenUp.has(name),
  );
  return (await runningTasks(context, machines, signal)).filter(({ upMs }) => upMs >= 2 * steadyMs);
}

/**
 * Waits until every service that ran before a recovery has a task that has run on, or has stayed up since.
 *
 * @returns the error for those that have none in the end.
 */
export async function harmSince(
  context: LiveCluster,
  ran: readonly RunningTask[],
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  if (ran.length === 0) return undefined;
  const { clock } = context.deps;
  const [ages, before] = [new TaskAges(), Map.groupBy(ran, ({ serviceId }) => serviceId)];
  // No more is asked of a new task than the old ones had shown with room to spare.
  const proofMs = ({ service: { id, goal } }: Judged): number =>
    Math.min(watchMsOf(goal), Math.max(...(before.get(id) ?? []).map(({ upMs }) => upMs / 2)));
  let open: readonly Judged[] = [];
  let unseen: string | undefined;

  const look = async (): Promise<boolean> => {
    const observed = await observe(context, true, signal);
    const services = await servicesStatus(context, observed, signal);
    unseen = whyUnseen({ observed, services });
    const isUp = upIn({ observed });
    const isBack = (one: Judged): boolean => {
      const { id, goal } = one.service;
      const old = before.get(id);
      if (!old || goal.isJob || goal.awaits || one.desired === 0) return true;
      const hasLasted = (task: TaskDetails): boolean =>
        old.some((known) => known.id === task.id) ||
        ages.of(task, observed.leaderNowMs, clock.elapsed()) >= proofMs(one);
      return services.tasks.get(id)?.filter(isUp).some(hasLasted) || [...one.good, ...one.unclear].some(hasEnded);
    };
    open = services.judged.filter((one) => !isBack(one));
    return open.length === 0 && unseen === undefined;
  };

  if (await look()) return undefined;
  const ms = graceMs + Math.max(0, ...open.map(proofMs));
  const what = (): string => unseen ?? `the tasks of ${serviceNames(open.map(({ service }) => service))} must stay up`;
  if (await poll(context.deps, { ms, everyMs: 1000, what }, signal, look)) return undefined;
  if (unseen !== undefined)
    return new BeltError("swarm.unverified", `belt cannot tell whether the services run again: ${unseen}`);
  return new BeltError("swarm.unverified", `the swarm is back; ${open.map(lossText).join("; ")}`, {
    hint: "Correct what keeps the tasks from starting.",
  });
}

function lossText({ service, running, reason, failures }: Judged): string {
  if (running === 0) return `${service.name} ran before, but runs no task now: ${reason}`;
  const error = failures.at(-1)?.error;
  return `${service.name} ran before, but no task stays up now${error ? `: ${error}` : ""}`;
}
