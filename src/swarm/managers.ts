import type { Clock } from "../util/async/clock.ts";
import { type RetryPolicy, retry } from "../util/async/retry.ts";
import { BeltError, type ErrorCode, isBeltError, messageOf } from "../util/errors.ts";

/** Errors that mean this manager cannot answer now, but another one may. */
const unreachable: readonly ErrorCode[] = [
  "engine.unreachable",
  "ssh.unreachable",
  "ssh.closed",
  "ssh.deadline",
  "swarm.no-leader",
  "swarm.locked",
  "timeout",
];

/** Whether an error may pass by itself: an election in progress, or an engine that is restarting. */
export function isTransient(error: unknown): error is BeltError {
  return isBeltError(error, ...unreachable) || (isBeltError(error) && error.retryable);
}

/** How long to retry while managers elect a leader, for example after they were powered on, or after the leader was demoted. */
export const election: RetryPolicy = {
  attempts: 25,
  firstDelayMs: 500,
  maxDelayMs: 2_000,
  factor: 1.3,
  retryIf: isTransient,
};

/**
 * Repeats a call while the managers elect a leader, which may happen at any time on a busy host: what they refuse for want of one has
 * not happened.
 */
export async function throughElection<T>(clock: Clock, signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  const policy = { ...election, retryIf: (error: unknown) => isBeltError(error, "swarm.no-leader") };
  return await retry(policy, { clock, random: () => 0.5 }, signal, call);
}

/**
 * Asks the managers in turn until one answers; its answer counts, even if it is an error.
 *
 * @throws BeltError `swarm.no-leader` if none answers, with each manager's error.
 */
export async function queryManagers<M, T>(
  managers: readonly M[],
  signal: AbortSignal,
  ask: (manager: M) => Promise<T>,
): Promise<T> {
  const failures: Error[] = [];
  for (const manager of managers) {
    try {
      return await ask(manager);
    } catch (error) {
      if (signal.aborted || !isBeltError(error, ...unreachable)) throw error;
      failures.push(error);
    }
  }
  const [only] = failures;
  if (failures.length === 1 && only !== undefined) throw only;
  const said = failures.map(messageOf).join("; ");
  throw new BeltError("swarm.no-leader", `no manager of the swarm answers: ${said || "no manager is known"}`, {
    hint: "More than half of the managers must be running; belt status shows them.",
    retryable: true,
    cause: new AggregateError(failures, "every manager failed"),
  });
}
