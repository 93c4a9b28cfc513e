import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { slotOf } from "../../swarm/tasks/judge.ts";

/** Crashes that are further apart are separate accidents, in milliseconds. */
const recentMs = 300_000;

/**
 * A task that has ended by itself during a wait. That is no evidence about the service's other replicas, until it has happened
 * again on a machine that the command has not disturbed.
 */
export class LoneCrash {
  readonly task: TaskDetails;
  /** The ids of its successors on undisturbed machines. The swarm may forget one as soon as it has ended. */
  readonly #successors = new Set<string>();

  constructor(task: TaskDetails) {
    this.task = task;
  }

  /** Whether it had taken the place of one of these failed tasks only minutes before it ended. */
  followsOneOf(failures: readonly TaskDetails[]): boolean {
    const own = failures.filter((one) => slotOf(one) === slotOf(this.task));
    const index = own.findIndex(({ id }) => id === this.task.id);
    const [previous, last] = [own[index - 1], own[index]];
    return previous !== undefined && last !== undefined && last.updatedMs - previous.updatedMs < recentMs;
  }

  /** The task that has its slot now. */
  currentIn(tasks: readonly TaskDetails[]): TaskDetails | undefined {
    return tasks.findLast((one) => slotOf(one) === slotOf(this.task) && !one.isEnding);
  }

  /** Whether a successor has ended too, or there will be none that could show more. */
  hasRecurred(tasks: readonly TaskDetails[], isUndisturbed: (task: TaskDetails) => boolean): boolean {
    const later = tasks.filter((one) => slotOf(one) === slotOf(this.task) && one.atMs > this.task.atMs);
    for (const { id } of later.filter(isUndisturbed)) this.#successors.add(id);
    const current = this.currentIn(tasks);
    return !current || this.#successors.values().some((id) => id !== current.id);
  }
}
