import { isBeltError } from "../errors.ts";
import type { Clock } from "./clock.ts";

/** How often to retry, with which delays; always bounded. */
export interface RetryPolicy {
  readonly attempts: number;
  /** No attempt follows one that ends later than this. For attempts that may themselves wait. */
  readonly withinMs?: number;
  readonly firstDelayMs: number;
  readonly maxDelayMs: number;
  /** Multiplies the delay after each attempt. */
  readonly factor: number;
  /** Decides whether an error is worth another attempt; by default, if the BeltError is retryable. */
  readonly retryIf?: (error: unknown) => boolean;
}

/** What a retry needs from outside. */
export interface RetryContext {
  readonly clock: Clock;
  /** A number in [0, 1), for jitter. */
  readonly random: () => number;
  readonly onRetry?: (error: unknown, attempt: number, delayMs: number) => void;
}

/** Runs `operation` until it succeeds or the attempts or the time are used up; then it throws the last real error. */
export async function retry<T>(
  policy: RetryPolicy,
  context: RetryContext,
  signal: AbortSignal,
  operation: (attempt: number) => Promise<T>,
): Promise<T> {
  const worthwhile = policy.retryIf ?? ((error) => isBeltError(error) && error.retryable);
  const lastMs = context.clock.elapsed() + (policy.withinMs ?? Infinity);
  for (let attempt = 1; ; attempt += 1) {
    signal.throwIfAborted();
    try {
      return await operation(attempt);
    } catch (error) {
      const isUsedUp = attempt >= policy.attempts || context.clock.elapsed() >= lastMs;
      if (signal.aborted || isUsedUp || !worthwhile(error)) throw error;
      const delayMs = jittered(policy, attempt, context.random());
      context.onRetry?.(error, attempt, delayMs);
      await context.clock.sleep(delayMs, signal);
    }
  }
}

function jittered(policy: RetryPolicy, attempt: number, random: number): number {
  const full = Math.min(policy.maxDelayMs, policy.firstDelayMs * policy.factor ** (attempt - 1));
  return Math.round(full * (0.5 + random / 2));
}
