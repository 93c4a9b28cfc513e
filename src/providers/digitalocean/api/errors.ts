import { BeltError } from "../../../util/errors.ts";
import { type Explainer, type Explanation, type Refusal, requestIn, soon } from "../../cloud/api/explain.ts";
import { type Answer, answerOf } from "../../cloud/api/fault.ts";
import { longestWaitMs } from "../../cloud/api/send.ts";

/** The environment variable with the token. */
export const tokenVariable = "DIGITALOCEAN_ACCESS_TOKEN";
/** The variable that points to another API endpoint, for a proxy. */
export const endpointVariable = "BELT_DIGITALOCEAN_ENDPOINT";

/** What a call does, for messages. */
export interface About {
  /** The end of "DigitalOcean could not …": `create node[1:10]`. */
  readonly doing: string;
  /** The token scope it needs: `droplet:create`. */
  readonly scope: string;
}

const tokenPage = "https://cloud.digitalocean.com/account/api/tokens";

/** The error for a missing token. */
export function missingToken(): BeltError {
  return new BeltError("provider.requirements", `${tokenVariable} is not set`, {
    hint: `Create a token at ${tokenPage} with the scopes that \`belt policy digitalocean\` prints, then: export ${tokenVariable}=…`,
  });
}

/** How DigitalOcean's failed calls are explained. */
export const explainer: Explainer<About> = {
  name: "DigitalOcean",
  endpointVariable,
  statusPage: "https://status.digitalocean.com",
  known: explainAnswer,
  quote: (answer) => {
    const { message, status } = answer;
    return status >= 500
      ? `${message} (status ${status}${requestIn(answer)})`
      : `"${message}"${requestIn(answer)} (status ${status})`;
  },
};

/** Whether the API refused a call with one of these statuses and this text, which is all that identifies some refusals. */
export function says(error: unknown, statuses: readonly number[], text: RegExp): boolean {
  const answer = answerOf(error);
  return answer !== undefined && statuses.includes(answer.status) && text.test(answer.message);
}

/** Whether a droplet is still busy with an earlier action. */
export function isBusy(error: unknown): boolean {
  return says(error, [422], /pending event/i);
}

const noSuchSize = /invalid size|not available in this region|size is not available/i;

/** Whether a size is sold out or retired: the API does not tell these apart. */
export function lacksSize(error: unknown): boolean {
  return says(error, [422], noSuchSize);
}

function explainAnswer(fault: Answer, about: About): Explanation | undefined {
  const { status, message: said } = fault;
  if (status === 401)
    return {
      code: "provider.requirements",
      message: `DigitalOcean rejected the token in ${tokenVariable}`,
      hint: `The token may be mistyped, expired or deleted. Create a new token at ${tokenPage} with the scopes that \`belt policy digitalocean\` prints.`,
    };
  if (status === 403) return forbidden(fault, about);
  if (status === 429)
    return {
      code: "provider.unavailable",
      message: `this token has reached DigitalOcean's rate limit of 250 calls a minute and 5,000 an hour`,
      hint: `Run the same command again ${soon(fault)}. A token used only by belt avoids this.`,
      retryable: (fault.waitMs ?? 0) <= longestWaitMs,
    };
  const known = status < 500 ? refusals.find((one) => one.says.test(said)) : undefined;
  return known && { ...known, message: `DigitalOcean did not ${about.doing}: ${known.what}` };
}

function forbidden({ message: said }: Answer, { doing, scope }: About): Explanation {
  const missing = /\b[a-z_0-9]+:[a-z_]+\b/.exec(said)?.[0] ?? scope;
  return {
    code: "provider.requirements",
    message: `the token in ${tokenVariable} cannot ${doing}: it lacks the scope ${missing}`,
    hint: `Create a token with all the scopes that \`belt policy digitalocean\` prints: ${tokenPage}`,
  };
}

/** Refusals that the API identifies only by their text. */
const refusals: readonly (Refusal & { readonly says: RegExp })[] = [
  {
    says: /exceed your droplet limit/i,
    code: "provider.capacity",
    what: "the account's droplet limit would be exceeded",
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
    says: noSuchSize,
    code: "provider.refused",
    what: "this size is not available in the region",
    hint: "Choose another size or region; https://slugs.do-api.dev lists all sizes and regions.",
  },
  {
    says: /invalid image|image is too large/i,
    code: "provider.refused",
    what: "this image is not available in the region, or is too large for the size",
    hint: "Choose another image, or a larger size; https://slugs.do-api.dev lists all images and sizes.",
  },
  {
    says: /invalid region/i,
    code: "provider.refused",
    what: "no such region",
    hint: "Set region in the digitalocean block of the cluster file; https://slugs.do-api.dev lists all regions.",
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
    what: "the VPC does not exist, or is in another region",
    hint: "Run belt up to create it, or check vpc in the digitalocean block of the cluster file.",
  },
  {
    says: /overlaps with/i,
    code: "provider.refused",
    what: "the address range overlaps another VPC in the account",
    hint: "Set another ipRange in the digitalocean block of the cluster file, or leave it out.",
  },
];
