import { BeltError } from "../../../util/errors.ts";
import type { Fault } from "../../cloud/api/fault.ts";
import { scrub } from "../../cloud/api/send.ts";
import { subscriptionVariable } from "../settings.ts";

const ways =
  "Sign in with `az login`, or set AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET for an app registration with the role that `belt policy azure` prints.";

/** The error for a missing subscription id. */
export function missingSubscription(): BeltError {
  return new BeltError("provider.requirements", `${subscriptionVariable} is not set`, {
    hint: `\`az account show --query id -o tsv\` prints your subscription's id, then: export ${subscriptionVariable}=… — ${ways}`,
  });
}

/** Whether an error comes from requesting a token, and not from Azure Resource Manager. */
export function isAboutCredentials(error: unknown): boolean {
  return error instanceof Error && names.test(error.name);
}

/** The fault behind such an error if there was no answer from the sign-in: the credentials may be fine. */
export function signInFault(error: unknown): Fault | undefined {
  const [code] =
    /^(?:network|server|endpoints_resolution)_error\b(?!.*AADSTS)/s.exec(error instanceof Error ? error.message : "") ??
    [];
  return code === undefined ? undefined : { kind: "unreached", reason: `its sign-in did not answer (${code})` };
}

/** What is wrong with the credentials, in the user's words. Without the library's error, which may quote what it sent. */
export function explainCredentials(error: unknown, secrets: Iterable<string>): BeltError {
  const text = error instanceof Error ? error.message : "";
  const [said] = /AADSTS\d+:[^\n]*?(?=\s*(?:Trace ID|Timestamp|$))/m.exec(text) ?? [];
  if (said === undefined && !(error instanceof Error && error.name === "AuthenticationError"))
    return new BeltError("provider.requirements", "no Azure credentials found", { hint: ways });
  return new BeltError(
    "provider.requirements",
    `Azure rejected the credentials${said ? `: ${scrub(said, secrets).replace(/[.\s]+$/, "")}` : ""}`,
    { hint: `They are mistyped, expired or deleted. ${ways}` },
  );
}

/** Source: @azure/identity, its errors. */
const names =
  /^(CredentialUnavailableError|ChainedTokenCredentialAuthenticationError|AggregateAuthenticationError|AuthenticationError|AuthenticationRequiredError)$/;
