import { machineNameOf } from "../../swarm/machine-name.ts";
import { crashLoopsOf, marginMs, watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import { runsSince, type ServiceGoal, type TaskDetails } from "../../swarm/tasks/evidence.ts";
import { slotOf } from "../../swarm/tasks/judge.ts";
import type { Changes } from "./damage.ts";
import type { OwnCrash, Picture } from "./picture.ts";

/**
 * Collects the crashes that a command cannot have caused: those on machines that it had not disturbed. It remembers them, because
 * the swarm keeps only the last few tasks of a replica.
 */
export class OwnCrashes {
  /** `lives` has the {@link lifeAround} each own failure, by task id. */
  readonly #seen = new Map<string, OwnCrash & { readonly lives: ReadonlyMap<string, number> }>();

  /**
   * The own crashes of the services that are still crashing, by service id. The picture must precede the next change.
   *
   * @param isCaused tells the failures that the command is known to have caused, wherever they happened.
   */
  in(
    { observed, services }: Picture,
    changes: Changes,
    isCaused: (task: TaskDetails) => boolean,
  ): ReadonlyMap<string, OwnCrash> {
    const nowMs = leaderNow(observed);
    const machines = new Map(observed.nodes?.map((node) => [node.id, machineNameOf(node)]));
    const machineOf = ({ nodeId }: TaskDetails): string => machines.get(nodeId) ?? "";
    const isFirst = changes.subjects.length === 0;
    // A node that is gone may have been removed by this command.
    const isOwn = (task: TaskDetails): boolean =>
      isFirst || (machines.has(task.nodeId) && !changes.hasDisturbed(machineOf(task)) && !isCaused(task));
    const found = new Map<string, OwnCrash>();
    for (const judged of services.judged) {
      const { id } = judged.service;
      const tasks = services.tasks.get(id) ?? [];
      const loops = crashLoopsOf(judged, tasks, nowMs);
      const own = loops.flatMap((loop) => loop.findLast(isOwn) ?? []);
      const known = this.#seen.get(id);
      const why =
        known?.why ?? (own[0] && (isFirst ? "it was crashing before this command" : endedAlone(machineOf(own[0]))));
      if (!why) continue;
      // A successor that this command has ended shows nothing new.
      const failed = tasks.filter((task) =>
        known?.lives.has(task.id) ? successorOf(task, tasks)?.state === "running" : own.includes(task),
      );
      const lives = longest(
        known?.lives,
        failed.map((task) => [task.id, lifeAround(task, tasks, nowMs)]),
      );
      const longestMs = longest(
        known?.longestMs,
        judged.good.map((task) => [slotOf(task), nowMs - runsSince(task)]),
      );
      const slots = new Set([...(known?.slots ?? []), ...loops.flat().map(slotOf)]);
      const crash = { why, lives, livedMs: Math.min(...lives.values()), slots, longestMs };
      this.#seen.set(id, crash);
      // Between two crashes, a slow loop looks as if it were over.
      if (loops.length > 0 || !slots.values().every((slot) => hasOutlasted(crash, slot))) found.set(id, crash);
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
  /** Whether no other replica of the service is known to be sound. */
  readonly isWhole: boolean;
}

/**
 * The replicas that crash soon after their start, by service id. One that crashes seldom is not among them: a change may break it for good.
 *
 * @param holdMs how long all services must stay up.
 */
export function crashingIn(picture: Picture, holdMs = 0): ReadonlyMap<string, Crashing> {
  const { services, ownCrashes } = picture;
  return new Map(
    services.judged.flatMap(({ service: { id, goal }, good, failures }) => {
      const crash = ownCrashes?.get(id);
      if (!crash || crash.livedMs >= lastingMs(goal, holdMs)) return [];
      const failed = new Set(failures.map(slotOf));
      const lasts = (task: TaskDetails): boolean => {
        const [slot, ageMs] = [slotOf(task), ageIn(picture, task)];
        if (crash.slots.has(slot)) return false;
        // One that never failed has shown all that is asked of its successor.
        const isProven = !failed.has(slot) && ageMs >= Math.max(watchMsOf(goal), holdMs);
        return isProven || hasOutlasted(crash, slot);
      };
      return [[id, { ...crash, isWhole: !good.some(lasts) }]];
    }),
  );
}

/** How long a task must have run for its crash to be no excuse for its successors, in milliseconds. */
export function lastingMs(goal: ServiceGoal, holdMs: number): number {
  return watchMsOf(goal) + holdMs + marginMs;
}

/** How long a running task had been up when a picture was taken, in milliseconds. */
export function ageIn({ observed }: Picture, task: TaskDetails): number {
  return leaderNow(observed) - runsSince(task);
}

function hasOutlasted({ longestMs, livedMs }: OwnCrash, slot: string): boolean {
  return (longestMs.get(slot) ?? 0) >= livedMs + marginMs;
}

/** The longest time seen for each key: a later step may cut a task short. */
function longest(
  earlier: ReadonlyMap<string, number> | undefined,
  now: readonly (readonly [string, number])[],
): ReadonlyMap<string, number> {
  const all = new Map(earlier);
  for (const [key, ms] of now) all.set(key, Math.max(ms, all.get(key) ?? 0));
  return all;
}

function leaderNow({ leaderNowMs, at }: Picture["observed"]): number {
  return leaderNowMs ?? at ?? 0;
}

function successorOf(task: TaskDetails, tasks: readonly TaskDetails[]): TaskDetails | undefined {
  return tasks.slice(tasks.indexOf(task) + 1).find((one) => slotOf(one) === slotOf(task));
}

/** How long a failed task or its successor has run, whichever is longer, in milliseconds. 0 while the replica is still down. */
function lifeAround(failed: TaskDetails, tasks: readonly TaskDetails[], nowMs: number): number {
  const next = successorOf(failed, tasks);
  if (next?.state !== "running") return next?.isEnding ? next.updatedMs - failed.updatedMs : 0;
  // The swarm forgets when an ended task began to run, so it is taken to have been as slow to start as its successor.
  const ranMs = failed.updatedMs - failed.atMs - (runsSince(next) - next.atMs);
  return Math.max(ranMs, nowMs - runsSince(next));
}
