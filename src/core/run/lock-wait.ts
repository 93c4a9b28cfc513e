import { LockHeld } from "../../state/lock/folder-lock.ts";
import { poll } from "../../util/async/wait.ts";
import type { ClusterContext } from "../context.ts";

/** For how long a command waits for this holder of the lock, in milliseconds. */
export type Patience = (holder: LockHeld["holder"]) => number;

/** Each look asks the provider for its list, so they must not be many. */
const pauseMs = { first: 500, most: 5000 };

/**
 * Begins a command anew whenever the lock that it has met is free, so that it never acts on what it saw before its wait. One that has
 * changed something is not repeated.
 *
 * @param attempt is told whether its error would be the last.
 * @throws BeltError `guard.lock` once the patience is over.
 */
export async function whenFree<T>(
  context: ClusterContext,
  patience: Patience,
  signal: AbortSignal,
  attempt: (isRepeated: (error: unknown) => boolean) => Promise<T>,
): Promise<T> {
  const { clock, random } = context.deps;
  const fromMs = clock.elapsed();
  const leftMs = ({ holder }: LockHeld): number => patience(holder) - (clock.elapsed() - fromMs);
  const isRepeated = (error: unknown): error is LockHeld =>
    error instanceof LockHeld && leftMs(error) > 0 && !context.journal.hasIntended;
  for (let looks = 0; ;) {
    try {
      return await attempt(isRepeated);
    } catch (error) {
      if (!isRepeated(error)) throw error;
      const { command, user, host } = error.holder;
      const { lockState } = await import("./lock-state.ts");
      const { part } = error;
      const wait = {
        ms: leftMs(error),
        everyMs: 0,
        what: `\`${command}\` run by ${user} on ${host} holds ${part?.name ?? "the lock"}`,
      };
      await poll(context.deps, wait, signal, async () => {
        await clock.sleep(Math.min(pauseMs.first * 1.5 ** looks++, pauseMs.most) * (0.5 + random()), signal);
        if (part) return await part.isReleased(signal);
        const { folder, swarm } = await lockState(context, signal);
        return folder?.owner !== "alive" && (swarm?.expired ?? true);
      });
    }
  }
}
