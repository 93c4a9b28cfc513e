import type { z } from "zod";
import { withDeadline } from "../../../util/async/deadline.ts";
import { isBeltError } from "../../../util/errors.ts";
import type { CloudContext } from "../waits.ts";
import { type Answer, CallFailed, type Fault } from "./fault.ts";

/** The longest wait, in milliseconds, that an API may ask for before a call is given up. No retry happens sooner than it asks. */
export const longestWaitMs = 5 * 60_000;

const deadline = { ms: 60_000, what: "no answer", code: "timeout" } as const;
const backOff = { firstMs: 1000, mostMs: 20_000 };

/** One call to a cloud's API, whatever carries it. */
export interface Call<T> {
  /** How often it is sent at most; 5 by default. */
  readonly attempts?: number;
  /** Waits until the rate limits allow it. If that takes longer than {@link longestWaitMs}, resolves at once with the milliseconds. */
  throttle(): Promise<number>;
  send(signal: AbortSignal): Promise<T>;
  /** The fault behind an error of the HTTP library or the SDK. */
  faultOf(error: unknown): Fault | Promise<Fault>;
  /** Whether sending it again is safe and may help. */
  isTransient(fault: Fault): boolean;
}

/** Sends a call within the rate limits, with a deadline, and retries after transient faults. @throws CallFailed. */
export async function sendWithRetries<T>(
  { clock, random }: Pick<CloudContext, "clock" | "random">,
  call: Call<T>,
  signal: AbortSignal,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const waitMs = await call.throttle();
    if (waitMs > 0)
      throw new CallFailed({
        kind: "answer",
        status: 429,
        id: "TooManyRequests",
        message: "",
        requestId: undefined,
        waitMs,
      });
    try {
      return await withDeadline(deadline, clock, signal, call.send);
    } catch (error) {
      signal.throwIfAborted();
      const fault = await faultIn(call, error);
      const demandedMs = fault.kind === "answer" ? (fault.waitMs ?? 0) : 0;
      const isLast = attempt >= (call.attempts ?? 5) || demandedMs > longestWaitMs;
      if (isLast || fault.kind === "unreadable" || !call.isTransient(fault)) throw new CallFailed(fault);
      const pauseMs = Math.min(backOff.mostMs, backOff.firstMs * 2 ** (attempt - 1)) * (0.5 + random() / 2);
      await clock.sleep(Math.max(Math.round(pauseMs), demandedMs), signal);
    }
  }
}

async function faultIn(call: Call<unknown>, error: unknown): Promise<Fault> {
  if (error instanceof CallFailed) return error.fault;
  if (isBeltError(error, "timeout")) return { kind: "lost", reason: error.message };
  if (isBeltError(error)) throw error;
  return await call.faultOf(error);
}

/** An error reply without these secrets and without user data: some servers repeat the request that they refuse. */
export function scrubbed(answer: Answer, secrets: Iterable<string | undefined>): Answer {
  const { id, message, requestId } = answer;
  return {
    ...answer,
    id: scrub(id, secrets),
    message: scrub(message, secrets),
    requestId: requestId && scrub(requestId, secrets),
  };
}

/** A text of a cloud without these secrets and without user data. */
export function scrub(text: string, secrets: Iterable<string | undefined> = []): string {
  const hide = (clean: string, secret = ""): string => (secret ? clean.replaceAll(secret, "[secret]") : clean);
  return withoutUserData([...secrets].reduce(hide, text));
}

/** What user data has as plain text. Nothing tells where a quotation of it ends, unless that reaches the closing boundary. */
const plainUserData =
  /(?:Content-Type: (?:multipart\/mixed|text\/[\w-]+; charset=\W*utf-8\W+n?MIME)|--belt-[0-9a-f]{16}|#cloud-config|-----(?:BEGIN|END) [A-Z ]*PRIVATE KEY)(?:.*belt-[0-9a-f]{16}--|.*)/s;

/** Base64 on one line or several, also as JSON or a URL escapes it. */
const encodedUserData = /(?:[A-Za-z0-9+/]|%2[BF]|\\\/){48,}(?:(?:\s+|(?:\\[rn] *)+)[A-Za-z0-9+/]{20,})*=*/g;

/** User data holds a private host key. It is known by its form, because an error may quote any part of it, in any later call. */
function withoutUserData(text: string): string {
  const isMixed = (run: string): boolean => /[a-z]/.test(run) && /[A-Z]/.test(run) && /\d/.test(run);
  const isPath = (run: string): boolean => run.length < 200 && /\/[a-z]{8}/.test(run);
  return text
    .replace(plainUserData, "[user data]")
    .replace(encodedUserData, (run) => (isMixed(run) && !isPath(run) ? "[user data]" : run));
}

/** Parses a reply with a schema. @throws CallFailed if it does not match. */
export function parsedReply<T>(schema: z.ZodType<T>, body: unknown): T {
  const result = schema.safeParse(body);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw new CallFailed({ kind: "unreadable", reason: `${issue?.path.join(".") || "the body"}: ${issue?.message}` });
}
