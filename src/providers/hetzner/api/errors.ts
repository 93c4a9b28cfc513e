import { BeltError } from "../../../util/errors.ts";
import { type Explainer, type Explanation, type Refusal, requestIn } from "../../cloud/api/explain.ts";
import { type Answer, unlessCode } from "../../cloud/api/fault.ts";

/** The environment variables with the token and another endpoint: those of Hetzner's own tools. */
export const tokenVariable = "HCLOUD_TOKEN";
export const endpointVariable = "HCLOUD_ENDPOINT";

/** What a call does, for messages. */
export interface About {
  /** The end of "Hetzner could not …": `create node1`. */
  readonly doing: string;
}

const tokenHint = `Create an API token with read and write access in the project's console (https://console.hetzner.com, Security, API tokens), then: export ${tokenVariable}=…`;

/** The error for a missing token. */
export function missingToken(): BeltError {
  return new BeltError("provider.requirements", `${tokenVariable} is not set`, { hint: tokenHint });
}

/** How Hetzner's failed calls are explained. */
export const explainer: Explainer<About> = {
  name: "Hetzner",
  endpointVariable,
  statusPage: "https://status.hetzner.com",
  known: explainAnswer,
};

/** For `catch` on calls about something that need not exist any more. */
export const unlessNotFound = unlessCode(/^not_found$/);

/** What to do about missing capacity. */
export const roomHint =
  "Allow other locations (zones) or sizes (otherSizes) in the hetzner block of the cluster file, or try again later.";

const full: Refusal = {
  code: "provider.capacity",
  what: "the location has no capacity for this size right now",
  hint: roomHint,
};
const busy: Refusal = {
  code: "provider.unavailable",
  what: "the resource is busy with another action",
  retryable: true,
  hint: "Run the same command again in a minute.",
};

/** By Hetzner's own codes. Source: its API reference, errors, and the errors of each operation. */
const refusals: Readonly<Record<string, Refusal>> = {
  resource_unavailable: full,
  placement_error: full,
  no_space_left_in_location: {
    code: "provider.capacity",
    what: "the location has no room for this volume right now",
    hint: "Choose a smaller disk, or try again later.",
  },
  resource_limit_exceeded: {
    code: "provider.capacity",
    what: "a limit of the account or the network is reached",
    hint: "See and raise the limits at https://console.hetzner.com/limits. The limit of 100 servers per network cannot be raised.",
  },
  locked: busy,
  conflict: busy,
  maintenance: { ...busy, what: "maintenance is in progress" },
  unavailable: { ...busy, what: "the service is not available now" },
  uniqueness_error: {
    code: "provider.refused",
    what: "the name or the key is already in use in the project",
    hint: "Run the same command again.",
    retryable: true,
  },
  primary_ip_assigned: {
    code: "provider.refused",
    what: "the reserved address is assigned to another server",
    hint: "If that server is being deleted, run the same command again in a minute. Otherwise unassign the address in the project's console.",
    retryable: true,
  },
  must_be_unassigned: {
    code: "provider.refused",
    what: "the address is still assigned to a server",
    hint: "If that server is being deleted, run the same command again in a minute. Otherwise unassign the address in the project's console.",
    retryable: true,
  },
  protected: {
    code: "provider.refused",
    what: "the resource is protected",
    hint: "Remove the protection in the project's console, then run the same command again.",
  },
  invalid_load_balancer_type: {
    code: "provider.refused",
    what: "the balancer does not fit that type",
    hint: "It may still have more targets than that type takes. Run belt up with the former balancer.size first, then change the size.",
  },
  invalid_server_type: {
    code: "provider.refused",
    what: "the server cannot change to that size",
    hint: "Choose a size with the same architecture (x86 or ARM) and a disk that is at least as large.",
  },
};

function explainAnswer(answer: Answer, { doing }: About): Explanation | undefined {
  const { status, id, message: said } = answer;
  if (status === 401)
    return {
      code: "provider.requirements",
      message: `Hetzner rejected the token in ${tokenVariable}`,
      hint: `The token may be mistyped or deleted. ${tokenHint}`,
    };
  if (id === "token_readonly")
    return {
      code: "provider.requirements",
      message: `the token in ${tokenVariable} cannot ${doing}: the token is read-only`,
      hint: tokenHint,
    };
  if (status === 403 && id === "forbidden")
    return {
      code: "provider.requirements",
      message: `the token in ${tokenVariable} may not ${doing} ("${said}"${requestIn(answer)})`,
      hint: `The token may be read-only. ${tokenHint}`,
    };
  if (status === 429)
    return {
      code: "provider.unavailable",
      message: "this project has reached Hetzner's rate limit of 3,600 calls an hour",
      hint: "Run the same command again in a few minutes. A project used only by belt avoids this.",
      retryable: true,
    };
  const known = refusals[id];
  return known && { ...known, message: `Hetzner did not ${doing}: ${known.what} ("${said}"${requestIn(answer)})` };
}
