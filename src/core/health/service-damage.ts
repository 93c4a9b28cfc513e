import { machineNameOf } from "../../swarm/machine-name.ts";
import { TaskAges } from "../../swarm/tasks/ages.ts";
import { watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { type Judged, type Lack, lackText, slotOf } from "../../swarm/tasks/judge.ts";
import { isOwnerUpdating } from "../../swarm/tasks/moving.ts";
import { belt, problem, warning } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type Comparison, type Damage, isBroken, requested, retiredNodes } from "./damage.ts";
import { LoneCrash } from "./lone-crash.ts";
import { ageIn, crashingIn, endedAlone, lastingMs } from "./own-crashes.ts";
import { type Picture, upIn } from "./picture.ts";
import { writtenOff } from "./written-off.ts";

/** A service that has lost tasks, or has new ones that have yet to stay up. */
export interface ServiceDamage extends Damage {
  readonly lack: Lack;
}

interface Loss {
  readonly damage: ServiceDamage;
  readonly lost: readonly TaskDetails[];
}

/** What all services of one comparison share. */
interface Look extends Comparison {
  readonly retired: ReadonlySet<string>;
  readonly wasUp: (task: TaskDetails) => boolean;
  readonly isUp: (task: TaskDetails) => boolean;
  readonly ageMs: (task: TaskDetails) => number;
}

/** How many tasks of each service ran, by its id. */
export function runningIn({ services }: Picture): ReadonlyMap<string, number> {
  return new Map(services.judged.map(({ service, running }) => [service.id, running]));
}

/** Compares the services of one picture after another with those before a change. */
export class ServiceWatch {
  readonly #holdMs: number;
  readonly #ran: ReadonlyMap<string, number>;
  readonly #before: ReadonlyMap<string, Judged>;
  readonly #machines: ReadonlyMap<string, string>;
  /** Why a service's crashes are its own, by its id. The swarm soon forgets the task that showed it. */
  readonly #ownFaults = new Map<string, string>();
  /** The replicas that were crashing beside others that ran, by service id. Only those others are judged. */
  readonly #ignored = new Map<string, ReadonlySet<string>>();
  readonly #lone = new Map<string, LoneCrash>();
  readonly #ages = new TaskAges();

