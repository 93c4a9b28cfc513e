import { BeltError, type ErrorCode } from "../../../util/errors.ts";
import type { Fault } from "../../cloud/fault.ts";
import { longestWaitMs } from "../../cloud/json-api.ts";
import { type Answer, type Callee, errorFrom, messageWithoutAnswer, type Words } from "../../cloud/messages.ts";

/** The environment variable with the token. */
export const tokenVariable = "DIGITALOCEAN_ACCESS_TOKEN";

/** What a call does, for messages. */
export interface About {
  /** The end of "DigitalOcean could not …": `create node[1:10]`. */
  readonly doing: string;
  /** The token scope it needs: `droplet:create`. */
  readonly scope: string;
}

const tokenPage = "https://cloud.digitalocean.com/account/api/tokens";
const otherHint = "Correct the cluster file, then run the same command again.";
const statusHint = "Check https://status.digitalocean.com, then run the same command again.";

/** The error for a missing token. */
export function missingToken(): BeltError {
  return new BeltError("provider.requirements", `${tokenVariable} is not set`, {
    hint: `Create a token at ${tokenPage} with the scopes that \`belt policy digitalocean\` prints, then: export ${tokenVariable}=…`,
  });
}

/** A failed call in the user's words: what could not be done, and what to do about it. The fault stays as the cause. */
export function explain(fault: Fault, about: About): BeltError {
  const words =
    fault.kind === "answer" ? messageOfAnswer(fault, about) : messageWithoutAnswer(fault, about.doing, callee);
  return errorFrom(fault, words);
}

const callee: Callee = {
  name: "DigitalOcean",
  reach: "this host's network",
  endpointVariable: "BELT_DIGITALOCEAN_ENDPOINT",
};

function messageOfAnswer(fault: Answer, about: About): Words {
  const { status, message: said } = fault;
  if (status === 401)
    return {
      code: "provider.requirements",
      message: `DigitalOcean rejected the token in ${tokenVariable}`,
      hint: `It is mistyped, expired or deleted. Create a new one at ${tokenPage} with the scopes that \`belt policy digitalocean\` prints.`,
    };
  if (status === 403) return forbidden(fault, about);
  if (status === 429)
    return {
      code: "provider.unavailable",
      message: `this token has reached DigitalOcean's rate limit of 250 calls a minute and 5,000 an hour`,
      hint: `Run the same command again ${soon(fault.waitMs)}. A token used only by belt avoids this.`,
      retryable: (fault.waitMs ?? 0) <= longestWaitMs,
    };
  if (status >= 500)
    return {
      code: "provider.unavailable",
      message: `DigitalOcean could not ${about.doing}: ${said} (status ${status}${requestOf(fault)})`,
      hint: statusHint,
      retryable: true,
    };
  return messageOfRefusal(fault, about);
}

function forbidden({ message: said }: Answer, { doing, scope }: About): Words {
  const missing = /\b[a-z_0-9]+:[a-z_]+\b/.exec(said)?.[0] ?? scope;
  return {
    code: "provider.requirements",
    message: `the token in ${tokenVariable} cannot ${doing}: it lacks the scope ${missing}`,
    hint: `Create a token with all the scopes that \`belt policy digitalocean\` prints: ${tokenPage}`,
  };
}

interface Refusal {
  readonly says: RegExp;
  readonly code: ErrorCode;
  readonly what: string;
  readonly hint: string;
  readonly retryable?: boolean;
}

/** Refusals that the API identifies only by their text. */
const refusals: readonly Refusal[] = [
  {
    says: /exceed your droplet limit/i,
    code: "provider.capacity",
    what: "that exceeds the account's droplet limit",
    hint: "Ask for a higher limit at https://cloud.digitalocean.com/account/team/droplet_limit_increase, or remove droplets you do not need.",
  },
  {
    says: /pending event/i,
    code: "provider.unavailable",
    what: "the droplet is busy with another action",
    hint: "Run the same command again in a minute.",
    retryable: true,
  },
  {
    says: /smaller disk/i,
    code: "provider.refused",
    what: "a droplet's disk cannot shrink",
    hint: "Choose a size whose disk is at least as large as the current one.",
  },
  {
    says: /invalid size|not available in this region|size is not available/i,
    code: "provider.refused",
    what: "this size is not available there",
    hint: "Choose another size or region; https://slugs.do-api.dev lists them all.",
  },
  {
    says: /invalid image|image is too large/i,
    code: "provider.refused",
    what: "this image is not available there, or is too large for the size",
    hint: "Choose another image, or a larger size; https://slugs.do-api.dev lists them all.",
  },
  {
    says: /invalid region/i,
    code: "provider.refused",
    what: "no such region",
    hint: "Set region in the digitalocean block of the cluster file; https://slugs.do-api.dev lists them all.",
  },
  {
    says: /key identifiers/i,
    code: "provider.refused",
    what: "an authorized SSH key was removed from the account",
    hint: "Run the same command again to add it back.",
  },
  {
    says: /invalid VPC/i,
    code: "provider.refused",
    what: "its VPC does not exist, or is in another region",
    hint: "Run belt up to create it, or check vpc in the digitalocean block of the cluster file.",
  },
  {
    says: /overlaps with/i,
    code: "provider.refused",
    what: "this range overlaps another VPC in the account",
    hint: "Set another ipRange in the digitalocean block of the cluster file, or leave it out.",
  },
];

function messageOfRefusal(fault: Answer, { doing }: About): Words {
  const known = refusals.find(({ says }) => says.test(fault.message));
  const said = `"${fault.message}"${requestOf(fault)}`;
  if (known) {
    const { code, what, hint, retryable = false } = known;
    return { code, message: `DigitalOcean did not ${doing}: ${what}`, hint, retryable };
  }
  return {
    code: "provider.refused",
    message: `DigitalOcean did not ${doing}: ${said} (status ${fault.status})`,
    hint: fault.status === 404 ? "It may have been removed. Check with: belt refresh" : otherHint,
  };
}

function requestOf({ requestId }: Answer): string {
  return requestId === undefined ? "" : `, request ${requestId}`;
}

function soon(waitMs: number | undefined): string {
  if (waitMs === undefined) return "in a minute";
  const minutes = Math.ceil(waitMs / 60_000);
  return minutes <= 1 ? "in a minute" : `in ${minutes} minutes`;
}
