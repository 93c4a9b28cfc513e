import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { isBeltError } from "../../util/errors.ts";
import type { SwarmNode } from "../engine.ts";
import { staleAnswer } from "../managers.ts";
import { isNotManager } from "./refusal.ts";
import { filtered } from "./values.ts";

/** The reads that a follower passes on to its leader. A list of nodes shows by itself who answered it. */
const passedOn = /^\/(configs|secrets|services|swarm|tasks)\b|^\/nodes\/|^\/networks(\?|$)/;

/** For how long reads that begin after a check share it, in milliseconds. */
const sharedMs = 100;

/** For how long a check vouches for an answer, in milliseconds: no engine restarts that fast. */
const validMs = 500;

type Listed = Pick<SwarmNode, "manager">;
type List = <T>(path: string, schema: z.ZodType<T>, signal: AbortSignal) => Promise<readonly T[]>;

interface Check {
  readonly beganMs: number;
  /** Of the read that began it. */
  readonly signal: AbortSignal;
  readonly passed: Promise<void>;
}

const leadsSchema = z
  .object({ ManagerStatus: z.object({ Leader: z.boolean().nullish() }).nullish() })
  .transform(({ ManagerStatus }) => ManagerStatus?.Leader ?? false);

/**
 * Keeps past states out of one engine's answers. Until the next election, followers pass reads on to a leader that has restarted, and it
 * answers them while it replays its log. Only its list of nodes shows that, by naming no leader; so the managers are listed beside every
 * other read.
 */
export class LeaderCheck {
  readonly #name: string;
  readonly #clock: Clock;
  readonly #list: List;
  /** By the last list of nodes, with which a command begins. The only manager answers nothing until it leads. */
  #hasOtherManagers = false;
  #last: Check | undefined;

  constructor(name: string, clock: Clock, list: List) {
    this.#name = name;
    this.#clock = clock;
    this.#list = list;
  }

  /** Takes note of a whole list of nodes. @throws BeltError `swarm.no-leader` if it is not a leader's. */
  see(nodes: readonly Listed[]): void {
    if (!nodes.some(({ manager }) => manager?.leader)) throw staleAnswer(this.#name);
    this.#hasOtherManagers = nodes.some(({ manager }) => manager?.leader === false);
  }

  /** Runs the read of a path. @throws BeltError `swarm.no-leader` if its answer, or its "not found", may be from the past. */
  async confirm<T>(path: string, read: () => Promise<T>, signal: AbortSignal): Promise<T> {
    if (!this.#hasOtherManagers || !passedOn.test(path)) return await read();
    const answer = read();
    const beside = this.#require(sharedMs, signal);
    beside.catch(() => {});
    await answer.catch((error: unknown) => {
      if (!isBeltError(error, "engine.missing")) throw error;
    });
    await beside;
    await this.#require(validMs, signal); // a follower sends a read again when its leader is back
    return await answer;
  }

  /** Waits for a check that began at most so long ago. */
  async #require(ageMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.elapsed();
    if (!this.#last || nowMs - this.#last.beganMs > ageMs)
      this.#last = { beganMs: nowMs, signal, passed: this.#ask(signal) };
    const check = this.#last;
    await check.passed.catch(async (error: unknown) => {
      if (this.#last === check) this.#last = undefined;
      if (signal.aborted || !check.signal.aborted) throw error;
      await this.#require(ageMs, signal);
    });
  }

  async #ask(signal: AbortSignal): Promise<void> {
    const leads = await this.#list(`/nodes${filtered({ role: ["manager"] })}`, leadsSchema, signal).catch(
      (error: unknown) => {
        if (!isNotManager(error)) throw error;
      },
    );
    // An engine that was demoted passes nothing on, and still lists its own networks.
    if (!leads) this.#hasOtherManagers = false;
    else if (!leads.includes(true)) throw staleAnswer(this.#name);
  }
}
