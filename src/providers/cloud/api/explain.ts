import { BeltError, type ErrorCode } from "../../../util/errors.ts";
import type { Tenant } from "../names.ts";
import { type Answer, CallFailed, type Fault } from "./fault.ts";

/** The user-facing error of a failed call. */
export interface Explanation {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly retryable?: boolean;
}

/** How the failed calls of one API are explained; `About` says what a call does. */
export interface Explainer<About> {
  /** `DigitalOcean`: the subject of "… did not answer". */
  readonly name: string;
  /** The variable that points to another API endpoint. */
  readonly endpointVariable: string;
  /** What to check if it cannot be reached; by default, this host's network and that variable. */
  readonly reach?: string;
  readonly statusPage: string;
  /** The explanation of an error reply that the provider knows. */
  known(answer: Answer, about: About): Explanation | undefined;
  /** What any other error reply says, with the details that the cloud's support asks for; by default, {@link quoted}. */
  quote?(answer: Answer): string;
  /** Whether such a reply says that something does not exist; by default, its status is 404. */
  isGone?(answer: Answer): boolean;
}

/** A kind of refusal, and what it means to the user. */
export interface Refusal extends Omit<Explanation, "message"> {
  /** The end of "Hetzner did not create node1: …". */
  readonly what: string;
}

/** Runs calls that do something (`create node[1:10]`). A failed one becomes an error for the user, with the fault as its cause. */
export async function explained<About extends { readonly doing: string }, T>(
  api: Explainer<About>,
  about: About,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof CallFailed)) throw error;
    const { fault } = error;
    const known = fault.kind === "answer" ? api.known(fault, about) : undefined;
    const { code, message, hint, retryable = false } = known ?? explainAny(fault, about.doing, api);
    throw new BeltError(code, message, { hint, retryable, cause: error });
  }
}

/** What an error reply says, with its code, status and request id. A failed operation has the status 200, which says nothing. */
function quoted(answer: Answer): string {
  const { id, status, message } = answer;
  const details = `${id}${status === 200 ? "" : `, status ${status}`}${requestIn(answer)}`;
  return status >= 500 ? `${message} (${details})` : `"${message}" (${details})`;
}

/** The id of the request, to follow other details. */
export function requestIn({ requestId }: Answer): string {
  return requestId === undefined ? "" : `, request ${requestId}`;
}

/** When a call that reached the rate limit can be repeated. */
export function soon({ waitMs = 0 }: Answer): string {
  const minutes = Math.ceil(waitMs / 60_000);
  return minutes <= 1 ? "in a minute" : `in ${minutes} minutes`;
}

/** The error for a change that a cloud has accepted, but does not show yet. */
export function notYet(message: string): BeltError {
  return new BeltError("provider.unavailable", message, {
    hint: "Run the same command again in a minute.",
    retryable: true,
  });
}

/** The error for a shared resource that was ensured a moment ago, and is gone. */
export function removedMeanwhile(what: string, { clusterName }: Pick<Tenant, "clusterName">): BeltError {
  return new BeltError("provider.refused", `${what} of the cluster ${clusterName} does not exist`, {
    hint: "It was removed while machines were being created. Run the same command again to recreate it.",
  });
}

function explainAny<About>(fault: Fault, doing: string, api: Explainer<About>): Explanation {
  const { name, endpointVariable, quote = quoted, isGone = ({ status }) => status === 404 } = api;
  const { reach = `this host's network, and ${endpointVariable} if it is set` } = api;
  const code = "provider.unavailable";
  switch (fault.kind) {
    case "answer":
      if (fault.status >= 500)
        return {
          code,
          retryable: true,
          message: `${name} could not ${doing}: ${quote(fault)}`,
          hint: `Check ${api.statusPage}, then run the same command again.`,
        };
      return {
        code: "provider.refused",
        message: `${name} did not ${doing}: ${quote(fault)}`,
        hint: isGone(fault)
          ? "The resource may have been removed. Check with: belt refresh"
          : "Correct the cluster file, then run the same command again.",
      };
    case "unreached":
      return {
        code,
        retryable: true,
        message: `cannot reach ${name}'s API: ${fault.reason}`,
        hint: `Check ${reach}; then run the same command again.`,
      };
    case "lost":
      return {
        code,
        retryable: true,
        message: `${name} did not answer the request to ${doing}: ${fault.reason}`,
        hint: "Run the same command again. belt checks what already exists before it repeats a request.",
      };
    case "unreadable":
      return {
        code,
        message: `cannot read ${name}'s reply to the request to ${doing}: ${fault.reason}`,
        hint: `Check ${endpointVariable} if it is set. Otherwise update beltkit.`,
      };
  }
}
