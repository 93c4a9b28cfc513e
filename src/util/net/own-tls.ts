import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { buffer } from "node:stream/consumers";
import type { SecureContextOptions } from "node:tls";
import { ownProxy } from "./own-proxy.ts";

/** The TLS settings of one service, as PEM text. `ca` replaces the usual authorities. */
export interface OwnTls extends Pick<SecureContextOptions, "ca" | "cert" | "key"> {
  readonly rejectUnauthorized: boolean;
}

/**
 * A `fetch` for bodies of text with TLS settings of its own, which Node.js's `fetch` takes only for the whole process. It follows no
 * redirects.
 *
 * @throws an error of `node:tls` for a certificate or key that cannot be used, with the first call.
 */
export function fetchWithTls(
  tls: OwnTls,
  env: Readonly<Record<string, string | undefined>>,
): (url: string, init: RequestInit) => Promise<Response> {
  const agent = new Agent({ ...tls, keepAlive: true, timeout: 4000, proxyEnv: ownProxy(env) });
  return async (url, init) => {
    if (!url.startsWith("https:")) return await fetch(url, init);
    const { method = "GET", body, signal } = init;
    const headers = Object.fromEntries(new Headers(init.headers));
    const call = request(url, { agent, method, headers, ...(signal && { signal }) });
    const [reply] = (await once(call.end(body), "response")) as [IncomingMessage];
    call.on("error", (error) => reply.destroy(error));
    const bytes = await buffer(reply);
    return new Response(bytes.length === 0 ? null : bytes, {
      status: reply.statusCode ?? 500,
      headers: Object.entries(reply.headersDistinct).map(([name, values = []]) => [name, values.join(", ")]),
    });
  };
}
