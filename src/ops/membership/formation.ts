import type { Leader } from "../../core/observe/leader.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";

/** What a manager outside a swarm does: start a swarm, or join this leader's. */
export type Decision = { readonly kind: "found" } | { readonly kind: "join"; readonly leader: Leader };

/** Why there is no manager to join, and what to type next. */
export interface Why {
  readonly why: string;
  readonly hint?: string | undefined;
}

interface FormationOptions {
  /** The managers in the order of the cluster file. */
  readonly managers: readonly string[];
  /** Managers that existed before this command: they may already be in a swarm. */
  readonly existing: ReadonlySet<string>;
  /** Why no swarm may be started, if so, and what to type instead: a swarm already exists, or none was requested. */
  readonly whyNoNewSwarm: Why | undefined;
  /** A manager of the existing swarm: there is nothing to decide then. */
  readonly leader?: Leader | undefined;
  /** Looks for a working manager after all managers' pipelines have failed: a failed change may have left the swarm running. */
  readonly findLeader?: (() => Promise<Leader>) | undefined;
}

/**
 * Decides which manager starts the swarm and tells the others when there is one to join. Managers report in the order in which
 * their machines get ready; each waits only for its own decision:
 *
 * - a manager that is already in the swarm ends all waiting;
 * - otherwise the first manager of the file starts it, but only once every manager that existed before has reported that it is
 *   not in a swarm: an unreachable manager might be in one, and a second swarm would be worse than none.
 */
export class Formation {
  readonly #options: FormationOptions;
  readonly #leader = Promise.withResolvers<Leader>();
  readonly #idle = new Map<string, PromiseWithResolvers<Decision>>();
  readonly #failed = new Map<string, unknown>();
  #settled = false;
  #asked = false;
  #founder: string | undefined;

  constructor(options: FormationOptions) {
    this.#options = options;
    this.#leader.promise.catch(() => {}); // nobody may be waiting when it fails
    if (options.leader) this.offer(options.leader);
    else this.#evaluate();
  }

  /** Resolves with a manager of the swarm as soon as there is one. @throws BeltError `swarm.no-leader` if there will be none. */
  get leader(): Promise<Leader> {
    return this.#leader.promise;
  }

  /** Called by a manager that is in the swarm, or has just started it. */
  offer(leader: Leader): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#leader.resolve(leader);
    for (const waiting of this.#idle.values()) waiting.resolve({ kind: "join", leader });
  }

  /** Called by a manager that is not in a swarm; resolves with what it should do. */
  async decide(name: string): Promise<Decision> {
    const waiting = Promise.withResolvers<Decision>();
    this.#idle.set(name, waiting);
    if (this.#settled) this.#leader.promise.then((leader) => waiting.resolve({ kind: "join", leader }), waiting.reject);
    else this.#evaluate();
    return await waiting.promise;
  }

  /** Called when a manager's pipeline failed: it will not report. */
  failed(name: string, error?: unknown): void {
    this.#failed.set(name, error);
    this.#idle.delete(name);
    this.#evaluate();
  }

  /** Ends all waiting with this error. */
  abort(reason: unknown): void {
    this.#settled = true;
    this.#leader.reject(reason);
    for (const waiting of this.#idle.values()) waiting.reject(reason);
  }

  #evaluate(): void {
    if (this.#settled) return;
    const { managers, existing, whyNoNewSwarm } = this.#options;
    if (this.#founder !== undefined) {
      if (this.#failed.has(this.#founder)) this.#reject({ why: `${this.#founder} could not start the swarm` });
      return;
    }
    const lost = managers.filter((name) => existing.has(name) && this.#failed.has(name));
    const pending = managers.filter((name) => !this.#idle.has(name) && !this.#failed.has(name));
    if (whyNoNewSwarm !== undefined || lost.length > 0) {
      if (pending.length === 0) this.#askAgain(this.#whyNone(lost));
      return;
    }
    const first = managers.find((name) => !this.#failed.has(name));
    if (first === undefined) this.#reject({ why: "no manager became ready" });
    if (first === undefined || !this.#idle.has(first) || pending.some((name) => existing.has(name))) return;
    this.#founder = first;
    this.#idle.get(first)?.resolve({ kind: "found" });
    this.#idle.delete(first);
  }

  #askAgain(why: Why): void {
    const { findLeader } = this.#options;
    if (!findLeader) this.#reject(why);
    else if (!this.#asked)
      findLeader().then(
        (leader) => this.offer(leader),
        () => this.#reject(why),
      );
    this.#asked = true;
  }

  #whyNone(lost: readonly string[]): Why {
    const locked = lost.map((name) => this.#failed.get(name)).find((error) => isBeltError(error, "swarm.locked"));
    if (locked) return { why: locked.message, hint: locked.hint };
    if (lost.length > 0)
      return {
        why: `${lost.join(", ")} failed, and may already be in a swarm, so no new swarm is started`,
        hint: `Fix the failure on ${lost.join(", ")} first, then run the same command again.`,
      };
    return this.#options.whyNoNewSwarm ?? { why: "no manager became ready" };
  }

  #reject({ why, hint = "Run the same command again once the managers answer; `belt status` shows them." }: Why): void {
    this.abort(new BeltError("swarm.no-leader", `there is no manager to join: ${why}`, { hint }));
  }
}
