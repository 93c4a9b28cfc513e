import { type LiveCluster, reach } from "../../../core/context.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { SwarmFollower } from "../../../core/observe/open-swarm.ts";
import { readingDeadlineMs } from "../../../core/observe/query-swarm.ts";
import { BeltError, isBeltError, messageOf } from "../../../util/errors.ts";
import { hasEnded, machineOfTask, type NamedTask, selectTasks } from "../select.ts";
import { firstCandidates, isServing, successorsOf } from "./choose.ts";
import { Relay, taskEnded } from "./relay.ts";

/** What a tracker reports. */
export interface TrackerReports {
  /** New connections go through this relay from now on. */
  readonly onAttached: (relay: Relay, isFirst: boolean) => void;
  /** Why no relay takes new connections at the moment. */
  readonly onDetached: (why: string) => void;
}

/** How often a manager is asked for the service's tasks. */
export const pollMs = 1000;
const answerMs = 2 * readingDeadlineMs;
/** How many replicas are tried at the start. */
const mostFirstTries = 3;

/** Keeps a relay in one running task of a service, and moves on when that task or its machine goes. */
export class Tracker {
  readonly #context: LiveCluster;
  readonly #reports: TrackerReports;
  /** How often each task could not be entered since the last relay started, by its id. */
  readonly #failures = new Map<string, number>();
  readonly #swarm: OpenSwarm;
  readonly #follower: SwarmFollower;
  #relay: Relay | undefined;

  constructor(context: LiveCluster, swarm: OpenSwarm, reports: TrackerReports) {
    this.#context = context;
    this.#swarm = swarm;
    this.#reports = reports;
    this.#follower = new SwarmFollower(context, swarm);
  }

  /** The relay for new connections, if there is one. */
  get relay(): Relay | undefined {
    return this.#relay?.retired.aborted ? undefined : this.#relay;
  }

  /** Enters a task that the name matches. All relays end when the signal aborts. @throws BeltError of the first task that was tried */
  async begin(name: string, signal: AbortSignal): Promise<NamedTask> {
    const candidates = firstCandidates(name, await selectTasks(this.#swarm, [name], signal));
    const errors: unknown[] = [];
    for (const task of candidates.slice(0, mostFirstTries))
      try {
        await this.#enter(task, signal);
        return task;
      } catch (error) {
        signal.throwIfAborted();
        errors.push(error);
      }
    throw errors[0];
  }

  /** Follows the service until the signal aborts. @throws BeltError `task.not-running` once the service is removed. */
  async follow(name: string, first: NamedTask, signal: AbortSignal): Promise<never> {
    const isSuccessor = successorsOf(name, first);
    for (let tasks: readonly NamedTask[] = [first]; ;) {
      await this.#context.deps.clock.sleep(pollMs, signal);
      // While no manager answers, the relay stays, and a broken one is started again in a task that is known.
      tasks = (await this.#list(first.service.name, signal)) ?? tasks;
      this.#retireIfLeaving(tasks);
      if (this.relay) continue;
      const { ready = [], doubtful = [] } = Object.groupBy(tasks.filter(isServing), ({ node }) =>
        node?.status === "ready" ? "ready" : "doubtful",
      );
      if (doubtful.length > 0) this.#follower.outdate();
      const [next] = ready.filter(isSuccessor).toSorted((a, b) => this.#rank(a) - this.#rank(b));
      if (next) await this.#enter(next, signal).catch((error: unknown) => this.#failed(next, error, signal));
    }
  }

  /** After a broken connection, the same task comes first: another replica may not have the user's state. */
  #rank({ id }: NamedTask): number {
    return this.#failures.get(id) ?? (id === this.#relay?.task.id ? -1 : 0);
  }

  #retireIfLeaving(tasks: readonly NamedTask[]): void {
    const { relay } = this;
    if (!relay) return;
    const task = tasks.find(({ id }) => id === relay.task.id);
    if (!task || hasEnded(task)) relay.retire(taskEnded(relay.task));
    else if (!isServing(task))
      relay.retire(new BeltError("task.not-running", `the swarm is shutting down ${task.name} on ${task.nodeName}`));
  }

  async #enter(task: NamedTask, signal: AbortSignal): Promise<void> {
    const isFirst = this.#relay === undefined;
    // Later on, a long wait for a lost machine would delay the move to another one.
    const session = await reach(this.#context, machineOfTask(task), signal, isFirst ? undefined : readingDeadlineMs);
    const relay = await Relay.start(this.#context.deps.clock, session, task, signal);
    this.#relay = relay;
    this.#failures.clear();
    relay.retired.addEventListener("abort", () => {
      if (!signal.aborted) this.#reports.onDetached(messageOf(relay.retired.reason));
    });
    this.#reports.onAttached(relay, isFirst);
  }

  #failed(task: NamedTask, error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted();
    const before = this.#failures.get(task.id) ?? 0;
    this.#failures.set(task.id, before + 1);
    if (isBeltError(error, "task.not-running")) return; // the managers have yet to hear of its end
    this.#follower.outdate();
    if (before === 0) this.#reports.onDetached(`cannot reach ${task.name}: ${messageOf(error)}`);
  }

  /** The service's tasks; `undefined` if no manager answers. */
  async #list(service: string, signal: AbortSignal): Promise<readonly NamedTask[] | undefined> {
    try {
      return await this.#follower.read(answerMs, signal, (swarm, inner) => selectTasks(swarm, [service], inner));
    } catch (error) {
      signal.throwIfAborted();
      if (isBeltError(error, "usage.no-such-task"))
        throw new BeltError("task.not-running", `the service ${service} was removed`, {
          hint: "Deploy it again, then run the same command.",
        });
      return undefined;
    }
  }
}
