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

/** Lets this process's `fetch` use that proxy. The SDKs of clouds have clients of their own. */
export async function fetchThroughProxy(env: Env): Promise<void> {
  const proxy = ownProxy(env);
  if (proxy.HTTPS_PROXY !== undefined) (await import("node:http")).setGlobalProxyFromEnv(proxy);
}
