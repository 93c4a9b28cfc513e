import type { ClusterContext } from "../core/context.ts";
import type { TaskListing } from "../ops/tasks/watch.ts";
import { type Tasks, tasksOn } from "./tasks.ts";

/** {@link Tasks}, and a list of them that stays current. */
export interface WatchableTasks extends Tasks {
  /**
   * What `list` returns, every 2 seconds until the signal aborts, whether or not it has changed. Only the first listing throws. Later, a
   * name that is gone has no tasks, and while no manager answers, the last listing is repeated with a `staleReason`.
   */
  watch(names: readonly string[], options: { readonly all?: boolean }, signal: AbortSignal): AsyncIterable<TaskListing>;
}

/** The tasks of an open cluster. */
export function watchableTasksOn(context: ClusterContext): WatchableTasks {
  return {
    ...tasksOn(context),
    async *watch(names, { all = false }, signal) {
      // Typing a passphrase must not count against the managers' time to answer.
      if (await context.vault.isLocked()) await context.vault.identity();
      yield* (await import("../ops/tasks/watch.ts")).watchedTasks(context, { names, all }, signal);
    },
  };
}
