import type { Clock } from "../util/async/clock.ts";
import { type RetryPolicy, retry } from "../util/async/retry.ts";
import { BeltError, type ErrorCode, isBeltError } from "../util/errors.ts";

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
  withinMs: 60_000, // a manager that hangs makes each attempt wait
  firstDelayMs: 500,
  maxDelayMs: 2_000,
  factor: 1.3,
  retryIf: isTransient,
};

/**
 * Repeats a call that only one particular engine can answer, while its swarm elects a leader. All other calls go through the managers'
 * client.
 */
export async function throughElection<T>(clock: Clock, signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  const policy = { ...election, retryIf: (error: unknown) => isBeltError(error, "swarm.no-leader") };
  return await retry(policy, { clock, random: () => 0.5 }, signal, call);
}

/** No manager answers, or none but `except`. */
export function noManager(why: string, except = ""): BeltError {
  return new BeltError("swarm.no-leader", `no ${except === "" ? "" : "other "}manager answers: ${why}`, {
    hint: "To see what is wrong: belt status",
  });
}

/** An answer that may come from a past state of the swarm, and what shows that. */
export function staleAnswer(name: string, sign = "names no leader"): BeltError {
  return new BeltError("swarm.no-leader", `${name} ${sign}, so its view of the swarm may be old`, {
    hint: "Try again in a moment. If it persists: belt status",
    retryable: true,
  });
}
