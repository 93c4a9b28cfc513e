import { isDeepStrictEqual } from "node:util";
import type { RawObject, SwarmNode } from "../../../src/swarm/engine.ts";
import { meetsConstraints, schedule } from "./scheduler.ts";
import {
  type Behavior,
  hasEnded,
  type Service,
  type Swarm,
  slotOf,
  type Task,
  type Timer,
  type Update,
} from "./state.ts";

/** What containers do unless a {@link Behavior} says otherwise. */
const usual = {
  startMs: 1000,
  stopMs: 0,
  runMs: 60_000,
  refusal: "",
  error: "",
  crash: "",
  ends: false,
  exitsCleanly: false,
};

/** The engine's defaults, in nanoseconds as in a spec. */
const restartDelayNs = 5e9;
const monitorNs = 5e9;

/** How long a new task waits for the end of the one that it replaces. */
const oldTaskMs = 60_000;

/** A swarm after one round of its leader's work. Its services and tasks are the same objects if there was none. */
export function orchestrated(swarm: Swarm, timer: Timer): Swarm {
  return swarm.services ? new Round(swarm, timer).run() : swarm;
}

/** A service after a client has written its spec, or has asked for the `previous` one. */
export function withSpec(service: Service, next: RawObject | "previous"): Service {
  const spec = next === "previous" ? (service.previous ?? service.spec) : next;
  // An updater goes on undisturbed if it has this goal already, but nobody sees its status any more.
  const update = service.update && isDeepStrictEqual(spec, service.spec) ? service.update : "due";
  const status = next === "previous" ? "rollback_started" : undefined;
  const run = isJob(service) && { iteration: (service.iteration ?? 0) + 1 };
  return { version: service.version + 1, spec, previous: service.spec, status, update, ...run };
}

/**
 * Nodes report all their ended tasks to a new leader, in any order, so it may take an older task for a slot's last one. It fills such a
 * slot again, and also that of a failed job.
 */
export function afterElection(swarm: Swarm): Swarm {
  const { tasks = [], services = {} } = swarm;
  const isRefilled = (task: Task): boolean =>
    isJob(services[task.serviceId]) ||
    tasks.some((other) => other !== task && other.serviceId === task.serviceId && slotOf(other) === slotOf(task));
  return {
    ...swarm,
    tasks: tasks.map((task) => (task.isGivenUp && isRefilled(task) ? { ...task, isGivenUp: false } : task)),
  };
}

export function templateOf({ spec }: Service): RawObject {
  return Object(spec["TaskTemplate"]);
}

/** Follows swarmkit's manager/orchestrator: the restart supervisor, the constraint enforcer and the updater. */
class Round {
  readonly #swarm: Swarm;
  readonly #timer: Timer;
  readonly #nodes: ReadonlyMap<string, SwarmNode>;
  readonly #tasks: Map<string, Task>;
  #services: Readonly<Record<string, Service>>;
  #taskCount: number;
  #hasChangedTasks = false;

  constructor(swarm: Swarm, timer: Timer) {
    this.#swarm = swarm;
    this.#timer = timer;
    this.#nodes = new Map(swarm.nodes.map((node) => [node.id, node]));
    this.#tasks = new Map(swarm.tasks?.map((task) => [task.id, task]));
    this.#services = swarm.services ?? {};
    this.#taskCount = swarm.taskCount ?? 0;
  }

