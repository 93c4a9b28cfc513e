import { visibleLine } from "../../util/text/visible.ts";
import type { SwarmNode } from "../engine.ts";
import { runsSince, type ServiceGoal, type TaskDetails } from "./evidence.ts";
import { type Judged, slotOf, type Verdict } from "./judge.ts";

/** How long a new task must run before it counts as working, in milliseconds. It is Docker's default for `update_config.monitor`. */
export const steadyMs = 5000;

/** The longest `update_config.monitor` that a change waits for, in milliseconds. */
const longestMonitorMs = 600_000;

/** How long a change waits for a new task of a service to stay up, in milliseconds. */
export function watchMsOf({ monitorMs = 0 }: ServiceGoal): number {
  return Math.min(Math.max(steadyMs, monitorMs), longestMonitorMs);
}

/** By how much one task must outlive another, or a wait, for that to be no chance, in milliseconds. */
export const marginMs = 30_000;

/** One crash that comes later than this may be an accident, in milliseconds. */
const doomedMs = 120_000;

/** A service that crashes at random seldom has two tasks in a row that live this many times shorter than the one before. */
const shorterBy = 10;

/** How long a task must stay up to show that it does not share the fate of one that crashed after `lifeMs`. */
export function outlivingMs(lifeMs: number): number {
  return 1.5 * lifeMs;
}

/**
 * How long a task must stay up after its predecessor, which a change had started, was seen to crash. `undefined` if that crash is no
 * evidence against the change. All in milliseconds.
 *
 * @param formerMs how long the task that the change ended had been running.
 * @param isRepeated whether the replica has crashed before, since that change.
 */
export function proofAfterCrash(lifeMs: number, formerMs: number, isRepeated = false): number | undefined {
  const latestMs = Math.max(doomedMs, isRepeated ? formerMs / shorterBy : 0);
  return lifeMs <= Math.min(latestMs, formerMs - marginMs) ? outlivingMs(lifeMs) : undefined;
}

/** Failures that are further apart are no loop, in milliseconds. */
const longestPeriodMs = 3_600_000;

/** How long it may take to replace a task, in milliseconds. */
const moveMs = 20_000;

/**
 * The failures of each replica that keeps crashing, the oldest first, and the longest loop first. A loop is over once a task has
 * run for clearly longer than the time between two failures.
 *
 * @param nowMs by the leader's clock.
 */
export function crashLoopsOf(
  { failures }: Pick<Verdict, "failures">,
  tasks: readonly TaskDetails[],
  nowMs: number,
): readonly (readonly TaskDetails[])[] {
  if (failures.length === 0) return [];
  const failed = new Set(failures);
  const loops = [...Map.groupBy(tasks, slotOf).values()].map((slot) => {
    const current = slot.findLast(({ isEnding }) => !isEnding);
    const run = slot.filter((task) => failed.has(task) && task.image === current?.image);
    const [last, previous] = run.toReversed();
    if (!current || !last) return [];
    const periodMs = previous ? last.updatedMs - previous.updatedMs : 0;
    // A move, an update or a restart of the engine may cut a task short before it has crashed.
    const isOld = slot.some(
      (task) =>
        /shutdown|failed/.test(task.state) &&
        !failed.has(task) &&
        task.updatedMs - last.updatedMs > 2 * periodMs + moveMs,
    );
    const hasOutlived = current.state === "running" && nowMs - runsSince(current) >= Math.max(steadyMs, 1.2 * periodMs);
    return periodMs > longestPeriodMs || isOld || hasOutlived ? [] : run;
  });
  return loops.filter((loop) => loop.length > 0).sort((a, b) => b.length - a.length);
}

/** From how many failures in a row on a replica is reported to be in a crash loop. */
const loopFailures = 3;

/** How a task fails when its engine or its machine is restarted. Exit code 137 may also mean a lack of memory, so it stays a crash. */
const stopError = /^(No such container\b|task: non-zero exit \((143|255)\)$)/;

/** Restarts do not follow each other faster than this, in milliseconds. */
const restartMs = 60_000;

/** The failures that no restart of an engine or a machine explains. */
function crashesAmong(failures: readonly TaskDetails[], nodes: readonly SwarmNode[]): readonly TaskDetails[] {
  // The leader stamps a node whenever its engine reconnects.
  const connectedMs = (id: string): number =>
    nodes.find((node) => node.id === id)?.updatedMs ?? Number.POSITIVE_INFINITY;
  return [...Map.groupBy(failures, slotOf).values()].flatMap((slot) =>
    slot.filter(
      ({ error, updatedMs, nodeId }, index) =>
        !stopError.test(error) ||
        updatedMs - connectedMs(nodeId) >= restartMs ||
        [slot[index - 1], slot[index + 1]].some((other) => other && Math.abs(other.updatedMs - updatedMs) < restartMs),
    ),
  );
}

/** The failures of a service's longest crash loop; none if that is too short to report. */
export function longestLoop(
  judged: Judged,
  tasks: readonly TaskDetails[],
  nodes: readonly SwarmNode[],
  nowMs: number,
): readonly TaskDetails[] {
  const failures = crashesAmong(judged.failures, nodes);
  // A task that ends with 0 and is started again is how many run a periodic job.
  const loop = crashLoopsOf({ failures }, tasks, nowMs)[0]?.filter(({ state }) => state === "failed") ?? [];
  return loop.length < loopFailures || judged.service.goal.isJob ? [] : loop;
}

/** What to say of a service in a crash loop while it has its tasks. */
export function loopText(name: string, loop: readonly TaskDetails[]): string {
  return visibleLine(`service ${name} runs now, but is in a crash loop: ${loop.at(-1)?.error}`);
}
