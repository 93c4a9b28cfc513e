import { isBeltError } from "../../../util/errors.ts";

/** How one call to a cloud's API failed. None of the texts contains a secret. */
export type Fault =
  /** The API answered with an error. */
  | {
      readonly kind: "answer";
      readonly status: number;
      /** The API's own error code, such as `unprocessable_entity`. */
      readonly id: string;
      readonly message: string;
      readonly requestId: string | undefined;
      /** How long to wait before the next call, if the API says so. */
      readonly waitMs: number | undefined;
    }
  /** The call never reached the API: nothing happened. */
  | { readonly kind: "unreached"; readonly reason: string }
  /** The call went out and no reply came: it may have taken effect. */
  | { readonly kind: "lost"; readonly reason: string }
  /** The reply does not match the API's reference. */
  | { readonly kind: "unreadable"; readonly reason: string };

/** A failed call, on its way from the network to the provider that words the message; nothing else throws or catches it. */
export class CallFailed extends Error {
  readonly fault: Fault;

  constructor(fault: Fault) {
    super(fault.kind === "answer" ? `${fault.status} ${fault.id}` : `${fault.kind}: ${fault.reason}`);
    this.fault = fault;
  }
}

/** The fault behind an error of a cloud's provider, if a call caused it. */
export function faultOf(error: unknown): Fault | undefined {
  if (error instanceof CallFailed) return error.fault;
  return error instanceof Error && error.cause instanceof CallFailed ? error.cause.fault : undefined;
}

/** Whether a failed call may still have changed something. */
export function mayHaveHappened(error: unknown): boolean {
  const fault = faultOf(error);
  if (fault === undefined) return false;
  return fault.kind === "answer" ? fault.status >= 500 : fault.kind !== "unreached";
}

/** An error reply from a cloud's API. */
export type Answer = Extract<Fault, { kind: "answer" }>;

/** The API's error reply behind an error, if there was one. */
export function answerOf(error: unknown): Answer | undefined {
  const fault = faultOf(error);
  return fault?.kind === "answer" ? fault : undefined;
}

/** Whether the API's own code for an error, such as `InvalidInstanceID.NotFound`, matches a pattern. */
export function hasCode(error: unknown, pattern: RegExp): boolean {
  return pattern.test(answerOf(error)?.id ?? "");
}

/** Whether the API replied with status 404. */
export function isGone(error: unknown): boolean {
  return answerOf(error)?.status === 404;
}

/** For `catch`: an expected error becomes `undefined`. */
export function unless(isExpected: (error: unknown) => boolean): (error: unknown) => undefined {
  return (error) => {
    if (!isExpected(error)) throw error;
    return undefined;
  };
}

/** For `catch`: expects an error with one of these codes. */
export function unlessCode(pattern: RegExp): (error: unknown) => undefined {
  return unless((error) => hasCode(error, pattern));
}

/** For `catch` on calls about something that need not exist. */
export const unlessGone = unless(isGone);

/** For `catch` on a check that is repeated anyway. */
export const unlessRetryable = unless((error) => isBeltError(error) && error.retryable);

/** Errors of connections that were never established: nothing can have happened. Source: Node's and undici's error codes. */
const neverConnected =
  /^(ENOTFOUND|EAI_AGAIN|ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|UND_ERR_CONNECT_TIMEOUT)$|CERT|TLS|UNABLE_TO/;

/** Whether a call failed because the server's certificate is not trusted. Waiting does not change that. */
export function isUntrusted(fault: Fault): boolean {
  return fault.kind === "unreached" && /\([A-Z_]*(CERT|UNABLE_TO)[A-Z_]*\)$/.test(fault.reason);
}

/** The ends of a connection that was there. Which of them it is depends only on what was being sent and read at that moment. */
const endings = ["UND_ERR_SOCKET", "ECONNRESET", "EPIPE"];

/** The fault for a Node network error on the way to an endpoint (a URL). */
export function networkFault(error: unknown, endpoint: string): Fault {
  const code = networkCode(error) ?? "unknown reason";
  if (neverConnected.test(code)) return { kind: "unreached", reason: `${endpoint} (${code})` };
  return { kind: "lost", reason: `the connection broke${endings.includes(code) ? "" : ` (${code})`}` };
}

/** The code of a network error, or of its cause. If several addresses failed, the code of the first. */
function networkCode(error: unknown): string | undefined {
  if (error instanceof AggregateError) return networkCode(error.errors[0]);
  if (!(error instanceof Error)) return undefined;
  if ("code" in error && typeof error.code === "string") return error.code;
  return networkCode(error.cause);
}
