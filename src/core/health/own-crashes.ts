import { machineNameOf } from "../../swarm/machine-name.ts";
import { crashLoopsOf, watchMsOf } from "../../swarm/tasks/crash-loop.ts";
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
  /** The ids of the failed tasks that were seen. Each counts as it was first seen, because a later step may cut its successor short. */
  readonly #counted = new Set<string>();

  /** The own crashes of the services that are in a crash loop now, by service id. The picture must precede the next change. */
  in({ observed, services }: Picture, changes: Changes): ReadonlyMap<string, OwnCrash> {
    const nowMs = leaderNow(observed);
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
      const loops = crashLoopsOf(judged, tasks, nowMs);
      if (loops.length === 0) continue;
      const own = loops.flatMap((loop) => loop.findLast(isOwn) ?? []).filter((task) => !this.#counted.has(task.id));
      for (const task of own) this.#counted.add(task.id);
      const known = this.#seen.get(id);
      const why =
        known?.why ?? (own[0] && (isFirst ? "it was crashing before this command" : endedAlone(machineOf(own[0]))));
      if (!why) continue;
      const crash: OwnCrash = {
        why,
        livedMs: Math.min(
          known?.livedMs ?? Number.POSITIVE_INFINITY,
          ...own.map((task) => lifeAround(task, tasks, nowMs)),
        ),
        slots: new Set([...(known?.slots ?? []), ...loops.flat().map(slotOf)]),
      };
      this.#seen.set(id, crash);
      found.set(id, crash);
    }
    return found;
  }
}

/** The excuse for a service whose task has crashed on a machine that was not disturbed. */
export function endedAlone(machine: string): string {
  return `a task ended by itself on ${machine}`;
}

/** Replicas that need not prove themselves after a change. */
export interface Crashing extends OwnCrash {
  /** Whether no other replica of the service has clearly outlasted them. */
  readonly isWhole: boolean;
}

/**
 * The replicas that crash soon after their start, by service id. One that crashes seldom is not among them: a change may break it for good.
 *
 * @param holdMs how long all services must stay up.
 */
export function crashingIn({ observed, services, ownCrashes }: Picture, holdMs = 0): ReadonlyMap<string, Crashing> {
  return new Map(
    services.judged.flatMap(({ service: { id, goal }, good }) => {
      const crash = ownCrashes?.get(id);
      if (!crash || crash.livedMs >= watchMsOf(goal) + holdMs + marginMs) return [];
      const lasts = (task: TaskDetails): boolean =>
        !crash.slots.has(slotOf(task)) && leaderNow(observed) - task.updatedMs >= crash.livedMs + marginMs;
      return [[id, { ...crash, isWhole: !good.some(lasts) }]];
    }),
  );
}

function leaderNow({ leaderNowMs, at }: Picture["observed"]): number {
  return leaderNowMs ?? at ?? 0;
}

/** How long a failed task or its successor has run, whichever is longer, in milliseconds. 0 while the replica is still down. */
function lifeAround(failed: TaskDetails, tasks: readonly TaskDetails[], nowMs: number): number {
  const next = tasks.slice(tasks.indexOf(failed) + 1).find((task) => slotOf(task) === slotOf(failed));
  if (next?.state !== "running") return next?.isEnding ? next.updatedMs - failed.updatedMs : 0;
  // The swarm forgets when an ended task began to run, so it is taken to have been as slow to start as its successor.
  const ranMs = failed.updatedMs - failed.atMs - (next.updatedMs - next.atMs);
  return Math.max(ranMs, nowMs - next.updatedMs);
}
