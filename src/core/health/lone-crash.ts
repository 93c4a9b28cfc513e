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
  readonly #hadLasted: boolean;
  /** By id. The swarm may forget one as soon as it has ended. */
  readonly #successors = new Map<string, TaskDetails>();

  /** @param hadLasted whether it had run for too long to be one of a crash loop. */
  constructor(task: TaskDetails, hadLasted: boolean) {
    this.task = task;
    this.#hadLasted = hadLasted;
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

  /** Its successors that have ended too, in these tasks or in earlier ones. */
  endedSuccessors(tasks: readonly TaskDetails[]): readonly TaskDetails[] {
    const later = tasks.filter((one) => slotOf(one) === slotOf(this.task) && one.atMs > this.task.atMs);
    for (const task of later) this.#successors.set(task.id, task);
    const current = this.currentIn(tasks);
    return [...this.#successors.values()].filter(({ id }) => id !== current?.id);
  }

  /** Those that its crash does not explain: after a task that had lasted, the machine that they went to may be at fault. */
  unexplained(tasks: readonly TaskDetails[]): readonly TaskDetails[] {
    return this.#hadLasted ? this.endedSuccessors(tasks) : [];
  }
}
