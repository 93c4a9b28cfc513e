import { BeltError } from "../errors.ts";

type Env = Readonly<Record<string, string | undefined>>;

/** The proxy for calls over https://, as Node.js's clients take it; empty for none. */
type Proxy = { readonly HTTPS_PROXY?: string; readonly NO_PROXY?: string };

/**
 * What `HTTPS_PROXY` and `NO_PROXY` say, if that is an HTTP proxy. Calls over http:// get none: they go to this host itself, and a
 * proxy could read them.
 */
export function ownProxy(env: Env): Proxy {
  const url = env["https_proxy"] || env["HTTPS_PROXY"] || "";
  if (!/^https?:/i.test(url) || !URL.canParse(url)) return {};
  return { HTTPS_PROXY: url, NO_PROXY: env["no_proxy"] || env["NO_PROXY"] || "" };
}

/**
 * Lets this process's `fetch` use that proxy. Where Node.js cannot be told so, `fetch` refuses to go around it, with BeltError
 * `provider.requirements`. The SDKs of clouds have clients of their own.
 */
export async function fetchThroughProxy(env: Env): Promise<void> {
  const proxy = ownProxy(env);
  if (proxy.HTTPS_PROXY === undefined) return;
  const [{ default: http }, { default: https }] = await Promise.all([import("node:http"), import("node:https")]);
  if (http.setGlobalProxyFromEnv) http.setGlobalProxyFromEnv(proxy);
  else if (https.globalAgent.options.proxyEnv === undefined) globalThis.fetch = refusing(fetch);
}

function refusing(direct: typeof fetch): typeof fetch {
  return async (target, init) => {
    if (new Request(target).url.startsWith("https:")) throw goesAround();
    return await direct(target, init);
  };
}

/** That proxy for an agent of `node:https`. @throws BeltError `provider.requirements` where agents know no proxies. */
export function agentProxy(env: Env): Proxy {
  const proxy = ownProxy(env);
  // This option came together with agents that use a proxy.
  if (proxy.HTTPS_PROXY !== undefined && !process.allowedNodeEnvironmentFlags.has("--use-env-proxy"))
    throw goesAround();
  return proxy;
}

function goesAround(): BeltError {
  return new BeltError(
    "provider.requirements",
    `Node.js ${process.versions.node} does not use the proxy in HTTPS_PROXY`,
    {
      hint: "Run belt on Node.js 24.14 or newer, or on 22.21 or newer after: export NODE_USE_ENV_PROXY=1",
    },
  );
}
