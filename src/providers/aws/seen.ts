import type { Clock } from "../../util/async/clock.ts";
import { type RetryPolicy, retry } from "../../util/async/retry.ts";
import { isNotFound } from "./api/codes.ts";

const policy: RetryPolicy = { attempts: 8, firstDelayMs: 1000, maxDelayMs: 8000, factor: 2, retryIf: isNotFound };

/**
 * Works with things that EC2 has just created, which it may report as unknown for a while. Source: EC2's developer guide,
 * eventual consistency.
 */
export async function onceSeen<T>(clock: Clock, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  return await retry(policy, { clock, random: () => 1 }, signal, work);
}
