import { BeltError } from "../../util/errors.ts";
import type { Account } from "../account.ts";
import type { ProviderContext } from "../provider.ts";

/** The environment variable with the subscription's id. */
export const subscriptionVariable = "AZURE_SUBSCRIPTION_ID";

/** The variable that points to another API endpoint, for a sovereign cloud or a proxy. */
export const endpointVariable = "BELT_AZURE_ENDPOINT";

/** The variables with which a watcher uses Azure. */
export const account: Account = {
  what: "Azure",
  credentials: ["AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET"],
  settings: [subscriptionVariable, "AZURE_AUTHORITY_HOST", endpointVariable],
};

/** The API endpoint, and the subscription. */
export interface Settings {
  /** `https://management.azure.com`, without a slash at the end. */
  readonly endpoint: string;
  /** The audience of the tokens. */
  readonly audience: string;
  readonly subscription: string | undefined;
}

const publicCloud = "https://management.azure.com";
/** Clouds with their own directory; tokens are issued for them. Source: Azure's documentation of national clouds. */
const sovereign = /^https:\/\/management\.(usgovcloudapi\.net|chinacloudapi\.cn)$/;

/** @throws BeltError `usage.invalid` for an endpoint that is not an https URL. */
export function readSettings(env: ProviderContext["env"]): Settings {
  const endpoint = endpointIn(env);
  const subscription = (env[subscriptionVariable] ?? "").trim();
  return {
    endpoint,
    audience: sovereign.test(endpoint) ? endpoint : publicCloud,
    subscription: subscription === "" ? undefined : subscription,
  };
}

/** Always https, because tokens are sent there. */
function endpointIn(env: ProviderContext["env"]): string {
  const text = env[endpointVariable] ?? "";
  if (text === "") return publicCloud;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === "https:" && url.username === "") return text.replace(/\/+$/, "");
  throw new BeltError("usage.invalid", `${endpointVariable} is not an https:// URL`, {
    reason: "setting",
    hint: `Unset it, or: export ${endpointVariable}=https://management.usgovcloudapi.net`,
  });
}
