import type { Machine } from "../../providers/provider.ts";
import type { Requests } from "../../swarm/api/calls.ts";
import { isNameTaken, isNotManager } from "../../swarm/api/refusal.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { isTransient, noManager } from "../../swarm/managers.ts";
import { after } from "../../util/async/clock.ts";
import { sharedRead } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { following } from "../../util/async/following.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { type LiveCluster, machinesByName, type SwarmContext } from "../context.ts";
import type { Session } from "../sessions.ts";
import { type Answered, querySwarm, readingDeadlineMs } from "./query-swarm.ts";

/**
 * The client for a swarm's managers. A call goes to one of them, and is repeated with another if that one fails, hangs or was demoted,
 * and through an election. If a write arrived and only its reply was lost, its repetition fails with `engine.conflict`: whoever
 * writes reads first, inside `despiteConflicts`.
 */
export interface Managers extends ManagerApi {
  readonly calls: Requests;
  readonly withoutWaiting: Managers;
}

/** The manager to begin with, and what is known of the others. */
interface Start extends Pick<Answered, "by">, Partial<Pick<Answered, "among" | "nodes" | "swarm">> {
  /** The name of a machine that is never asked. */
  readonly except?: string;
}

/** With the providers, machines are listed again if no known manager answers. */
type Context = SwarmContext | LiveCluster;

type Call<T> = (manager: Session, signal: AbortSignal) => Promise<T>;

/** How long the managers may take to elect a leader, or the only one to restart its engine. */
const outage = { ms: 90_000, everyMs: 500 };

/** After how long without a reply a manager must show that it works, in milliseconds. */
const stallMs = 2000;

/** The least time between two lists of machines, in milliseconds: providers limit their requests. */
export const relistMs = 5000;

/** The client for the swarm of a manager that has answered. Sends nothing by itself. */
export function managersVia(context: Context, start: Start): Managers {
  const failover = new Failover(context, start);
  const client = (run: Failover["call"]): Managers => ({
    get name() {
      return failover.current.machine.name;
    },
    get withoutWaiting() {
      return client((call, signal) => failover.call(call, signal));
    },
    info: (signal) => run(({ engine }, inner) => engine.info(inner), signal),
    swarm: routed(start.by, ({ engine }) => engine.swarm, run),
    nodes: routed(start.by, ({ engine }) => engine.nodes, run),
    tasks: routed(start.by, ({ engine }) => engine.tasks, run),
    services: routed(start.by, ({ engine }) => engine.services, run),
    configs: routed(start.by, ({ engine }) => engine.configs, run),
    calls: routed(start.by, ({ calls }) => calls, run),
  });
  return client((call, signal) => failover.callAndWait(call, signal));
}

/** One subject of a session, whose methods go through `run`. Each of them takes a signal. */
function routed<Subject extends object>(
  first: Session,
  subjectOf: (manager: Session) => Subject,
  run: Failover["call"],
): Subject {
  const method = (key: PropertyKey, args: readonly unknown[]): Promise<unknown> => {
    const index = args.findIndex((one) => one instanceof AbortSignal);
    let attempts = 0;
    const call: Call<unknown> = (manager, signal) => {
      attempts += 1;
      return Object(subjectOf(manager))[key](...args.with(index, signal));
    };
    return run(call, args[index] as AbortSignal).catch((cause: unknown) => {
      throw attempts > 1 && isNameTaken(cause) ? new BeltError("engine.conflict", cause.message, { cause }) : cause;
    });
  };
  return new Proxy({} as Subject, {
    get: (_, key) => {
      const member = Reflect.get(subjectOf(first), key);
      return typeof member === "function" ? (...args: readonly unknown[]) => method(key, args) : member;
    },
  });
}

/** Whether another manager, or this one later, may answer the same call. */
function isManagerFault(error: unknown): boolean {
  return !isBeltError(error, "engine.conflict") && (isTransient(error) || isNotManager(error));
}

/** Keeps track of a manager that answers. */
class Failover {
  current: Session;
  readonly #context: Context;
  readonly #except: string;
  readonly #swarmId: string | undefined;
  readonly #isOnlyManager: boolean;
  #machines: ReadonlyMap<string, Machine> | undefined;
  #listedMs = Number.NEGATIVE_INFINITY;
  /** Whether a whole wait was in vain. Later calls, such as those that clean up, do not wait again. */
  #hasGivenUp = false;

