import { answerDeadlineMs, type ClusterContext } from "../../core/context.ts";
import { isRuntimeStuck, probeContainer } from "../../core/hosts/probe-container.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { isStuck } from "../doctor/ladder/symptoms.ts";

/** How long a node that has passed is not tried again, in milliseconds: the fault was the service's. */
const trustedMs = 600_000;

/** The last trial of a node. */
interface Trial {
  readonly name: string;
  readonly atMs: number;
  /** The newest task that had failed to start there. */
  readonly taskId: string | undefined;
  /** Why no container ran, in each of the last two trials in a row. */
  readonly failures: readonly string[];
}

/** The nodes that are ready and can start no container. One is tried when a task has failed to start on it, or is stuck there. */
export class UnfitNodes {
  #trials = new Map<string, Trial>();

  /** By their keys. One failure is not enough: its engine may have been restarting. */
  get conditions(): readonly (readonly [string, string])[] {
    return [...this.#trials.values()].flatMap(({ name, failures: [why, again] }) =>
      again ? [[`unfit ${name}`, `${name} is ready, but ${why}. Next: belt doctor`] as const] : [],
    );
  }

  /** Whether both of a machine's last trials have failed in a way that a restart can end. */
  isStalled(machine: string): boolean {
    return this.#trials
      .values()
      .some(({ name, failures }) => name === machine && failures.filter(isRuntimeStuck).length > 1);
  }

  /** The subjects that may get an alert. */
  get lasting(): readonly string[] {
    return [...this.#trials.values()].flatMap(({ name, failures }) => (failures.length > 0 ? `unfit ${name}` : []));
  }

  /** Tries the nodes that are due, and forgets those that are no longer ready. */
  async refresh(
    { deps, sessions }: Pick<ClusterContext, "deps" | "sessions">,
    ready: readonly { readonly machine: Machine; readonly node: SwarmNode }[],
    history: readonly TaskDetails[],
    signal: AbortSignal,
  ): Promise<void> {
    const atMs = deps.clock.elapsed();
    const unstarted = history
      .filter((task) => isUnstarted(task) || isStuck(task, deps.clock.now()))
      .toSorted((a, b) => a.atMs - b.atMs);
    const newest = new Map(unstarted.map(({ nodeId, id }) => [nodeId, id]));
    this.#trials = new Map([...this.#trials].filter(([id]) => ready.some(({ node }) => node.id === id)));
    await mapBounded(ready, 8, async ({ machine, node }) => {
      const [last, taskId] = [this.#trials.get(node.id), newest.get(node.id)];
      const isNews = taskId !== undefined && taskId !== last?.taskId && (!last || atMs - last.atMs >= trustedMs);
      if (!isNews && !last?.failures.length) return;
      const connection = await sessions.connect(machine, answerDeadlineMs, signal);
      const failures = await probeContainer(connection, signal).then(
        () => [],
        (error: unknown) => {
          if (!isBeltError(error, "engine.unfit")) throw error; // unknown, so the last trial stands
          return [error.message, ...(last?.failures.slice(0, 1) ?? [])];
        },
      );
      this.#trials.set(node.id, { name: machine.name, atMs, taskId, failures });
    });
    signal.throwIfAborted();
  }
}

function isUnstarted({ state, error }: TaskDetails): boolean {
  return state === "rejected" || (state === "failed" && error.startsWith("starting container failed"));
}
