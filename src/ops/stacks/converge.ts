import { emit, type LiveCluster } from "../../core/context.ts";
import { awaitsHealth, obstaclesOf, type Suspect, suspectsAmong } from "../../core/health/obstacles.ts";
import { unprovenText } from "../../core/health/relapses.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { Held } from "../../core/run/under-lock.ts";
import { goalOf } from "../../swarm/api/goal.ts";
import type { TaskDetails } from "../../swarm/api/task-details.ts";
import { nanosecondsPerMillisecond } from "../../swarm/api/values.ts";
import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import type { LiveService } from "../../swarm/stacks/live.ts";
import { container, isJob, isMigration, modeOf, nameOf, replicasOf, valueAt } from "../../swarm/stacks/spec.ts";
import { proofAfterCrash, steadyMs } from "../../swarm/tasks/crash-loop.ts";
import { hasEnded, type Obstacle, runsSince } from "../../swarm/tasks/evidence.ts";
import { unclearText, type Verdict, whyOverrun } from "../../swarm/tasks/judge.ts";
import { roomFixFor } from "../../swarm/tasks/no-node.ts";
import { fits, isOpen } from "../../swarm/tasks/placement.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { credentialsIn, hidingCredentials } from "../../util/credentials.ts";
import { type Fix, findingLine, refusal } from "../../util/finding.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { noteEndings } from "../drain/note-endings.ts";
import { explainTask } from "../tasks/explain.ts";
import { type PostMortem, postMortem } from "../tasks/post-mortem.ts";
import { differences, fieldChanges, isRunTime } from "./differences.ts";
import { mayGrowFor } from "./growth.ts";
import { retryOf, setSlots } from "./run-migration.ts";
import { type Sample, type Scope, sampler } from "./sample.ts";
import type { ServiceFailure, StackOptions } from "./types.ts";

/** What to wait for. */
export interface Awaited extends StackOptions {
  readonly scope: Scope;
  /** What fails if they do not converge, such as `the stack shop`. */
  readonly title: string;
  readonly managers: OpenSwarm;
  /** As they were deployed. */
  readonly services: readonly RawObject[];
  /** By service that this command has written: what progress calls its work, and whether its tasks are replaced. */
  readonly written: ReadonlyMap<string, { readonly work: string; readonly restarts: boolean }>;
  /** The stack before those writes. */
  readonly before: Sample;
  readonly credentials: readonly string[];
  /** Lets other commands run during the wait. */
  readonly aside?: Held["aside"];
  /** When `timeoutMs` began, by the clock's `elapsed`, if that was before this wait. */
  readonly startedMs?: number | undefined;
  /** What to do if it fails, given the services that Docker rolls back by itself, and whether only the time has run out. */
  hint(undone: readonly string[], isLate: boolean): string;
}

/** How long a command waits for all its services. */
export const defaultTimeoutMs = 600_000;

/** The orchestrator replaces a task a moment after it has ended. */
const stuckMs = 2000;
/** How long an answer about the same waiting tasks stands. */
const answerMs = 30_000;
const logLines = 10;

/** One service over time. */
class Course {
  readonly name: string;
  /** `failed` is final. `troubled` lasts from a failure, or the lack of a node, until the service is steady. */
  state: "starting" | "troubled" | "steady" | "failed" = "starting";
  service: LiveService | undefined;
  verdict: Verdict | undefined;
  /** The task to explain. */
  culprit: TaskDetails | undefined;
  /** The task to explain if none of this deploy has failed. */
  laggard: TaskDetails | undefined;
  /** Its tasks that are worth a closer look, and the first of them for which that has found something. */
  suspects: readonly Suspect[] = [];
  obstacle: (Obstacle & { readonly task: TaskDetails }) | undefined;
  /** Whether a watcher is expected to add a machine for it. */
  awaitsGrowth = false;
  /** The number of slots that a migration needs now, for another try. */
  slotsDue: number | undefined;
  /** What became of its update. */
  fate = "";
  /** What others have done to it meanwhile that leaves the release in place. */
  readonly remarks = new Set<string>();
  readonly #spec: RawObject;
  readonly #awaited: Awaited;
  readonly #knownFailures = new Set<string>();
  /** The ids of the tasks that its update is to replace. */
  readonly old: readonly string[];
  /** When each task was first seen in each of its states. */
  readonly #seenMs = new Map<string, number>();
  /** For how long the youngest of the tasks that its update replaces had been running; 0 if there are none. */
  readonly #formerMs: number;
  /** Since when each task that was seen running has run, by the leader's clock. */
  readonly #ranSince = new Map<string, number>();
  /** How long its tasks must stay up because of a crash, and how long the crashed task ran. */
  #proof = { ms: 0, lifeMs: 0 };
  /** Whether it would be steady without that. */
  #lacksOnlyProof = false;
  #blockedMs: number | undefined;
  #firstSpec: RawObject | undefined;
  #same = { as: "", sinceMs: 0 };
  #troubledMs: number | undefined;
  #failedMs = 0;
  #stoppingMs = Number.NEGATIVE_INFINITY;

