/**
 * Runs a migration exactly once. Its service never has two tasks in one slot: after an election, the swarm may take an older task for
 * the slot's last one, and replace it. So a run begins without any task, and each retry gets a slot of its own.
 */

import type { LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { listTasks, type TaskDetails } from "../../swarm/api/task-details.ts";
import { nanosecondsPerMillisecond } from "../../swarm/api/values.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import { findService, type LiveService } from "../../swarm/stacks/live.ts";
import { isMigration, labelOf, nameOf, replicasOf, stackLabel, valueAt, withValue } from "../../swarm/stacks/spec.ts";
import { asOneShot } from "../../swarm/tasks/migration-spec.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { hasEnded } from "../tasks/select.ts";
import { removedHaveStopped, removeObject } from "./remove.ts";
import { type ServiceWrite, writeService } from "./write-service.ts";

/** How long the leader may take to forget the ended tasks of a service that was scaled to 0. */
const forgetMs = 30_000;

/** Docker's default for `restart_policy.delay`, in nanoseconds. */
const restartDelayNs = 5e9;

/**
 * Ends the last run of a migration, and starts one with this spec. If that is no migration any more, it becomes a plain job.
 *
 * @throws BeltError `stack.failed`; `timeout` if the last run does not stop.
 */
export async function runMigration(
  context: Pick<LiveCluster, "deps">,
  managers: OpenSwarm,
  { spec, ...login }: ServiceWrite,
  signal: AbortSignal,
): Promise<void> {
  const name = nameOf(spec);
  const last = await findService(managers.calls, name, signal);
  const isKept = last && isMigration(spec) && (await clear(context, managers, last, signal));
  if (last && !isKept) await removeObject(managers, { kind: "service", id: last.id }, signal);
  // This also waits for a run that an interrupted command, or the user, has removed.
  if (!isKept && !(await removedHaveStopped(context, { managers, stack: labelOf(spec, stackLabel) ?? "" }, signal)))
    throw new BeltError("timeout", `${name} was not started: tasks of the stack's removed services have not stopped`, {
      hint: "Deploy the stack again.",
    });
  await despiteConflicts(async () => {
    const now = await findService(managers.calls, name, signal);
    if (now && slotsOf(now) !== 0) return; // an earlier attempt arrived, and its reply was lost
    await writeService(managers.calls, now, { ...login, spec: isMigration(spec) ? asOneShot(spec) : spec }, signal);
  });
}

/** Whether a command has ended the last run of a migration, and was interrupted before it started the next. */
export function isUnstarted(service: LiveService): boolean {
  return slotsOf(service) === 0 && replicasOf(service.spec) !== 0;
}

/** The next try of a migration: how many slots it then has, and how long after the failure. */
export interface Retry {
  readonly slots: number;
  readonly delayMs: number;
}

/** The retry that a migration's restart policy asks for, until its task exists. Pure. */
export function retryOf(service: LiveService, tasks: readonly TaskDetails[]): Retry | undefined {
  if (!slotsOf(service)) return undefined;
  const { Condition, Delay, MaxAttempts, Window } = Object(valueAt(service.spec, "TaskTemplate", "RestartPolicy"));
  const replicas = replicasOf(service.spec) ?? 1;
  const failed = tasks.filter(({ state }) => state === "failed" || state === "rejected");
  const sinceMs = Window ? (failed.at(-1)?.updatedMs ?? 0) - Window / nanosecondsPerMillisecond : 0;
  const attempts = tasks.slice(replicas).filter(({ atMs }) => atMs >= sinceMs).length;
  const slots = replicas + failed.length;
  const isSpent = Condition === "none" || (MaxAttempts > 0 && attempts >= MaxAttempts * replicas);
  if (isSpent || failed.length === 0 || slots <= tasks.length) return undefined;
  return { slots, delayMs: (Delay ?? restartDelayNs) / nanosecondsPerMillisecond };
}

/** Sets the number of a migration's slots. The tasks in those that stay are not touched. */
export async function setSlots(managers: OpenSwarm, name: string, slots: number, signal: AbortSignal): Promise<void> {
  await despiteConflicts(async () => {
    const now = await findService(managers.calls, name, signal);
    if (!now?.oneShot || slotsOf(now) === slots) return;
    await managers.services.replaceSpec(now, withValue(now.oneShot, ["Mode", "Replicated", "Replicas"], slots), signal);
  });
}

/** Tries to rid a service of its tasks. That is better than a new service, which would lack its registry login. */
async function clear(
  { deps }: Pick<LiveCluster, "deps">,
  managers: OpenSwarm,
  service: LiveService,
  signal: AbortSignal,
): Promise<boolean> {
  const slots = slotsOf(service);
  if (slots === undefined) return false;
  const list = () => listTasks(managers.calls, { service: [service.id] }, signal);
  const tasks = await list();
  // Scaling would leave a slot's older tasks behind, and those on nodes that are down.
  if (tasks.length > slots || tasks.some((task) => task.nodeId !== "" && !hasEnded(task))) return false;
  await setSlots(managers, service.name, 0, signal);
  const wait = { ms: forgetMs, what: `the swarm did not remove the last run of ${service.name}` };
  return (await poll(deps, wait, signal, async () => (await list()).length === 0)) === true;
}

/** `undefined` for a global migration, and for one that is still a job of the engine. */
function slotsOf({ oneShot }: LiveService): number | undefined {
  return oneShot && replicasOf(oneShot);
}
