import { machineNameOf } from "../../swarm/machine-name.ts";
import { watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { type Judged, type Lack, lackText, slotOf } from "../../swarm/tasks/judge.ts";
import { isOwnerUpdating } from "../../swarm/tasks/moving.ts";
import { belt, problem, warning } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type Comparison, type Damage, requested, retiredNodes } from "./damage.ts";
import { crashingIn, endedAlone } from "./own-crashes.ts";
import type { Picture } from "./picture.ts";

/** A service that has lost tasks, or has new ones that have yet to stay up. */
export interface ServiceDamage extends Damage {
  readonly lack: Lack;
}

/** How many tasks of each service ran, by its id. */
export function runningIn({ services }: Picture): ReadonlyMap<string, number> {
  return new Map(services.judged.map(({ service, running }) => [service.id, running]));
}

/** A service's tasks that were last seen running on down nodes whose machines run, by machine. They may well still serve. */
export function writtenOff({ observed, services }: Picture, id: string): ReadonlyMap<string, readonly TaskDetails[]> {
  const running = services.tasks.get(id)?.filter(({ state }) => state === "running") ?? [];
  return new Map(
    observed.machines.flatMap(({ name, machine, node }) => {
      const isSilent = machine?.state.kind === "running" && node?.status === "down";
      const tasks = isSilent ? running.filter(({ nodeId }) => nodeId === node.id) : [];
      return tasks.length > 0 ? [[name, tasks]] : [];
    }),
  );
}

/** Compares the services of one picture after another with those before a change. */
export class ServiceWatch {
  readonly #ran: ReadonlyMap<string, number>;
  readonly #before: ReadonlyMap<string, Judged>;
  readonly #machines: ReadonlyMap<string, string>;
  /** Why a service's crashes are its own, by its id. The swarm soon forgets the task that showed it. */
  readonly #ownFaults = new Map<string, string>();
  /** The replicas that were crashing beside others that ran, by service id. Only those others are judged. */
  readonly #ignored = new Map<string, ReadonlySet<string>>();
  /** Since when each new task has been running, by the clock's `elapsed`. */
  readonly #sinceMs = new Map<string, number>();