  constructor(spec: RawObject, awaited: Awaited) {
    const name = nameOf(spec);
    this.name = name;
    this.#spec = spec;
    this.#awaited = awaited;
    const { before, written } = awaited;
    const tasks = before.tasks.get(before.services.find((one) => one.name === name)?.id ?? "") ?? [];
    this.old = written.get(name)?.restarts ? tasks.map(({ id }) => id) : [];
    const starts = (this.old.length > 0 && before.verdicts.get(name)?.good.map(runsSince)) || [];
    this.#formerMs = starts.length > 0 ? (awaited.managers.observed.leaderNowMs ?? 0) - Math.max(...starts) : 0;
    for (const { id, state } of tasks)
      if (/failed|rejected|complete/.test(state) || this.old.includes(id)) this.#knownFailures.add(id);
  }

  /** @param calmMs since when no other service is starting: tasks may fail until what they need is there. */
  see({ services, verdicts, tasks }: Sample, nowMs: number, calmMs: number): undefined {
    const service = services.find(({ name }) => name === this.name);
    const verdict = verdicts.get(this.name);
    const when = typeof this.#awaited.scope === "string" ? "during the deploy" : "meanwhile";
    if (!service || !verdict) return this.#fail(`someone removed the service ${when}`);
    [this.service, this.verdict, this.slotsDue, this.#lacksOnlyProof] = [service, verdict, undefined, false];
    if (verdict.state === "overrun") return this.#fail("");
    this.#seeComing(tasks.get(service.id) ?? []);
    // Why a task had no node says nothing once it has one.
    if (this.culprit?.state === "pending") this.culprit = undefined;
    const fresh = verdict.failures.filter(({ id }) => !this.#knownFailures.has(id));
    for (const { id } of fresh) this.#knownFailures.add(id);
    this.#seeLives(verdict.good, fresh);
    const as = `${verdict.state} ${verdict.good.map(({ id }) => id).join()}`;
    if (as !== this.#same.as) this.#same = { as, sinceMs: nowMs };
    const sameMs = nowMs - this.#same.sinceMs;
    // A write resets the state of the update, so this rollback is of ours. Otherwise it may be long past.
    const isRolledBack = this.#awaited.written.has(this.name) && service.update.startsWith("rollback");
    if (isRolledBack) {
      this.culprit ??= fresh[0]; // later failures are of the rollback's own tasks
      this.state = "troubled";
      this.fate = `Docker ${service.update === "rollback_completed" ? "has rolled" : "is rolling"} it back`;
      if (service.update === "rollback_paused") this.#fail("Docker's rollback has failed too");
      if (service.update === "rollback_completed") this.#fail(this.fate);
      return;
    }
    this.culprit = (verdict.state === "unplaced" ? verdict.culprit : fresh.at(-1)) ?? this.culprit;
    const fields = this.#changedByOthers(service.spec).join(", ");
    if (fields !== "")
      return this.#fail(
        service.update.startsWith("rollback")
          ? "Docker is rolling it back"
          : `someone else changed the service ${when}: ${fields}`,
      );
    const monitorMs = Number(valueAt(service.spec, "UpdateConfig", "Monitor") ?? 0) / nanosecondsPerMillisecond;
    // A scheduler may start the next run before any has been steady.
    const isBetweenRuns = this.remarks.size > 0 && verdict.good.every(({ state }) => state === "complete");
    const isOver = modeOf(service.spec).endsWith("Job") || isBetweenRuns;
    const isChanged = this.#awaited.written.has(this.name) || this.#troubledMs !== undefined;
    this.#lacksOnlyProof = isSettled(verdict) && (isOver || sameMs >= Math.max(steadyMs, isChanged ? monitorMs : 0));
    if (this.#lacksOnlyProof && (isOver || sameMs >= this.#proof.ms)) {
      [this.state, this.#troubledMs, this.culprit] = ["steady", undefined, undefined];
      return;
    }
    // A new task may need the port or the memory of the one that it replaces.
    const isStopping = ({ id, state, isEnding }: TaskDetails) =>
      isEnding && state === "running" && this.old.includes(id);
    if (verdict.culprit?.desiredState === "ready" && tasks.get(service.id)?.some(isStopping)) this.#stoppingMs = nowMs;
    const isUnplaced =
      verdict.state === "unplaced" && (this.old.length === 0 || Math.min(sameMs, nowMs - this.#stoppingMs) >= stuckMs);
    const isFailing = fresh.length > 0 || isUnplaced;
    if (isFailing) this.#troubledMs ??= nowMs;
    this.state = this.#troubledMs === undefined ? "starting" : "troubled";
    if (fresh.length > 0) this.#failedMs = nowMs;
    const retry = retryOf(service, tasks.get(service.id) ?? []);
    if (retry && nowMs - this.#failedMs >= retry.delayMs) this.slotsDue = retry.slots;
    if (verdict.state === "stuck" && sameMs >= stuckMs && !retry)
      this.#fail(service.update.endsWith("paused") ? "its update is paused" : "the swarm will not restart the task");
    else if (
      isFailing &&
      !(this.awaitsGrowth && verdict.state === "unplaced") &&
      nowMs - Math.max(this.#troubledMs ?? nowMs, calmMs) >= (this.#awaited.graceMs ?? 30_000)
    )
      this.#fail(verdict.state === "unplaced" ? "" : "its tasks keep failing");
  }

  /** The time for the proof is belt's own demand, and so fails no deploy that is late. Returns what to warn of instead. */
  waiveProof(): string | undefined {
    if (this.state !== "troubled" || !this.#lacksOnlyProof) return undefined;
    this.state = "steady";
    return unprovenText(this.name, this.#proof.lifeMs);
  }

  get progress(): string {
    return `${this.name} ${this.verdict?.good.length ?? 0}/${this.verdict?.desired ?? "?"}`;
  }

  /** Tasks that crash some time after each start pass a wait that is shorter than that. */
  #seeLives(good: readonly TaskDetails[], failures: readonly TaskDetails[]): void {
    for (const task of good) this.#ranSince.getOrInsert(task.id, runsSince(task));
    for (const task of failures.filter(({ state }) => state === "failed")) {
      const lifeMs = runsSince(task) - (this.#ranSince.get(task.id) ?? runsSince(task));
      const ms = proofAfterCrash(lifeMs, this.#formerMs) ?? 0;
      if (ms > this.#proof.ms) this.#proof = { ms, lifeMs };
    }
  }

  /** The swarm keeps the failed tasks of earlier releases, which say nothing about this one. */
  #seeComing(tasks: readonly TaskDetails[]): void {
    const isOwn = ({ id }: TaskDetails): boolean => !this.old.includes(id);
    const coming = tasks
      .filter(isOwn)
      .filter(({ state, isEnding }) => !isEnding && !/running|complete|failed|rejected/.test(state));
    const { culprit, down = [] } = this.verdict ?? {};
    const current = culprit && !this.verdict?.failures.includes(culprit) ? [culprit] : [];
    this.laggard = [...current, ...down, ...coming].find(isOwn);
  }

  /** Picks the suspects among its living tasks and this deploy's last failure. */
  suspect({ tasks }: Sample, nowMs: number): void {
    const ageMs = ({ id, state, isEnding }: TaskDetails): number => {
      const key = `${id} ${state} ${isEnding}`;
      if (!this.#seenMs.has(key)) this.#seenMs.set(key, nowMs);
      return nowMs - (this.#seenMs.get(key) ?? nowMs);
    };
    // A slow task must not hide the one for which the service has failed.
    const isDecided = this.culprit !== undefined && (this.state === "failed" || this.fate !== "");
    const isOwn = (task: TaskDetails): boolean =>
      task.id === this.culprit?.id ||
      (!hasEnded(task) && (task.isEnding || !(isDecided || this.old.includes(task.id))));
    this.suspects = suspectsAmong((tasks.get(this.service?.id ?? "") ?? []).filter(isOwn), ageMs);
    if (this.suspects.length === 0) [this.obstacle, this.#blockedMs] = [undefined, undefined];
  }

  /** Takes what was found about the suspects. Fails if it is found twice that waiting cannot help. */
  learn(found: ReadonlyMap<string, Obstacle>, nowMs: number, calmMs: number): void {
    [this.obstacle] = this.suspects.flatMap(({ task }) => {
      const obstacle = found.get(task.id);
      return obstacle ? { ...obstacle, task } : [];
    });
    this.#blockedMs = this.obstacle?.isLasting && !this.fate ? (this.#blockedMs ?? nowMs) : undefined;
    if (this.#blockedMs === undefined || isSettled(this.verdict)) return;
    if (nowMs - Math.max(this.#blockedMs, calmMs) >= (this.#awaited.graceMs ?? stuckMs)) this.#fail("");
  }

  /** What mends it, if that is known. */
  get fix(): Fix | undefined {
    return this.obstacle ? this.obstacle.fix : roomFixFor(this.culprit?.error ?? "");
  }

  /** The fields that differ from the first look. Scaling and restarts only get a remark. */
  #changedByOthers(spec: RawObject): readonly string[] {
    this.#firstSpec ??= spec;
    const changed = differences(this.#firstSpec, spec);
    const [from, to] = [replicasOf(this.#spec), replicasOf(spec)];
    if (from !== to) this.remarks.add(`someone else has scaled ${this.name} from ${from} to ${to}`);
    if (changed.some(({ path }) => path === "TaskTemplate.ForceUpdate"))
      this.remarks.add(`someone else has restarted ${this.name}`);
    return fieldChanges(changed.filter((one) => !isRunTime(one))).map(({ field }) => field);
  }

  #fail(fate: string): undefined {
    [this.state, this.fate] = ["failed", fate];
  }
}

/**
 * Waits until all services have converged and stayed so.
 *
 * @throws BeltError `stack.failed` with each failing task, its node and the cause.
 */
export async function converge(context: LiveCluster, awaited: Awaited, signal: AbortSignal): Promise<void> {
  const { scope, title, managers, written, timeoutMs = defaultTimeoutMs } = awaited;
  const { clock } = context.deps;
  const courses = awaited.services.map((spec) => new Course(spec, awaited));
  const open = (): readonly Course[] => courses.filter(({ state }) => state !== "steady");
  const sampleStack = sampler(context, managers, scope, awaited.before.found);
  const replaced = new Set(courses.flatMap(({ old }) => old));
  const unfinished = new Map(written);
  const noted = new Set<string>();
  let [calmMs, nodesMs] = [clock.elapsed(), clock.elapsed()];
  let { nodes } = managers.observed;
  let sample = awaited.before;
  let asked = { about: "", ms: Number.NEGATIVE_INFINITY };
  const investigate = async (): Promise<void> => {
    const suspects = courses.flatMap((course) => course.suspects);
    const observed = { ...managers.observed, nodes };
    const found = await obstaclesOf(context, { observed, suspects, calls: managers.calls }, signal);
    for (const course of courses) course.learn(found, clock.elapsed(), calmMs);
  };
  const finishIfSteady = ({ name, state }: Course): void => {
    const { work } = unfinished.get(name) ?? {};
    if (state === "steady" && work !== undefined && unfinished.delete(name))
      emit(context, { event: "work-finished", work, effect: "changed" });
  };
  const what = (): string =>
    `tasks of ${open()
      .map(({ progress }) => progress)
      .join(", ")}`;
  const ms = timeoutMs - (awaited.startedMs === undefined ? 0 : clock.elapsed() - awaited.startedMs);
  const waiting = poll(context.deps, { ms, everyMs: 500, what }, signal, async () => {
    sample = await sampleStack(signal, undefined, { nodes, replaced });
    const nowMs = clock.elapsed();
    // A global service looks stuck if one of its nodes has been drained since they were listed.
    if (nowMs - nodesMs > 10_000 || courses.some(({ name }) => sample.verdicts.get(name)?.state === "stuck")) {
      [nodes, nodesMs] = [await managers.nodes.list(signal), nowMs];
      const unplaced = courses.filter(({ verdict }) => verdict?.state === "unplaced" && awaited.graceMs === undefined);
      const mayGrow = unplaced.length > 0 ? await mayGrowFor(context, managers, signal) : () => false;
      for (const course of unplaced) course.awaitsGrowth = mayGrow(course.name);
    }
    for (const course of courses) {
      const told = course.remarks.size;
      course.see(sample, nowMs, calmMs);
      course.suspect(sample, nowMs);
      for (const message of [...course.remarks].slice(told)) emit(context, { event: "note", message });
      finishIfSteady(course);
    }
    if (
      courses.some(
        ({ state, verdict, obstacle }) => state === "starting" && !isSettled(verdict) && !obstacle?.isLasting,
      )
    )
      calmMs = nowMs;
    const about = courses
      .flatMap(({ suspects }) => suspects.map(({ task, kind }) => task.id + task.state + kind))
      .join();
    const isBlocked = courses.some(({ obstacle }) => obstacle?.isLasting);
    const hasFailed = (): boolean => courses.some(({ state }) => state === "failed");
    if (about === "") asked = { ...asked, about };
    else if (hasFailed() || nowMs - asked.ms >= (isBlocked || about !== asked.about ? stuckMs : answerMs)) {
      await investigate();
      asked = { about, ms: clock.elapsed() };
    }
    if (open().length === 0 || hasFailed()) return true;
    for (const { name, slotsDue } of courses) if (slotsDue) await setSlots(managers, name, slotsDue, signal);
    if (about !== asked.about) return false;
    // One note for each kind of trouble of a service.
    const topicOf = ({ name, obstacle, state }: Course): string =>
      `${name} ${typeof obstacle?.fix === "object" ? obstacle.fix.steps : (obstacle?.fix ?? state)}`;
    const troubled = courses.filter(
      (one) => (one.state === "troubled" || one.suspects.length > 0) && !noted.has(topicOf(one)),
    );
    for (const course of troubled) noted.add(topicOf(course));
    const found = await explain(context, { ...awaited, courses: troubled, nodes, lines: 0 }, signal);
    for (const [index, failure] of found.entries()) {
      const message = findingLine({ what: sentenceOf(failure), fix: `${troubled[index]?.fix ?? ""}` });
      emit(context, { event: "note", message });
    }
    return false;
  });
  const isOver = await (awaited.aside?.(waiting) ?? waiting);
  for (const course of isOver ? [] : open()) {
    const message = course.waiveProof();
    if (message === undefined) continue;
    emit(context, { event: "note", message });
    awaited.onWarning?.(message);
    finishIfSteady(course);
  }
  if (open().length === 0) {
    const stopping = courses.flatMap((course) => stillRunning(course, sample, nodes)).join(", ");
    if (stopping !== "")
      emit(context, {
        event: "note",
        message: `old tasks are still shutting down, for at most their stop_grace_period: ${stopping}`,
      });
    for (const { name } of courses.filter(hasClosedItsPort))
      emit(context, {
        event: "note",
        message: `${name} has exited with 0, so nothing answers on its port; if it should keep running, give it the label belt.kind=server`,
      });
    const verdicts = new Map(courses.flatMap(({ name, verdict }) => (verdict ? [[name, verdict] as const] : [])));
    return await concludeSettled(context, awaited, verdicts, signal);
  }
  const failed = open().filter(({ state, obstacle }) => !isOver || state !== "starting" || obstacle?.isLasting);
  const failures = await explain(context, { ...awaited, courses: failed, nodes, lines: logLines }, signal);
  for (const failure of failures) awaited.onFailure?.(failure);
  const lines = failures.map((failure, index) => [sentenceOf(failure), failed[index]?.fate].filter(Boolean).join("; "));
  const counts = failed.flatMap(({ name, service }) => {
    const verdict = sample.verdicts.get(name);
    return verdict && !modeOf(service?.spec ?? {}).endsWith("Job")
      ? `${name} runs ${verdict.running} of ${verdict.desired} tasks`
      : [];
  });
  if (counts.length > 0) lines.push(`now ${counts.join(", ")}`);
  const going = open().filter((one) => !failed.includes(one) && !isSettled(one.verdict));
  if (going.length > 0) lines.push(`still starting: ${going.map(({ progress }) => progress).join(", ")}`);
  const end = isOver
    ? "has failed"
    : `did not ${awaited.services.every(isJob) ? "finish" : "converge"} within ${Math.round(timeoutMs / 1000)} s; the swarm keeps trying in the background`;
  const isShort = context.spec.extras?.length && failures.some(({ cause }) => cause.includes("no room"));
  const growth = isShort ? "No watcher has added a machine in time: belt watch status. " : "";
  const images = failures.some(({ cause }) => cause.startsWith("no such image"))
    ? "Send a local image to the nodes with --push or belt push; a private registry needs its login in engine.registries, or --with-registry-auth. "
    : "";
  const undone = courses.filter(({ service }) => /^rollback_(?:started|completed)$/.test(service?.update ?? ""));
  const hint = awaited.hint(
    undone.map(({ name }) => name).filter((name) => written.has(name)),
    !isOver,
  );
  const overrun = overrunHint(failed, managers);
  const fixes = overrun ? [] : failed.flatMap(({ fix }) => (fix ? `${fix}` : []));
  throw refusal("stack.failed", [{ message: [`${title} ${end}`, ...lines].join("\n") }], {
    after: [...fixes, overrun ?? `${growth}${images}${hint}`],
  });
}

/** A job that has overrun goes on under any leader. Any manager may lead next, so all engines need a restart. */
function overrunHint(failed: readonly Course[], { observed }: OpenSwarm): string | undefined {
  const jobs = failed.filter(({ verdict }) => verdict?.state === "overrun");
  if (jobs.length === 0) return undefined;
  const managers = compressNames(observed.machines.flatMap(({ name, node }) => (node?.manager ? name : [])));
  const remove = quoteCommand(["belt", "docker", "service", "rm", ...jobs.map(({ name }) => name)]);
  const restart = quoteCommand(["belt", "restart", "--engine", managers]);
  // The next deploy does not run a migration as a job.
  const fix = jobs.every(({ service }) => isMigration(service?.spec ?? {})) ? remove : `${remove} && ${restart}`;
  return `Check what the extra runs have done. To end them, run this and then deploy again: ${fix}`;
}

function hasClosedItsPort({ service, verdict }: Course): boolean {
  const { kind, hasPorts = false } = service ? goalOf(service) : {};
  return kind === "unstated" && hasPorts && verdict?.running === 0 && verdict.good.length > 0;
}

/** The replaced tasks that were told to stop and have not yet, each with its node. */
function stillRunning(
  { name, service, old }: Course,
  { tasks }: Sample,
  nodes: readonly SwarmNode[],
): readonly string[] {
  return (tasks.get(service?.id ?? "") ?? []).flatMap(({ id, state, isEnding, slot, nodeId }) => {
    const node = nodes.find((one) => one.id === nodeId);
    const runs = old.includes(id) && isEnding && state === "running" && node && node.status !== "down";
    return runs ? `${name}.${slot || machineNameOf(node)} on ${machineNameOf(node)}` : [];
  });
}

/** Whether nothing is left to wait for, or to start again. */
export function isSettled(verdict: Verdict | undefined): boolean {
  return verdict?.state === "done" || verdict?.state === "unclear";
}

/** Keeps how one-shots ended, so that no later command has to ask their nodes, and names the services that could not be judged. */
export async function concludeSettled(
  context: LiveCluster,
  { managers, before: { found }, onWarning }: Pick<Awaited, "managers" | "before" | "onWarning">,
  verdicts: Sample["verdicts"],
  signal: AbortSignal,
): Promise<void> {
  for (const [name, { state }] of verdicts) {
    if (state !== "unclear") continue;
    emit(context, { event: "note", message: unclearText(name) });
    onWarning?.(unclearText(name));
  }
  if (found.size === 0) return;
  const machines = () => managers.observed;
  await noteEndings(context, { manager: managers, machines, found }, signal).catch(() => signal.throwIfAborted()); // without the note, later commands ask the node
}

function sentenceOf({ task, machine, cause }: ServiceFailure): string {
  return `${task}${machine === undefined ? "" : ` on ${machine}`}: ${cause}`;
}

interface Explaining extends Awaited {
  readonly courses: readonly Course[];
  readonly nodes: readonly SwarmNode[];
  readonly lines: number;
}

async function explain(
  context: LiveCluster,
  { courses, nodes, lines, managers, credentials }: Explaining,
  signal: AbortSignal,
): Promise<readonly ServiceFailure[]> {
  if (courses.length === 0) return [];
  const listed = await managers.services.list(signal);
  return await forAll(courses, async ({ name, culprit, laggard, obstacle, verdict, service: live, progress }) => {
    const service = listed.find((one) => one.name === name);
    if (verdict?.state === "overrun")
      return { service: name, task: name, node: undefined, cause: whyOverrun, lastLines: [] };
    const isLate = !isSettled(verdict);
    const task = obstacle?.task ?? culprit ?? (isLate ? laggard : undefined);
    if (!task || !service || !live) {
      // A global service that was just created has no tasks yet either.
      const isSuitable = (node: SwarmNode) => isOpen(node) && service?.constraints.every((one) => fits(one, node));
      const isNowhere = verdict?.state === "unplaced" && !nodes.some(isSuitable) && service;
      const cause = isNowhere
        ? `no available node meets its constraints (${service.constraints.join(", ") || "none"})`
        : `${progress.slice(name.length + 1)} tasks run`;
      return { service: name, task: name, node: undefined, cause, lastLines: [] };
    }
    const facts: PostMortem =
      obstacle && !hasEnded(task)
        ? { lastLines: [] }
        : await postMortem(context, { task, observed: managers.observed, lines }, signal);
    const hide = hidingCredentials([...credentials, ...credentialsOf(live)]);
    const host = nodes.find(({ id }) => id === task.nodeId);
    const node = host?.hostname;
    const ended =
      service.goal.kind === "server"
        ? "it ended with exit code 0, but a service is expected to keep running; for a one-off job, write deploy.mode: replicated-job"
        : "it was stopped, and ended with exit code 0";
    const isUnproven = awaitsHealth(task, live.spec) || (task.state === "starting" && facts.awaitsHealth);
    const waits = isUnproven ? "it is waiting for its health check to pass" : `it is still ${task.state}`;
    const shutDown = live.oneShot ? "the swarm shut it down, so its work may be half done" : "it was shut down";
    const cause =
      obstacle?.why ||
      explainTask(task, { service, nodes, container: facts }) ||
      (task.state === "complete" ? ended : task.isEnding ? shutDown : waits);
    const slot = service.isGlobal || modeOf(live.spec) === "GlobalJob" ? (node ?? task.nodeId) : task.slot;
    return {
      service: name,
      task: `${name}.${slot}`,
      node,
      ...(host && { machine: machineNameOf(host) }),
      cause: hide(cause),
      lastLines: facts.lastLines.map(hide),
    };
  });
}

function credentialsOf({ spec }: LiveService): readonly string[] {
  const env = valueAt(spec, ...container, "Env");
  return credentialsIn(
    Object.fromEntries((Array.isArray(env) ? env : []).map((line) => String(line).split(/=(.*)/s, 2))),
  );
}
