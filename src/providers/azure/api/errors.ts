import { BeltError, type ErrorCode } from "../../../util/errors.ts";
import { CallFailed, type Fault } from "../../cloud/fault.ts";
import { endpointVariable, subscriptionVariable } from "../settings.ts";
import { refusals } from "./refusals.ts";

/** What a call does, for messages. */
export interface About {
  /** The end of "Azure could not …": `create node1`. */
  readonly doing: string;
  /** The permission that the role needs for it: `Microsoft.Compute/virtualMachines/write`. */
  readonly action: string;
}

/** A failed call in the user's words: what could not be done, and what to do about it. The fault stays as the cause. */
export function explain(fault: Fault, about: About): BeltError {
  const { code, message, hint, retryable = false } = words(fault, about);
  return new BeltError(code, message, { hint, retryable, cause: new CallFailed(fault) });
}

interface Words {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly retryable?: boolean;
}

function words(fault: Fault, about: About): Words {
  const { doing } = about;
  switch (fault.kind) {
    case "answer":
      return messageOfAnswer(fault, about);
    case "unreached":
      return {
        code: "provider.unavailable",
        message: `cannot reach Azure's API: ${fault.reason}`,
        hint: `Check this host's network, and ${endpointVariable} if it is set (its certificate must be trusted: NODE_EXTRA_CA_CERTS); then run the same command again.`,
        retryable: true,
      };
    case "lost":
      return {
        code: "provider.unavailable",
        message: `Azure did not answer the request to ${doing}: ${fault.reason}`,
        hint: "Run the same command again. It checks what exists before it requests anything.",
        retryable: true,
      };
    case "unreadable":
      return {
        code: "provider.unavailable",
        message: `cannot read Azure's reply to the request to ${doing}: ${fault.reason}`,
        hint: `Check ${endpointVariable} if it is set. Otherwise update beltkit.`,
      };
  }
}

type Answer = Extract<Fault, { kind: "answer" }>;

function messageOfAnswer(fault: Answer, about: About): Words {
  const { status, id, message: said } = fault;
  if (status === 401)
    return {
      code: "provider.requirements",
      message: `Azure rejected the token: ${said}`,
      hint: `Sign in again with \`az login\`, in the directory that ${subscriptionVariable} belongs to.`,
    };
  if (status === 429)
    return {
      code: "provider.unavailable",
      message: `this subscription has reached Azure's rate limit (${id})`,
      hint: `Run the same command again ${soon(fault.waitMs)}.`,
      retryable: true,
    };
  if (/^(Linked)?AuthorizationFailed$/.test(id)) return forbidden(fault, about);
  const known = refusals.find((one) => one.id.test(id) && (one.says?.test(said) ?? true));
  if (known) {
    const { code, what, hint, retryable = false } = known;
    return { code, message: `Azure did not ${about.doing}: ${what(said)}`, hint, retryable };
  }
  if (status >= 500)
    return {
      code: "provider.unavailable",
      message: `Azure could not ${about.doing}: ${said} (${id}, status ${status}${requestOf(fault)})`,
      hint: "Check https://azure.status.microsoft, then run the same command again.",
      retryable: true,
    };
  return {
    code: "provider.refused",
    message: `Azure did not ${about.doing}: "${said}" (${id}${status === 200 ? "" : `, status ${status}`}${requestOf(fault)})`,
    hint:
      status === 404
        ? "It may have been removed. Check with: belt refresh"
        : "Correct the cluster file, then run the same command again.",
  };
}

function forbidden({ message: said }: Answer, { doing, action }: About): Words {
  const missing = /perform action '([^']+)'/.exec(said)?.[1] ?? action;
  return {
    code: "provider.requirements",
    message: `your Azure account is not allowed to ${doing}: ${missing} is missing`,
    hint: "Ask for a role with the permissions that `belt policy azure` prints. A new assignment takes a few minutes to apply.",
  };
}

function requestOf({ requestId }: Answer): string {
  return requestId === undefined ? "" : `, request ${requestId}`;
}

function soon(waitMs: number | undefined): string {
  const minutes = Math.ceil((waitMs ?? 0) / 60_000);
  return minutes <= 1 ? "in a minute" : `in ${minutes} minutes`;
}
