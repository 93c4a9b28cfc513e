import type { ClusterContext } from "../core/context.ts";
import type { Need } from "../core/observe/dial-ahead.ts";
import type { OpenSwarm } from "../core/observe/open-swarm.ts";
import type { TaskCopy, TaskCopyOptions } from "../ops/tasks/copy.ts";
import type { TaskExecOptions } from "../ops/tasks/exec.ts";
import type { TaskForward, TaskForwardOptions } from "../ops/tasks/forward/types.ts";
import type { Task } from "../ops/tasks/list.ts";
import type { LogLine } from "../ops/tasks/log-lines.ts";
import type { TaskLogOptions } from "../ops/tasks/logs.ts";
import type { TaskRunOptions } from "../ops/tasks/run.ts";
import type { TaskStats } from "../ops/tasks/stats.ts";
import type { TaskListing } from "../ops/tasks/watch.ts";

/**
 * The tasks of the swarm's services, wherever they run. A name is a service, a stack, `SERVICE.SLOT`, `SERVICE.NODE` or the start of a
 * task's id; an empty list means all tasks. No method takes the cluster's lock.
 *
 * Every method throws BeltError `usage.no-such-task` and `swarm.no-leader`. Those that need one running task also throw
 * `usage.ambiguous-task` and `task.not-running`.
 */
export interface Tasks {
  /** The current tasks, and those whose end explains a gap; with `all`, every task that the swarm remembers. */
  list(names: readonly string[], options: { readonly all?: boolean }, signal: AbortSignal): Promise<readonly Task[]>;
  /**
   * What `list` returns, every 2 seconds until the signal aborts, whether or not it has changed. Only the first listing throws. Later, a
   * name that is gone has no tasks, and while no manager answers, the last listing is repeated with a `staleReason`.
   */
  watch(names: readonly string[], options: { readonly all?: boolean }, signal: AbortSignal): AsyncIterable<TaskListing>;
  /** The lines of the tasks' logs in batches, merged by time, with those of ended tasks. They are read only as fast as they are taken. */
  logs(names: readonly string[], options: TaskLogOptions, signal: AbortSignal): AsyncIterable<readonly LogLine[]>;
  /** What the running tasks use, measured over a second. */
  stats(names: readonly string[], signal: AbortSignal): Promise<TaskStats>;
  /**
   * Runs a command in a running task, and resolves with its exit code. On an abort the command gets TERM, or HUP if it has a terminal,
   * and KILL 10 seconds later.
   */
  exec(name: string, options: TaskExecOptions, signal: AbortSignal): Promise<number>;
  /** Copies a file or folder from a running task to this host. Nothing is written outside of the target, whatever the task sends. */
  copyFrom(name: string, options: TaskCopyOptions, signal: AbortSignal): Promise<TaskCopy>;
  /** Copies a file or folder from this host into a running task. */
  copyTo(name: string, options: TaskCopyOptions, signal: AbortSignal): Promise<TaskCopy>;
  /**
   * Forwards TCP ports on this host's loopback to one running task, and resolves once they are ready. A service with several tasks is not
   * ambiguous here. If the task or its machine goes, new connections wait up to 60 seconds for the next task that the name allows. The
   * forward lasts until it is disposed or the signal aborts.
   *
   * @throws BeltError `usage.local-port`, or `host.unfit` if the task's machine lacks perl or nsenter.
   */
  forward(name: string, options: TaskForwardOptions, signal: AbortSignal): Promise<TaskForward>;
  /**
   * Runs one new task with a service's image, environment, secrets, configs, mounts, constraints and networks, and resolves with its exit
   * code. It gets none of the service's traffic, and is removed afterwards, also after an abort.
   *
   * @throws BeltError `task.failed`, or `timeout`, if it does not start.
   */
  run(service: string, options: TaskRunOptions, signal: AbortSignal): Promise<number>;
}

/** The tasks of an open cluster. Each operation is loaded at first use. */
export function tasksOn(context: ClusterContext): Tasks {
  const swarm = async (signal: AbortSignal, need?: Need): Promise<OpenSwarm> => {
    await context.vault.unlock();
    return await (await import("../core/observe/open-swarm.ts")).openSwarm(context, signal, need);
  };
  const copies = () => import("../ops/tasks/copy.ts");
  return {
    list: async (names, { all = false }, signal) =>
      (await import("../ops/tasks/list.ts")).explainedTasks(context, await swarm(signal), { names, all }, signal),
    async *watch(names, { all = false }, signal) {
      await context.vault.unlock();
      yield* (await import("../ops/tasks/watch.ts")).watchedTasks(context, { names, all }, signal);
    },
    async *logs(names, options, signal) {
      const { taskLogs } = await import("../ops/tasks/logs.ts");
      await context.vault.unlock();
      yield* taskLogs(context, { ...options, names }, signal);
    },
    stats: async (names, signal) =>
      (await import("../ops/tasks/stats.ts")).taskStats(context, await swarm(signal, "some"), names, signal),
    exec: async (name, options, signal) =>
      (await import("../ops/tasks/exec.ts")).execInTask(
        context,
        await swarm(signal, "some"),
        { ...options, name },
        signal,
      ),
    copyFrom: async (name, options, signal) =>
      (await copies()).copyFromTask(context, await swarm(signal, "some"), { ...options, name }, signal),
    copyTo: async (name, options, signal) =>
      (await copies()).copyToTask(context, await swarm(signal, "some"), { ...options, name }, signal),
    forward: async (name, options, signal) => {
      const { forwardToTask } = await import("../ops/tasks/forward/forward.ts");
      return await forwardToTask(context, await swarm(signal, "some"), { ...options, name }, signal);
    },
    run: async (service, options, signal) =>
      (await import("../ops/tasks/run.ts")).runTask(context, await swarm(signal), { ...options, service }, signal),
  };
}
