import { withDeadline } from "../../util/async/deadline.ts";
import type { LiveCluster } from "../context.ts";
import type { Need } from "./dial-ahead.ts";
import { type Managers, relistMs } from "./managers.ts";
import { type ObservedSwarm, observeSwarm } from "./observe.ts";
import { machinesIn } from "./observed.ts";

/** The managers of a cluster, and what was observed through them. */
export interface OpenSwarm extends Managers {
  readonly observed: ObservedSwarm;
}

/** Observes the cluster, for commands that go on with its managers. @throws BeltError `swarm.no-leader` */
export async function openSwarm(context: LiveCluster, signal: AbortSignal, need?: Need): Promise<OpenSwarm> {
  const observed = await observeSwarm(context, signal, need);
  return Object.assign(observed.leader.managers, { observed });
}

/** Reads a swarm for as long as a command follows it. An outage fails the reads during it, and not the command. */
export class SwarmFollower {
  readonly #context: LiveCluster;
  #swarm: OpenSwarm;
  #observedMs = Number.NEGATIVE_INFINITY;
  #isOutdated = false;

  constructor(context: LiveCluster, swarm: OpenSwarm) {
    this.#context = context;
    this.#swarm = swarm;
  }

  /** Has the cluster observed again soon. That asks the providers too, so it is done only on demand. */
  outdate(): void {
    this.#isOutdated = true;
  }

  async read<T>(
    ms: number,
    signal: AbortSignal,
    work: (swarm: OpenSwarm, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { deps, sessions } = this.#context;
    if (this.#isOutdated && deps.clock.elapsed() - this.#observedMs >= relistMs) {
      this.#swarm = await openSwarm(this.#context, signal).finally(() => {
        this.#observedMs = deps.clock.elapsed();
      });
      this.#isOutdated = false;
    }
    const { withoutWaiting, observed, name } = this.#swarm;
    const patienceMs = (): number => sessions.patienceMs(machinesIn(observed).values());
    const late = { ms, what: `${name} did not answer`, patienceMs };
    try {
      return await withDeadline(late, deps.clock, signal, (inner) => work({ ...withoutWaiting, observed }, inner));
    } catch (error) {
      this.outdate();
      throw error;
    }
  }
}