  /**
   * @param holdMs how long all services must stay up.
   * @param ran how many tasks must run again, by service id.
   */
  constructor(before: Picture, holdMs: number, ran: ReadonlyMap<string, number> = runningIn(before)) {
    this.#ran = ran;
    this.#before = new Map(before.services.judged.map((one) => [one.service.id, one]));
    this.#machines = new Map(before.observed.nodes?.map((node) => [node.id, machineNameOf(node)]));
    for (const [id, { isWhole, why, slots }] of crashingIn(before, holdMs)) {
      if (this.#isOwed(id)) continue;
      if (isWhole) this.#ownFaults.set(id, why);
      else this.#ignored.set(id, slots);
    }
  }

  see(comparison: Comparison, elapsedMs: number): readonly ServiceDamage[] {
    const { before, now, isStep } = comparison;
    const retired = isStep ? new Set() : retiredNodes(comparison);
    const [wasUp, isUp] = [upIn(before), upIn(now)];
    const isElecting = now.observed.nodes?.some(({ status }) => status === "unknown");
    return now.services.judged.flatMap((judged): readonly ServiceDamage[] => {
      const { id, name, goal } = judged.service;
      const ignored = this.#ignored.get(id);
      const counts = (task: TaskDetails): boolean => !ignored?.has(slotOf(task));
      const stranded = this.#stranded(judged, comparison).filter(counts);
      const ran = before.services.tasks.get(id)?.filter(wasUp).filter(counts) ?? [];
      const had = (ignored ? slotsIn(ran) : (this.#ran.get(id) ?? 0)) + slotsIn(stranded);
      if (had === 0 || goal.isJob || goal.kind === "run") return [];
      const old = [...ran, ...stranded];
      const running = now.services.tasks.get(id)?.filter(isUp).filter(counts) ?? [];
      const [oldIds, runningIds] = [idsOf(old), idsOf(running)];
      const lost = old.filter((task) => !runningIds.has(task.id));
      const displaced = lost.filter(({ nodeId }) => comparison.changes.has(this.#machines.get(nodeId) ?? ""));
      const isRetired = displaced.length > 0 && displaced.every(({ nodeId }) => retired.has(nodeId));
      // A global service wants nothing of a node that is away, or that no longer fits.
      const least = !goal.isGlobal ? 0 : isStep ? had : goal.isOptional ? 0 : 1;
      const should = Math.max(least, Math.min(had, judged.desired - (ignored?.size ?? 0)));
      const watchMs = watchMsOf(goal);
      const steady = running.filter((task) => oldIds.has(task.id) || this.#ageMs(task, now, elapsedMs) >= watchMs);
      const finished = [...judged.good, ...judged.unclear].filter(({ state }) => state !== "running");
      if (slotsIn([...steady, ...finished]) >= should) return [];

      const lack = { id, name, running: slotsIn(running), should };
      const isUnplaced = judged.state === "unplaced" && !isElecting;
      const excuse = isUnplaced && isRetired ? requested : this.#excuse(judged, lost, comparison);
      const fix = belt("ps", name);
      if (slotsIn([...running, ...finished]) >= should) {
        const message = `the new tasks of ${name} have not stayed up for ${watchMs / 1000} s`;
        const agesMs = running.flatMap((task) => (oldIds.has(task.id) ? [] : this.#ageMs(task, now, elapsedMs)));
        const provenInMs = watchMs - Math.min(...agesMs);
        return [
          { finding: warning("services.short", name, message, fix), state: "unproven", provenInMs, excuse, lack },
        ];
      }
      const known = idsOf(before.services.tasks.get(id) ?? []);
      const isFailing =
        isUnplaced || judged.state === "stuck" || judged.failures.some((task) => counts(task) && !known.has(task.id));
      const reason = judged.desired === 0 ? "no available node meets its constraints" : judged.reason;
      const finding = problem("services.short", name, visibleLine(`${lackText([lack])}: ${reason}`), fix);
      return [{ finding, state: isFailing ? "failing" : "starting", excuse, lack }];
    });
  }

  /**
   * The tasks that the swarm had written off with their node and could not replace. Under a frozen engine, they serve until a rollout
   * restarts it. A step cannot judge them: in its picture, failures on nodes that were changed earlier look like the service's own.
   */
  #stranded(
    { service: { id }, state, desired, isOverlooked }: Judged,
    { before, changes, isStep }: Comparison,
  ): readonly TaskDetails[] {
    const earlier = this.#before.get(id);
    const fitsNowhere = state === "unplaced" && !isOverlooked;
    if (isStep || fitsNowhere || !earlier || earlier.state === "stuck" || earlier.running >= desired) return [];
    return [...writtenOff(before, id)].flatMap(([machine, tasks]) => (changes.rolledOut.has(machine) ? tasks : []));
  }

  /** Whether it has lacked tasks since an earlier change. */
  #isOwed(id: string): boolean {
    return (this.#ran.get(id) ?? 0) > (this.#before.get(id)?.running ?? 0);
  }

  /** The leader's timestamps count the time in which the command was busy with other work. */
  #ageMs({ id, updatedMs }: TaskDetails, { observed: { leaderNowMs } }: Picture, elapsedMs: number): number {
    const stampedMs = leaderNowMs && updatedMs ? leaderNowMs - updatedMs : 0;
    const sinceMs = Math.min(this.#sinceMs.get(id) ?? elapsedMs, elapsedMs - stampedMs);
    this.#sinceMs.set(id, sinceMs);
    return elapsedMs - sinceMs;
  }

  /** Why the command is not to blame, given the tasks that ran before it and have ended. */
  #excuse(
    { service, failures, state }: Judged,
    lost: readonly TaskDetails[],
    { changes, now }: Comparison,
  ): string | undefined {
    const { id, name } = service;
    if (this.#isOwed(id)) return undefined;
    const machineOf = ({ nodeId }: TaskDetails): string => this.#machines.get(nodeId) ?? "";
    const crashed = idsOf(failures.filter((task) => task.state !== "rejected"));
    const isDisplaced = lost.some((task) => changes.has(machineOf(task)));
    const listed = now.services.tasks.get(id) ?? [];
    // With a short task history, only its successor in the same slot shows that a task has ended.
    const isSuperseded = (task: TaskDetails): boolean =>
      [0, 1].includes(now.observed.swarm?.taskHistory ?? -1) &&
      !changes.has(machineOf(task)) &&
      !listed.some((one) => one.id === task.id) &&
      listed.some((one) => slotOf(one) === slotOf(task));
    const alone = lost.find((task) =>
      crashed.has(task.id) ? !changes.hasDisturbed(machineOf(task)) : isDisplaced && isSuperseded(task),
    );
    if (alone && !this.#ownFaults.has(id)) this.#ownFaults.set(id, endedAlone(machineOf(alone)));
    if (this.#ownFaults.has(id) && state !== "unplaced") return this.#ownFaults.get(id);
    if (changes.has(`service ${name}`)) return undefined;
    if (isOwnerUpdating(service) && this.#before.get(id)?.service.update !== "paused") return "it is being updated";
    return isDisplaced ? undefined : "its machines were not changed";
  }
}

/** Tells the tasks that run and are meant to. */
function upIn({ observed: { nodes = [] } }: Picture): (task: TaskDetails) => boolean {
  const alive = new Set(nodes.flatMap(({ id, status }) => (status === "down" ? [] : id)));
  return ({ state, isEnding, nodeId }) => state === "running" && !isEnding && alive.has(nodeId);
}

function idsOf(tasks: readonly TaskDetails[]): ReadonlySet<string> {
  return new Set(tasks.map(({ id }) => id));
}

function slotsIn(tasks: readonly TaskDetails[]): number {
  return new Set(tasks.map(slotOf)).size;
}
