import { once } from "node:events";
import { createServer } from "node:http";
import { BeltError, messageOf } from "../errors.ts";

const hint = "Use an address of the host and a free port, such as 127.0.0.1:9650";

/** Reads `HOST:PORT`. @throws BeltError `usage.invalid` */
export function listenAddress(address: string): { readonly host: string; readonly port: number } {
  const [, host, port] = /^\[?([^[\]]+)\]?:([1-9]\d{0,4})$/.exec(address) ?? [];
  if (host !== undefined && Number(port) < 2 ** 16) return { host, port: Number(port) };
  throw new BeltError("usage.invalid", `cannot listen on ${address}: the address must have the form HOST:PORT`, {
    hint,
  });
}

/**
 * Answers `GET` of one path with a text, until it is disposed.
 *
 * @param address `HOST:PORT`, with an IPv6 address in brackets.
 * @throws BeltError `usage.invalid` if that is no address, or is not free.
 */
export async function serveText(address: string, path: string, text: () => string): Promise<Disposable> {
  const { host, port } = listenAddress(address);
  const server = createServer((request, response) => {
    const isAsked = request.method === "GET" && request.url?.split("?")[0] === path;
    response.writeHead(isAsked ? 200 : 404, { "content-type": "text/plain; version=0.0.4; charset=utf-8" });
    response.end(isAsked ? text() : `There is only ${path}.\n`);
  });
  try {
    await once(server.listen(port, host), "listening");
  } catch (cause) {
    throw new BeltError("usage.invalid", `cannot listen on ${address}: ${messageOf(cause)}`, {
      reason: "conflict",
      hint,
      cause,
    });
  }
  return { [Symbol.dispose]: () => server.close().closeAllConnections() };
}
