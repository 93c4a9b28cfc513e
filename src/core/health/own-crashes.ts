import { machineNameOf } from "../../swarm/machine-name.ts";
import { crashLoopOf, watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { slotOf } from "../../swarm/tasks/judge.ts";
import type { Changes } from "./damage.ts";
import type { OwnCrash, Picture } from "./picture.ts";

/** By how much a task must have outlived the wait for its proof, so that its successor is expected to pass it, in milliseconds. */
const marginMs = 30_000;

/**
 * Collects the crashes that a command cannot have caused: those on machines that it had not disturbed. It remembers them, because
 * the swarm keeps only the last few tasks of a replica.
 */
export class OwnCrashes {
  readonly #seen = new Map<string, OwnCrash>();

  /** The own crashes of the services that are in a crash loop now, by service id. The picture must precede the next change. */
  in({ observed, services }: Picture, changes: Changes): ReadonlyMap<string, OwnCrash> {
    const nowMs = observed.leaderNowMs ?? observed.at ?? 0;
    const machines = new Map(observed.nodes?.map((node) => [node.id, machineNameOf(node)]));
    const machineOf = ({ nodeId }: TaskDetails): string => machines.get(nodeId) ?? "";
    const isFirst = changes.subjects.length === 0;
    // A node that is gone may have been removed by this command.
    const isOwn = (task: TaskDetails): boolean =>
      isFirst || (machines.has(task.nodeId) && !changes.hasDisturbed(machineOf(task)));
    const found = new Map<string, OwnCrash>();
    for (const judged of services.judged) {
      const { id } = judged.service;
      const tasks = services.tasks.get(id) ?? [];
      if (crashLoopOf(judged, tasks, nowMs).length === 0) continue;
      const [last] = judged.failures.filter(isOwn).sort((a, b) => b.updatedMs - a.updatedMs);
      const known = this.#seen.get(id);
      if (last)
        this.#seen.set(id, {
          why: known?.why ?? (isFirst ? "it was crashing before this command" : endedAlone(machineOf(last))),
          livedMs: Math.min(known?.livedMs ?? Number.POSITIVE_INFINITY, lifeAfter(last, tasks, nowMs)),
        });
      const crash = this.#seen.get(id);
      if (crash) found.set(id, crash);
    }
    return found;
  }
}

/** The excuse for a service whose task has crashed on a machine that was not disturbed. */
export function endedAlone(machine: string): string {
  return `a task ended by itself on ${machine}`;
}

/**
 * Why a service need not prove itself after a change, by its id. One that crashes seldom must: a change may break it for good.
 *
 * @param holdMs how long all services must stay up.
 */
export function crashingIn({ services, ownCrashes }: Picture, holdMs = 0): ReadonlyMap<string, string> {
  return new Map(
    services.judged.flatMap(({ service: { id, goal } }) => {
      const crash = ownCrashes?.get(id);
      return crash && crash.livedMs < watchMsOf(goal) + holdMs + marginMs ? [[id, crash.why]] : [];
    }),
  );
}

/** The longest that the successor of a failed task can have run, in milliseconds. */
function lifeAfter(failed: TaskDetails, tasks: readonly TaskDetails[], nowMs: number): number {
  const next = tasks.slice(tasks.indexOf(failed) + 1).find((task) => slotOf(task) === slotOf(failed));
  if (next?.state === "running") return nowMs - next.updatedMs;
  return next?.isEnding ? next.updatedMs - failed.updatedMs : 0;
}