  run(): Swarm {
    for (const task of this.#all()) if (!hasEnded(task)) this.#report(task);
    for (const task of this.#all()) if (task.desired !== "shutdown") this.#supervise(task);
    const before = this.#liveByService();
    for (const id of Object.keys(this.#services)) this.#scale(id, before.get(id) ?? []);
    const scaled = this.#liveByService();
    for (const id of Object.keys(this.#services)) this.#update(id, scaled.get(id) ?? []);
    for (const [task, decision] of schedule(this.#swarm.nodes, this.#services, this.#all())) {
      if ("node" in decision)
        this.#set(task, { state: "ready", error: "", nodeId: decision.node.id, nodeVersion: decision.node.version });
      else if (decision.error !== task.error) this.#set(task, decision);
    }
    const tasks = this.#hasChangedTasks ? this.#withinHistory() : this.#swarm.tasks;
    return { ...this.#swarm, services: this.#services, tasks, taskCount: this.#taskCount };
  }

  /** What a task's node does with it, and reports if it lives. */
  #report(task: Task): void {
    const { state, desired, sinceMs, nodeId } = task;
    const { startMs, stopMs, runMs, refusal, error, crash, ends, exitsCleanly } = this.#behaviorOf(task);
    if (state === "pending") {
      if (desired === "shutdown") this.#set(task, { state: "shutdown" });
    } else if (!this.#nodes.has(nodeId)) this.#set(task, { state: "orphaned" });
    else if (this.#swarm.gone?.[nodeId] !== undefined || this.#swarm.missed?.includes(nodeId)) {
      if (!task.isLost && state !== "ready") this.#set(task, { isLost: true });
    } else if (desired === "shutdown") {
      if (state !== "running" || task.isLost || this.#timer.reached(sinceMs + stopMs))
        this.#set(task, { state: "shutdown" });
    } else if (task.isLost && exitsCleanly) this.#set(task, { state: "complete" });
    else if (task.isLost) this.#set(task, { state: "failed", error: "task: non-zero exit (255)" });
    else if (state === "ready" && refusal) this.#set(task, { state: "rejected", error: refusal });
    else if (state === "ready" && desired !== "ready") this.#set(task, { state: "starting" });
    else if (state === "starting" && this.#timer.reached(sinceMs + startMs))
      this.#set(task, { state: error ? "failed" : "running", error });
    else if (state === "running" && crash && this.#timer.reached(sinceMs + runMs))
      this.#set(task, { state: "failed", error: crash });
    else if (
      state === "running" &&
      (desired === "complete" || ends || isMigration(task)) &&
      this.#timer.reached(sinceMs + runMs)
    )
      this.#set(task, { state: "complete", ranMs: runMs });
  }

  #behaviorOf({ id, serviceId, slot, nodeId, template }: Task): typeof usual {
    if (!this.#swarm.behaviors?.length) return usual;
    const own = { serviceId, slot, nodeId, image: Object(template["ContainerSpec"]).Image };
    const matches = (one: Behavior): boolean =>
      !one.spares?.includes(id) && Object.entries(own).every(([key, value]) => (one[key] ?? value) === value);
    return Object.assign({}, usual, ...(this.#swarm.behaviors ?? []).filter(matches));
  }

  /** Replaces a task that failed or lost its node, and lets one start that has waited enough. */
  #supervise(task: Task): void {
    const service = this.#services[task.serviceId];
    if (!service) this.#stop([task]);
    if (!service || (task.state === "complete" && isJob(service))) return;
    // One that ends before its turn gets no successor until then. Source: swarmkit, restart.go, waitRestart.
    if (hasEnded(task) && task.hold && !this.#timer.reached(task.hold.untilMs)) return;
    const node = this.#nodes.get(task.nodeId);
    const isEvicted = task.nodeId !== "" && (!node || node.status === "down" || node.availability === "drain");
    if (hasEnded(task) || (isEvicted && !isJob(service))) {
      const isGivenUp = !mayRestart(task);
      this.#set(task, { desired: "shutdown", ...(isGivenUp && { isGivenUp }) });
      if (isGivenUp || (task.slot === 0 && isEvicted)) return;
      const delayNs = Object(templateOf(service)["RestartPolicy"]).Delay ?? restartDelayNs;
      const untilMs = this.#timer.nowMs + (node?.availability === "drain" ? 0 : delayNs / 1e6);
      const id = this.#create(task.serviceId, task, { untilMs, taskIds: [task.id] });
      this.#set({ ...task, id }, { attempts: (task.attempts ?? 0) + 1 });
    } else if (node?.availability === "active" && node.version !== task.nodeVersion) {
      // Any write to an active node ends the tasks that their service's present constraints do not allow there.
      const rejection = { state: "rejected", error: "assigned node no longer meets constraints" } as const;
      this.#set(task, { nodeVersion: node.version, ...(!meetsConstraints(templateOf(service), node) && rejection) });
    } else if (task.hold && this.#mayStart(task.hold))
      this.#set(task, { desired: isJob(service) ? "complete" : "running", hold: undefined });
  }

  #mayStart({ untilMs, taskIds }: NonNullable<Task["hold"]>): boolean {
    const isOver = (id: string): boolean => {
      const old = this.#tasks.get(id);
      return !old || hasEnded(old) || this.#nodes.get(old.nodeId)?.status === "down";
    };
    return this.#timer.reached(untilMs) && (taskIds.every(isOver) || this.#timer.reached(untilMs + oldTaskMs));
  }

  /** Gives a service as many slots as its mode asks for. */
  #scale(id: string, all: readonly Task[]): void {
    const service = this.#services[id];
    const live = all.filter(({ iteration }) => iteration === service.iteration);
    this.#stop(all.filter(({ iteration }) => iteration !== service.iteration));
    const { Replicated, ReplicatedJob, Global, GlobalJob } = Object(service.spec["Mode"]);
    const slots = Map.groupBy(live, slotOf);
    // The orchestrators of a leader's former terms all find the same slot of a job empty.
    const create = (place: Pick<Task, "slot" | "nodeId">): void => {
      const leader = isJob(service) && this.#swarm.nodes.find(({ manager }) => manager?.leader);
      const formerTerms = (leader && this.#swarm.formerTerms?.[leader.id]) || 0;
      for (let term = 0; term <= formerTerms; term++) this.#create(id, place);
    };
    if (Global || GlobalJob) {
      for (const node of this.#nodes.values()) {
        const own = slots.get(node.id) ?? [];
        if (!meetsConstraints(templateOf(service), node)) this.#stop(Global ? own : []);
        else if (own.length === 0 && node.availability === "active" && node.status !== "down")
          create({ slot: 0, nodeId: node.id });
      }
      return;
    }
    const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = ReplicatedJob ?? {};
    const completed = live.filter(({ state }) => state === "complete").length;
    // The engine subtracts these without a sign, so a job that has overshot always has more to do.
    if (ReplicatedJob && completed > TotalCompletions && completed === live.length) create({ slot: 1, nodeId: "" });
    const count = ReplicatedJob ? Math.min(TotalCompletions, completed + MaxConcurrent) : (Replicated?.Replicas ?? 1);
    for (let slot = 1, missing = count - slots.size; missing > 0; slot++) {
      if (slots.has(String(slot))) continue;
      create({ slot, nodeId: "" });
      missing -= 1;
    }
    if (slots.size <= count) return;
    // Those go first that do not run, then those on the fullest nodes.
    const seen = new Map<string, number>();
    const ranked = [...slots.values()].map((tasks) => {
      const [{ nodeId, state }] = tasks;
      seen.set(nodeId, (seen.get(nodeId) ?? 0) + 1);
      return { tasks, rank: state === "running" ? (seen.get(nodeId) ?? 0) : slots.size + 1 };
    });
    for (const { tasks } of ranked.sort((a, b) => a.rank - b.rank).slice(count)) {
      this.#stop(tasks);
      for (const task of tasks) if (task.isGivenUp || task.nodeId === "") this.#tasks.delete(task.id);
    }
  }

  /** Takes a rolling update one step further. */
  #update(id: string, live: readonly Task[]): void {
    const service = this.#services[id];
    const { update, status, spec } = service;
    if (update === "due") this.#beginUpdate(id, Map.groupBy(live, slotOf));
    if (!update || update === "due") return;
    const slots = Map.groupBy(live, slotOf);
    const isRollback = status === "rollback_started";
    const settings = Object(spec[isRollback ? "RollbackConfig" : "UpdateConfig"]);
    const { Parallelism = 1, Delay = 0, Monitor, MaxFailureRatio = 0, FailureAction = "pause", Order } = settings;
    const monitorMs = (Delay >= (Monitor || monitorNs) ? Delay + 1e9 : Monitor || monitorNs) / 1e6;
    const { watched, failures } = this.#watch(update, monitorMs);
    if (failures / update.total > MaxFailureRatio && FailureAction !== "continue") {
      if (FailureAction === "rollback" && !isRollback)
        this.#setService(id, { ...withSpec(service, "previous"), previous: undefined, update: "due" });
      else this.#setService(id, { status: isRollback ? "rollback_paused" : "paused", update: undefined });
      return;
    }

    const rest = { restsUntilMs: this.#timer.nowMs + Delay / 1e6 };
    const workers = update.workers.flatMap((worker): Update["workers"] => {
      if (worker.restsUntilMs !== undefined) return this.#timer.reached(worker.restsUntilMs) ? [] : [worker];
      // It waits for this very task, even if its node has died and another one runs in its place.
      const task = this.#tasks.get(worker.taskId ?? "");
      if (task && task.state !== "running" && !hasEnded(task)) return [worker];
      if (task?.state === "running" && task.desired !== "shutdown") this.#stop(slots.get(slotOf(task)) ?? [], task);
      return [rest];
    });
    const queue = [...update.queue];
    for (const slot of queue.splice(0, (Parallelism || update.total) - workers.length)) {
      const taskId = this.#updateSlot(id, slots.get(slot) ?? [], Order === "start-first");
      if (taskId) watched[taskId] = null;
      workers.push(taskId ? { taskId } : rest);
    }
    const endsMs = update.endsMs ?? (workers.length === 0 ? this.#timer.nowMs + monitorMs : undefined);
    const next = { ...update, queue, workers, watched, failures, ...(endsMs !== undefined && { endsMs }) };
    if (endsMs !== undefined && this.#timer.reached(endsMs)) this.#endUpdate(id);
    else if (!isDeepStrictEqual(next, update)) this.#setService(id, { update: next });
  }

  #beginUpdate(id: string, slots: ReadonlyMap<string, readonly Task[]>): void {
    const service = this.#services[id];
    const dirty = [...slots].filter(([, tasks]) => tasks.length > 1 || this.#isDirty(tasks[0]));
    const update = { queue: dirty.map(([slot]) => slot), total: dirty.length, workers: [], watched: {}, failures: 0 };
    if (dirty.length === 0 || isJob(service)) this.#endUpdate(id);
    else this.#setService(id, { status: service.status ?? "updating", update });
  }

  #endUpdate(id: string): void {
    const { status } = this.#services[id];
    const ended = status === "rollback_started" ? "rollback_completed" : status && "completed";
    this.#setService(id, { status: ended, update: undefined });
  }

  /** Counts the new tasks that have ended too early. */
  #watch(update: Update, monitorMs: number): { watched: Record<string, number | null>; failures: number } {
    const watched: Record<string, number | null> = {};
    let { failures } = update;
    for (const [id, startedMs] of Object.entries(update.watched)) {
      const task = this.#tasks.get(id);
      if (task && !hasEnded(task)) watched[id] = startedMs ?? (task.state === "running" ? task.sinceMs : null);
      else if (startedMs === null || this.#timer.nowMs - startedMs <= monitorMs) failures += 1;
    }
    return { watched, failures };
  }

  /** Gives the id of the slot's new task, if it needs one. Of two that will do the engine keeps any: here, the one that may not run yet. */
  #updateSlot(serviceId: string, tasks: readonly Task[], startsFirst: boolean): string | undefined {
    const clean = tasks.filter((task) => !this.#isDirty(task));
    const kept = clean.findLast(({ desired }) => desired === "running") ?? clean.at(-1);
    if (kept || !startsFirst) this.#stop(tasks, kept);
    if (kept || !tasks[0]) return undefined;
    const hold = { untilMs: this.#timer.nowMs, taskIds: tasks.map(({ id }) => id) };
    return this.#create(serviceId, tasks[0], startsFirst ? undefined : hold);
  }

  /** A task stays if only the placement has changed, and its node still fits. */
  #isDirty({ template, nodeId, serviceId }: Task): boolean {
    const desired = templateOf(this.#services[serviceId]);
    const node = this.#nodes.get(nodeId);
    const fits = node !== undefined && meetsConstraints(desired, node);
    const compared = (one: RawObject): RawObject => ({ ...one, Placement: fits ? undefined : one["Placement"] });
    return !isDeepStrictEqual(compared(template), compared(desired));
  }

  #create(serviceId: string, { slot, nodeId }: Pick<Task, "slot" | "nodeId">, hold?: Task["hold"]): string {
    const service = this.#services[serviceId];
    const id = `task-${++this.#taskCount}`;
    const desired = hold ? "ready" : isJob(service) ? "complete" : "running";
    const task = { id, serviceId, slot, nodeId: slot === 0 ? nodeId : "", template: templateOf(service), hold };
    const run = service.iteration && { iteration: service.iteration };
    const { nowMs } = this.#timer;
    this.#tasks.set(id, { ...task, ...run, desired, state: "pending", error: "", createdMs: nowMs, sinceMs: nowMs });
    this.#hasChangedTasks = true;
    return id;
  }

  #stop(tasks: readonly Task[], except?: Task): void {
    for (const task of tasks)
      if (task.id !== except?.id) this.#set(task, task.isGivenUp ? { isGivenUp: false } : { desired: "shutdown" });
  }

  #set({ id }: Task, change: Partial<Task>): void {
    const since = (change.state || change.desired) && { sinceMs: this.#timer.nowMs };
    this.#tasks.set(id, { ...(this.#tasks.get(id) as Task), ...change, ...since });
    this.#hasChangedTasks = true;
  }

  /** A new status is a write, too: it moves the version on. */
  #setService(id: string, change: Partial<Service>): void {
    const before = this.#services[id];
    const now = { ...before, ...change };
    const version = before.version + (now.status === before.status ? 0 : 1);
    this.#services = { ...this.#services, [id]: { ...now, version } };
  }

  #all(): readonly Task[] {
    return [...this.#tasks.values()];
  }

  #liveByService(): ReadonlyMap<string, readonly Task[]> {
    const live = this.#all().filter(({ desired, isGivenUp }) => desired !== "shutdown" || isGivenUp);
    return Map.groupBy(live, ({ serviceId }) => serviceId);
  }

  /** Without the oldest ended tasks of each slot, and without those of removed nodes and services. */
  #withinHistory(): readonly Task[] {
    const limit: number = Object(this.#swarm.spec?.["Orchestration"]).TaskHistoryRetentionLimit ?? 5;
    if (!this.#all().some(hasEnded)) return this.#all();
    const counts = new Map<string, number>();
    const isKept = (task: Task): boolean => {
      const key = `${task.serviceId} ${slotOf(task)}`;
      counts.set(key, (counts.get(key) ?? 0) + 1);
      if (!hasEnded(task) || task.desired !== "shutdown") return true;
      if (task.isGivenUp && task.slot > 0) return task.serviceId in this.#services;
      return (counts.get(key) ?? 0) <= limit && this.#nodes.has(task.nodeId) && task.serviceId in this.#services;
    };
    return this.#all().toReversed().filter(isKept).reverse();
  }
}

/** Its program ends, although the engine does not know it as a job. */
function isMigration({ template }: Task): boolean {
  return "belt.job" in Object(Object(template["ContainerSpec"]).Labels);
}

function mayRestart({ template, state, attempts = 0 }: Task): boolean {
  const { Condition, MaxAttempts } = Object(template["RestartPolicy"]);
  if (Condition === "none" || (Condition === "on-failure" && state === "complete")) return false;
  return !MaxAttempts || attempts < MaxAttempts;
}

function isJob({ spec }: Service): boolean {
  const { ReplicatedJob, GlobalJob } = Object(spec["Mode"]);
  return Boolean(ReplicatedJob ?? GlobalJob);
}