  constructor(context: Context, { by, among, nodes = [], swarm, except = "" }: Start) {
    this.current = by;
    this.#context = context;
    this.#except = except;
    this.#swarmId = swarm?.id ?? context.journal.state.swarmId;
    this.#machines = among;
    this.#isOnlyManager =
      nodes.filter(({ role }) => role === "manager").length < 2 &&
      context.spec.machines.every(({ name, role }) => role !== "manager" || name === by.machine.name);
  }

  /** Asks the current manager, and after a fault one other that answers now. */
  async call<T>(call: Call<T>, signal: AbortSignal): Promise<T> {
    const asked = this.current;
    if (this.#isOnlyManager) return await call(asked, signal);
    try {
      return await this.#watched(asked, call, signal);
    } catch (error) {
      if (signal.aborted || !isManagerFault(error)) throw error;
      if (this.current === asked) await this.#search(signal).catch(() => signal.throwIfAborted());
      if (this.current === asked) throw error;
      return await call(this.current, signal); // not watched: a call that is merely slow must get to its end
    }
  }

  /** {@link call}, until the managers are back or the time is over. */
  async callAndWait<T>(call: Call<T>, signal: AbortSignal): Promise<T> {
    let fault: unknown;
    const retryIf = (error: unknown): boolean => {
      fault = error;
      return isManagerFault(error);
    };
    try {
      const result = await this.call(call, signal);
      this.#hasGivenUp = false;
      return result;
    } catch (error) {
      if (signal.aborted || !retryIf(error)) throw error;
    }
    const wait = { ...outage, ...(this.#hasGivenUp && { ms: 0 }), retryIf, what: () => messageOf(fault) };
    const answer = await poll(this.#context.deps, wait, signal, async () => {
      await this.#search(signal).catch(async (error: unknown) => {
        await this.#relist(signal);
        throw error;
      });
      return { result: await this.call(call, signal) };
    });
    this.#hasGivenUp = !answer;
    if (answer) return answer.result;
    throw fault;
  }

  /** Runs a call, and gives it up once another manager has taken the place of one that hangs. */
  async #watched<T>(asked: Session, call: Call<T>, signal: AbortSignal): Promise<T> {
    const { clock } = this.#context.deps;
    const stalled = new AbortController();
    using attempt = following(signal, stalled.signal);
    let isOver = false;
    const check = async (): Promise<void> => {
      if (this.current === asked) await this.#replaceIfSilent(signal).catch(() => {});
      if (isOver) return;
      if (this.current === asked) cancel = after(clock, stallMs, check);
      else stalled.abort(new BeltError("engine.unreachable", `${asked.machine.name} does not answer`));
    };
    let cancel = after(clock, stallMs, check);
    try {
      return await call(asked, attempt.signal);
    } finally {
      isOver = true;
      cancel();
    }
  }

  readonly #replaceIfSilent = sharedRead(async (signal): Promise<void> => {
    const { deps, sessions } = this.#context;
    const { engine, machine } = this.current;
    const late = { ms: readingDeadlineMs, what: "no answer", patienceMs: () => sessions.patienceMs([machine]) };
    await withDeadline(late, deps.clock, signal, (inner) => engine.swarm.inspect(inner)).catch(() =>
      this.#search(signal),
    );
  });

  readonly #search = sharedRead(async (signal): Promise<void> => {
    if (!this.#machines) await this.#relist(signal);
    const machines = new Map(this.#machines ?? [[this.current.machine.name, this.current.machine]]);
    machines.delete(this.#except);
    const answer = await querySwarm(this.#context, machines, signal, readingDeadlineMs);
    if (answer.kind === "none") throw noManager(answer.why, this.#except);
    if (answer.swarm.id !== (this.#swarmId ?? answer.swarm.id))
      throw noManager(`${answer.by.machine.name} manages another swarm`, this.#except);
    this.current = answer.by;
  });

  /** Managers may have been replaced, or have other addresses after a restart. */
  async #relist(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const nowMs = context.deps.clock.elapsed();
    if (!("fleet" in context) || nowMs - this.#listedMs < relistMs) return;
    this.#listedMs = nowMs;
    this.#machines = await machinesByName(context, signal).catch(() => this.#machines);
  }
}