  /**
   * @param holdMs how long all services must stay up.
   * @param ran how many tasks must run again, by service id.
   */
  constructor(before: Picture, holdMs: number, ran: ReadonlyMap<string, number> = runningIn(before)) {
    this.#holdMs = holdMs;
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
    const look: Look = {
      ...comparison,
      retired: isStep ? new Set() : retiredNodes(comparison),
      wasUp: upIn(before),
      isUp: upIn(now),
      ageMs: (task) => this.#ages.of(task, now.observed.leaderNowMs, elapsedMs),
    };
    return now.services.judged.flatMap((judged) => this.#damage(judged, look) ?? []);
  }

  #damage(judged: Judged, look: Look): ServiceDamage | undefined {
    const { id, goal } = judged.service;
    const ignored = this.#ignored.get(id);
    const loss = this.#loss(judged, ignored, look);
    if (!loss) return undefined;
    const { damage, lost } = loss;
    if (damage.excuse || this.#isOwed(id) || lost.some((task) => look.changes.stillServed.has(task.id))) return damage;
    const lone = this.#followCrashes(judged, lost, look);
    if (judged.state === "unplaced" || !(lone || this.#ownFaults.has(id)))
      return { ...damage, excuse: this.#excuse(judged, lost, look) };
    if (!lone) return { ...damage, excuse: this.#ownFaults.get(id) };

    const listed = look.now.services.tasks.get(id) ?? [];
    const unexplained = lone.unexplained(listed);
    const counted = unexplained.length > 0 ? loss : this.#loss(judged, new Set([slotOf(lone.task)]), look);
    if (!counted) return { ...damage, excuse: endedAlone(this.#machineOf(lone.task)) };
    const excuse = this.#excuse(judged, [...lost, ...unexplained], look);
    if (!isBroken(counted.damage)) return { ...counted.damage, excuse };
    // Whether the service crashes everywhere is open until that replica has stayed up again, or is given up.
    const next = lone.currentIn(listed);
    const isOpen = next && !(look.isUp(next) && look.ageMs(next) >= watchMsOf(goal));
    return { ...damage, state: isOpen ? "starting" : damage.state, excuse };
  }

  /** What a service lacks, with the tasks that ran before and have ended. @param ignored the replicas that do not count. */
  #loss(judged: Judged, ignored: ReadonlySet<string> | undefined, look: Look): Loss | undefined {
    const { before, now, changes, isStep, retired, wasUp, isUp, ageMs } = look;
    const { id, name, goal } = judged.service;
    const counts = (task: TaskDetails): boolean => !ignored?.has(slotOf(task));
    const stranded = this.#stranded(judged, look).filter(counts);
    // A replica that has relapsed is compared with the task that it had before the command, whichever step has ended that.
    const relapses = (this.#ran.has(id) && now.relapses?.get(id)?.filter(({ proofMs }) => proofMs > 0)) || [];
    const proofs = new Map(relapses.map(({ original, proofMs }) => [slotOf(original), proofMs]));
    const ran = [
      ...(before.services.tasks.get(id) ?? []).filter((task) => wasUp(task) && !proofs.has(slotOf(task))),
      ...relapses.map(({ original }) => original),
    ].filter(counts);
    const seen = ignored || relapses.length > 0 ? slotsIn(ran) : 0;
    const had = Math.max(seen, ignored ? 0 : (this.#ran.get(id) ?? 0)) + slotsIn(stranded);
    if (had === 0 || goal.isJob || goal.kind === "run") return undefined;
    const old = [...ran, ...stranded];
    const running = now.services.tasks.get(id)?.filter(isUp).filter(counts) ?? [];
    const [oldIds, runningIds] = [idsOf(old), idsOf(running)];
    const lost = old.filter((task) => !runningIds.has(task.id));
    // A global service wants nothing of a node that is away, or that no longer fits.
    const least = !goal.isGlobal ? 0 : isStep ? had : goal.isOptional ? 0 : 1;
    const should = Math.max(least, Math.min(had, judged.desired - (ignored?.size ?? 0)));
    const watchMs = (task: TaskDetails): number => Math.max(watchMsOf(goal), proofs.get(slotOf(task)) ?? 0);
    const isSteady = (task: TaskDetails): boolean => oldIds.has(task.id) || ageMs(task) >= watchMs(task);
    const { steady = [], young = [] } = Object.groupBy(running, (task) => (isSteady(task) ? "steady" : "young"));
    const finished = [...judged.good, ...judged.unclear].filter(({ state }) => state !== "running");
    if (slotsIn([...steady, ...finished]) >= should) return undefined;

    const lack = { id, name, running: slotsIn(running), should };
    const displaced = lost.filter((task) => changes.has(this.#machineOf(task)));
    const isRetired = displaced.length > 0 && displaced.every(({ nodeId }) => retired.has(nodeId));
    const isUnplaced = judged.state === "unplaced" && !now.observed.nodes?.some(({ status }) => status === "unknown");
    const excuse = isUnplaced && isRetired ? requested : undefined;
    const fix = belt("ps", name);
    if (slotsIn([...running, ...finished]) >= should) {
      const seconds = Math.ceil(Math.max(...young.map(watchMs)) / 1000);
      const message = `the new tasks of ${name} have not stayed up for ${seconds} s${relapses.length > 0 ? " after a crash" : ""}`;
      const provenInMs = Math.max(...young.map((task) => watchMs(task) - ageMs(task)));
      const finding = warning("services.short", name, message, fix);
      return { damage: { finding, state: "unproven", provenInMs, excuse, lack }, lost };
    }
    const known = idsOf(before.services.tasks.get(id) ?? []);
    const isFailing =
      isUnplaced || judged.state === "stuck" || judged.failures.some((task) => counts(task) && !known.has(task.id));
    const reason = judged.desired === 0 ? "no available node meets its constraints" : judged.reason;
    const finding = problem("services.short", name, visibleLine(`${lackText([lack])}: ${reason}`), fix);
    return { damage: { finding, state: isFailing ? "failing" : "starting", excuse, lack }, lost };
  }

  /**
   * The tasks that the swarm had written off with their node and could not replace. Under a frozen engine, they serve until a command
   * restarts it. A step cannot judge them: in its picture, failures on nodes that were changed earlier look like the service's own.
   */
  #stranded(
    { service: { id }, state, desired, isOverlooked }: Judged,
    { before, changes, isStep }: Comparison,
  ): readonly TaskDetails[] {
    const earlier = this.#before.get(id);
    const fitsNowhere = state === "unplaced" && !isOverlooked;
    if (isStep || fitsNowhere || !earlier || earlier.running >= desired) return [];
    const byMachine = writtenOff(before.observed, before.services.tasks.get(id));
    return [...byMachine].flatMap(([machine, tasks]) =>
      changes.rolledOut.has(machine) && earlier.state !== "stuck"
        ? tasks
        : tasks.filter((task) => changes.stillServed.has(task.id)),
    );
  }

  /** Whether it has lacked tasks since an earlier change. */
  #isOwed(id: string): boolean {
    return (this.#ran.get(id) ?? 0) > (this.#before.get(id)?.running ?? 0);
  }

  /** The machine of a task's node; empty if that is none of the first picture. */
  #machineOf({ nodeId }: TaskDetails): string {
    return this.#machines.get(nodeId) ?? "";
  }

  /** Notes the tasks that have ended by themselves. Returns the only one, unless the whole service is at fault. */
  #followCrashes(
    { service: { id, goal }, failures }: Judged,
    lost: readonly TaskDetails[],
    { before, changes, now }: Comparison,
  ): LoneCrash | undefined {
    if (this.#ownFaults.has(id)) return undefined;
    const listed = now.services.tasks.get(id) ?? [];
    const crashed = idsOf(failures.filter((task) => task.state !== "rejected"));
    const isChanged = (task: TaskDetails): boolean => changes.has(this.#machineOf(task));
    const isUndisturbed = (task: TaskDetails): boolean =>
      this.#machines.has(task.nodeId) && !changes.hasDisturbed(this.#machineOf(task));
    // With a short task history, only its successor in the same slot shows that a task has ended.
    const isSuperseded = (task: TaskDetails): boolean =>
      [0, 1].includes(now.observed.swarm?.taskHistory ?? -1) &&
      !isChanged(task) &&
      !listed.some((one) => one.id === task.id) &&
      listed.some((one) => slotOf(one) === slotOf(task));
    const isDisplaced = lost.some(isChanged);
    const ended = lost.filter((task) =>
      crashed.has(task.id) ? isUndisturbed(task) : isDisplaced && isSuperseded(task),
    );
    const [first] = ended;
    const lone =
      this.#lone.get(id) ?? (first && new LoneCrash(first, ageIn(before, first) >= lastingMs(goal, this.#holdMs)));
    if (!lone) return undefined;
    this.#lone.set(id, lone);
    const isOneOfMany =
      this.#ignored.has(id) ||
      ended.some((task) => task.id !== lone.task.id) ||
      lone.followsOneOf(failures.filter(isUndisturbed)) ||
      lone.endedSuccessors(listed).some(isUndisturbed);
    if (!isOneOfMany) return lone;
    this.#ownFaults.set(id, endedAlone(this.#machineOf(lone.task)));
    return undefined;
  }

  /** Why the command is not to blame, apart from crashes, given the tasks that ran before it and have ended. */
  #excuse({ service }: Judged, lost: readonly TaskDetails[], { changes }: Comparison): string | undefined {
    if (changes.has(`service ${service.name}`)) return undefined;
    if (isOwnerUpdating(service) && this.#before.get(service.id)?.service.update !== "paused")
      return "it is being updated";
    return lost.some((task) => changes.has(this.#machineOf(task))) ? undefined : "its machines were not changed";
  }
}

function idsOf(tasks: readonly TaskDetails[]): ReadonlySet<string> {
  return new Set(tasks.map(({ id }) => id));
}

function slotsIn(tasks: readonly TaskDetails[]): number {
  return new Set(tasks.map(slotOf)).size;
}
