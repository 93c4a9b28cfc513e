import type { Clock } from "../../../util/async/clock.ts";
import { type RetryPolicy, retry } from "../../../util/async/retry.ts";
import { faultOf } from "../../cloud/fault.ts";

/** EC2's own code for why a call failed, such as `InvalidInstanceID.NotFound`; undefined if it gave none. */
export function codeOf(error: unknown): string | undefined {
  const fault = faultOf(error);
  return fault?.kind === "answer" ? fault.id : undefined;
}

/** Whether EC2 says that something does not exist: it is gone, or not visible yet. */
export function isNotFound(error: unknown): boolean {
  return /\.(NotFound|NotFoundException)$|^NatGatewayNotFound$|\.Unknown$/.test(codeOf(error) ?? "");
}

/** For `catch`: treats something already gone as removed. */
export function unlessGone(error: unknown): undefined {
  if (isNotFound(error)) return undefined;
  throw error;
}

/** For `catch`: treats an error with one of these codes as success. */
export function unlessCode(pattern: RegExp): (error: unknown) => undefined {
  return (error) => {
    if (pattern.test(codeOf(error) ?? "")) return undefined;
    throw error;
  };
}

const policy: RetryPolicy = { attempts: 8, firstDelayMs: 1000, maxDelayMs: 8000, factor: 2, retryIf: isNotFound };

/**
 * Works with things that EC2 has just created, which it may report as unknown for a while. Source: EC2's developer guide,
 * eventual consistency.
 */
export async function onceSeen<T>(clock: Clock, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  return await retry(policy, { clock, random: () => 1 }, signal, work);
}
