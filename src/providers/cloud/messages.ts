import { BeltError, type ErrorCode } from "../../util/errors.ts";
import { CallFailed, type Fault } from "./fault.ts";

/** The user-facing error of a failed call. */
export interface Words {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly retryable?: boolean;
}

/** The API that did not answer, in the user's words. */
export interface Callee {
  /** `DigitalOcean`: the subject of "… did not answer". */
  readonly name: string;
  /** What to check if it cannot be reached: `this host's network`. */
  readonly reach: string;
  /** The variable that points to another API endpoint. */
  readonly endpointVariable: string;
}

/** An error reply from a cloud's API. */
export type Answer = Extract<Fault, { kind: "answer" }>;

/** A failed call as an error. The fault stays as the cause, and nothing else of what was sent. */
export function errorFrom(fault: Fault, { code, message, hint, retryable = false }: Words): BeltError {
  return new BeltError(code, message, { hint, retryable, cause: new CallFailed(fault) });
}

/** The words for a call to do something (`create node[1:10]`) that got no reply, or an unreadable one. */
export function messageWithoutAnswer(fault: Exclude<Fault, Answer>, doing: string, callee: Callee): Words {
  const { name, reach, endpointVariable } = callee;
  const code = "provider.unavailable";
  switch (fault.kind) {
    case "unreached":
      return {
        code,
        retryable: true,
        message: `cannot reach ${name}'s API: ${fault.reason}`,
        hint: `Check ${reach}, and ${endpointVariable} if it is set; then run the same command again.`,
      };
    case "lost":
      return {
        code,
        retryable: true,
        message: `${name} did not answer the request to ${doing}: ${fault.reason}`,
        hint: "Run the same command again. It checks what exists before it requests anything.",
      };
    case "unreadable":
      return {
        code,
        message: `cannot read ${name}'s reply to the request to ${doing}: ${fault.reason}`,
        hint: `Check ${endpointVariable} if it is set. Otherwise update beltkit.`,
      };
  }
}
