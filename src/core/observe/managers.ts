import { election, isTransient } from "../../swarm/managers.ts";
import { retry } from "../../util/async/retry.ts";
import type { LiveCluster } from "../context.ts";
import type { Session } from "../sessions.ts";
import { openSwarm, type SwarmSession } from "./manager-session.ts";

/** The managers of a swarm: a call is repeated through an election, and with another manager if this one is lost. */
export interface Managers {
  readonly observed: SwarmSession["observed"];
  /** `work` may run several times. */
  call<T>(signal: AbortSignal, work: (manager: Session) => Promise<T>): Promise<T>;
}

/** Finds a manager. @throws BeltError `swarm.no-leader` */
export async function openManagers(context: LiveCluster, signal: AbortSignal): Promise<Managers> {
  const { observed, manager: first } = await openSwarm(context, signal);
  let current: Promise<Session> | undefined = Promise.resolve(first);
  return {
    observed,
    call: (inner, work) =>
      retry(election, context.deps, inner, async () => {
        current ??= openSwarm(context, inner).then(({ manager }) => manager);
        const asked = current;
        try {
          return await work(await asked);
        } catch (error) {
          if (current === asked && isTransient(error)) current = undefined;
          throw error;
        }
      }),
  };
}
