import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { noLongerNeeded } from "../../util/async/clock.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { pageFiles } from "../../util/page-files.ts";
import type { Access } from "./access.ts";

/** Lines of JSON, for as long as the signal lasts. */
export type Stream = (query: URLSearchParams, signal: AbortSignal) => AsyncIterable<string>;

/** What is served. There are only files and streams, so no request can change anything. */
export interface Site {
  readonly access: Access;
  /** By path. */
  readonly streams: Readonly<Record<string, Stream>>;
}

/** A running server. Disposing ends its streams, and waits for them. */
export interface Served extends AsyncDisposable {
  /** Such as `http://127.0.0.1:40123`. */
  readonly origin: string;
}

const policy = [
  "default-src 'none'",
  ...["script", "style", "img", "connect"].map((kind) => `${kind}-src 'self'`),
  ...["base-uri", "form-action", "frame-ancestors", "trusted-types"].map((rule) => `${rule} 'none'`),
  "require-trusted-types-for 'script'", // the browser itself refuses to turn text into markup
];

const everyReply = {
  "cache-control": "no-store",
  "content-security-policy": policy.join("; "),
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin", // with none, the page's own POST would have the origin `null`
  "x-content-type-options": "nosniff",
};

/** Serves the page on 127.0.0.1; the port 0 is any free one. @throws BeltError `usage.invalid` if the port cannot be used. */
export async function servePage(site: Site, port: number): Promise<Served> {
  const server = createServer();
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch (cause) {
    const why = (cause as NodeJS.ErrnoException).code === "EADDRINUSE" ? "another program uses it" : messageOf(cause);
    throw new BeltError("usage.invalid", `cannot listen on port ${port}: ${why}`, {
      reason: "conflict",
      hint: "Name another port with --port, or leave the option out to get a free one.",
      cause,
    });
  }
  const own = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const answers = new Set<Promise<void>>();
  server.on("request", (request, response) => {
    const answering: Promise<void> = answer({ site, own }, request, response)
      .catch(() => void response.destroy())
      .finally(() => answers.delete(answering));
    answers.add(answering);
  });
  return {
    origin: own.origin,
    [Symbol.asyncDispose]: async () => {
      server.close().closeAllConnections();
      await Promise.all(answers);
    },
  };
}

async function answer(
  { site: { access, streams }, own }: { readonly site: Site; readonly own: URL },
  { headers, method, url = "/" }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const head = (status: number, type: string): ServerResponse =>
    response.writeHead(status, { ...everyReply, "content-type": `${type}; charset=utf-8` });
  const say = (status: number, text: string): void => void head(status, "text/plain").end(text);
  // Another name for this address may be a site that has pointed its DNS record here.
  if (headers.host !== own.host) return say(403, `Use the address that belt ui printed: ${own.origin}\n`);
  const { pathname, searchParams } = new URL(url, own);
  const isLink = pathname === "/" && headers["sec-fetch-mode"] === "navigate";
  const isForeign = !["same-origin", "none", undefined].includes(headers["sec-fetch-site"]?.toString()) && !isLink;
  if (isForeign || (headers.origin ?? own.origin) !== own.origin) return say(403, "Other sites get nothing here.\n");
  const secret = headers.authorization?.replace(/^Bearer /, "") ?? "";
  if (method === "POST" && pathname === "/api/token") {
    const token = access.redeem(secret);
    return token === undefined ? say(401, "This link was already used, or has expired.\n") : say(200, token);
  }
  if (method !== "GET") return say(405, "belt ui only reads.\n");
  const file = pageFiles[pathname];
  if (file) return void head(200, file.type).end(file.text);
  if (!access.admits(secret)) return say(401, "Open the link that belt ui printed.\n");
  const stream = streams[pathname];
  if (!stream) return say(404, "There is no such thing.\n");
  const closed = new AbortController();
  response.once("close", () => closed.abort(noLongerNeeded));
  head(200, "application/x-ndjson").flushHeaders();
  for await (const line of stream(searchParams, closed.signal))
    if (!response.write(`${line}\n`)) await once(response, "drain", { signal: closed.signal });
  response.end();
}
