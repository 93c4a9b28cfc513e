import type { ClusterContext } from "../core/context.ts";
import { underLock } from "../core/run/under-lock.ts";
import type { InPlace } from "../ops/stacks/in-place.ts";
import type { ServicesPlan, StackOptions } from "../ops/stacks/types.ts";
import type { ServicePin } from "../ops/volumes/pin.ts";
import type { Outcome } from "../state/result.ts";
import { patience } from "./stacks.ts";

/** The swarm's services by their full names, whether they are in a stack or not. Changes are checked and awaited as a deploy is. */
export interface Services {
  /**
   * Replaces all tasks of the services, as their update settings say, and resolves once the new ones have kept running. A job runs again.
   *
   * @throws BeltError `usage.invalid`, `usage.no-such-task` or `guard.data` before anything is done; `stack.failed`.
   */
  restart(names: readonly string[], options: StackOptions, signal: AbortSignal): Promise<Outcome>;
  /** What `restart` would do. Changes nothing, and throws what `restart` would refuse. */
  planRestart(names: readonly string[], options: StackOptions, signal: AbortSignal): Promise<ServicesPlan>;
  /**
   * Sets the replicas of services, by name, and resolves once that many tasks run and the others have stopped. The next deploy or
   * rollback of a service's stack resets its count.
   *
   * @throws BeltError `usage.invalid`, `usage.no-such-task` or `guard.data` before anything is done; `stack.failed`, `timeout`.
   */
  scale(replicas: Readonly<Record<string, number>>, options: StackOptions, signal: AbortSignal): Promise<Outcome>;
  /** What `scale` would do. Changes nothing, and throws what `scale` would refuse. */
  planScale(
    replicas: Readonly<Record<string, number>>,
    options: StackOptions,
    signal: AbortSignal,
  ): Promise<ServicesPlan>;
  /**
   * Runs a service on one machine's copy of its data from now on, and keeps the other copies.
   *
   * @throws BeltError `guard.data` before anything is done; `volume.failed`.
   */
  pin(pin: ServicePin, signal: AbortSignal): Promise<Outcome>;
}

/** The services of an open cluster. The operations are loaded at first use. */
export function servicesOn(context: ClusterContext): Services {
  const load = () => import("../ops/stacks/in-place.ts");
  const apply = (change: InPlace, options: StackOptions, outer: AbortSignal) =>
    underLock(
      context,
      { command: `service ${change.kind}`, machines: [], signal: outer, patience },
      async ({ signal, aside }) =>
        (await load()).changeInPlace(
          context,
          {
            ...options,
            change,
            aside,
            changeWaiting: async (checked) =>
              (await import("../ops/volumes/backup/waiting.ts")).changeWaiting(
                context,
                checked,
                { ...options, change },
                signal,
              ),
          },
          signal,
        ),
    );
  const plan = async (change: InPlace, options: StackOptions, signal: AbortSignal) =>
    (await load()).planInPlace(context, { ...options, change }, signal);
  return {
    restart: (names, options, signal) => apply({ kind: "restart", names }, options, signal),
    planRestart: (names, options, signal) => plan({ kind: "restart", names }, options, signal),
    scale: (replicas, options, signal) => apply({ kind: "scale", replicas }, options, signal),
    pin: (pin, outer) =>
      underLock(context, { command: "service pin", machines: [], signal: outer, patience }, async ({ signal }) =>
        (await import("../ops/volumes/pin.ts")).pinService(context, pin, signal),
      ),
    planScale: (replicas, options, signal) => plan({ kind: "scale", replicas }, options, signal),
  };
}
