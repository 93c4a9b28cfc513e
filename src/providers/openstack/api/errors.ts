import type { BeltError } from "../../../util/errors.ts";
import { type Explainer, type Explanation, type Refusal, requestIn } from "../../cloud/api/explain.ts";
import { type Answer, answerOf, faultOf, isUntrusted } from "../../cloud/api/fault.ts";
import { type Dialect, textIn } from "../../cloud/api/json-api.ts";
import { unusable } from "./clouds-file.ts";
import type { Login } from "./login.ts";

/** What a call does, for messages. */
export interface About {
  /** The end of "OpenStack did not …": `create node1`. */
  readonly doing: string;
}

/** How OpenStack's failed calls are explained. */
export const explainer: Explainer<About> = {
  name: "OpenStack",
  endpointVariable: "OS_AUTH_URL",
  reach: "this host's network, and the cloud's addresses: openstack catalog list",
  statusPage: "your cloud's status page",
  known: explainAnswer,
};

/** What to do about missing capacity. */
export const roomHint =
  "Allow other zones or sizes (otherSizes) in the openstack block of the cluster file, or try again later.";

/** What to do about a quota. */
export const quotaHint =
  "Remove what the project does not need, or ask the cloud's operator for more. See the limits with: openstack quota show";

/** Keystone, Nova, Cinder and Neutron each wrap an error in an object of another name; Glance and proxies send a page. */
export const refusalIn: Dialect["refusalIn"] = (reply, headers) => {
  const body = typeof reply === "string" ? { message: pageText(reply) } : reply;
  const [[wrapper, inner] = []] = Object.entries(Object(body));
  const isWrapped = textIn(body, "message") === undefined;
  const error = isWrapped ? inner : body;
  const message = textIn(error, "message") ?? (typeof error === "string" ? error : "no reason given");
  return {
    id: textIn(error, "type") ?? textIn(error, "title") ?? wrapper ?? "unknown",
    message: message.replace(/(?:\s|<br \/>)+/g, " ").trim(),
    requestId: headers.get("x-openstack-request-id") ?? undefined,
  };
};

/** The first words of a page. No word is cut, so that a secret among them can still be recognized. */
function pageText(html: string): string {
  const words = html.replace(/<(head|script|style)\b.*?<\/\1>|<[^<>]*>/gis, " ").match(/\S+/g) ?? [];
  return words.slice(0, 40).join(" ");
}

/** Whether a call was refused because its subject is in use, or in another state than the call needs. */
export function isConflict(error: unknown): boolean {
  const answer = answerOf(error);
  return answer?.status === 409 && !isQuota(answer) && !isLocked(answer);
}

/** Nova answers 403, Neutron 409 and Cinder 413. */
function isQuota({ status, id, message }: Answer): boolean {
  return id === "OverQuota" || (status === 413 && id === "overLimit") || (status === 403 && /quota/i.test(message));
}

function isLocked({ status, message }: Answer): boolean {
  return status === 409 && /\bis locked\b/.test(message);
}

function refusalOf(answer: Answer): Refusal | undefined {
  const { status, id } = answer;
  if (isQuota(answer)) return { code: "provider.capacity", what: "a quota of the project is used up", hint: quotaHint };
  if (/^(IpAddressGenerationFailure|ExternalIpAddressExhausted)/.test(id))
    return {
      code: "provider.capacity",
      what: "the network has no free address",
      hint: "Release addresses that the project does not need, choose another network, or try again later.",
    };
  if (id === "ExternalGatewayForFloatingIPNotFound")
    return {
      code: "provider.refused",
      what: "no router connects the machines' network to that external network",
      hint: "Set openstack.externalNetwork to the network of its router, or publicAddress: false if this host reaches the machines' own addresses.",
    };
  if (isLocked(answer))
    return {
      code: "provider.refused",
      what: "the server is locked",
      hint: "If it may be changed, unlock it with openstack server unlock ID, then run the same command again.",
    };
  if (status === 406)
    return {
      code: "provider.requirements",
      what: "the cloud's API is too old",
      hint: "The cloud must run OpenStack Queens (2018) or later, and Stein for openstack.volumeType on boot volumes.",
    };
  if (status === 401)
    return {
      code: "provider.requirements",
      what: "the service rejects a token that Keystone has just issued",
      hint: "If the application credential has access rules, create one without: belt policy openstack",
    };
  if (status === 403)
    return {
      code: "provider.refused",
      what: "the cloud's policy forbids it",
      hint: "Check that the credentials have the role member in the project: belt policy openstack",
    };
  if (status === 409)
    return {
      code: "provider.refused",
      what: "that conflicts with the present state",
      hint: "Resolve what OpenStack reports, then run the same command again.",
    };
  return undefined;
}

function explainAnswer(answer: Answer, { doing }: About): Explanation | undefined {
  const known = refusalOf(answer);
  const said = `"${answer.message}"${requestIn(answer)}`;
  return known && { ...known, message: `OpenStack did not ${doing}: ${known.what} (${said})` };
}

/** The error for a login that failed for a reason which the user can remove. */
export function loginError(error: unknown, { source, proof, authUrl }: Login): BeltError | undefined {
  const fault = faultOf(error);
  const status = fault?.kind === "answer" ? fault.status : 0;
  // Keystone answers 404 to a token or an application credential that it does not know.
  if (
    fault?.kind === "answer" &&
    ([400, 401, 403].includes(status) || (status === 404 && /token|credential/i.test(fault.message)))
  )
    return unusable(
      `OpenStack rejected ${proof} from ${source}: "${fault.message}"`,
      "Check the secret, the project and the domains, for example with: openstack token issue",
    );
  if (status === 404 || status === 405 || fault?.kind === "unreadable")
    return unusable(
      `${authUrl} from ${source} is not the address of Keystone's API 3`,
      "Take auth_url from the clouds.yaml or openrc file that your cloud's dashboard offers.",
    );
  return certificateError(error);
}

/** The error for a server whose certificate is not trusted. */
export function certificateError(error: unknown): BeltError | undefined {
  const fault = faultOf(error);
  if (fault?.kind !== "unreached" || !isUntrusted(fault)) return undefined;
  return unusable(
    `cannot verify the certificate of OpenStack at ${fault.reason}`,
    "If the cloud has its own certificate authority, set OS_CACERT, or cacert in clouds.yaml, to that authority's PEM file.",
  );
}
