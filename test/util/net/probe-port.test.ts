import { once } from "node:events";
import { createServer } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { expect, it } from "vitest";
import { probePort } from "../../../src/util/net/probe-port.ts";

const saying = (text) => createServer((socket) => socket.on("error", () => {}).once("data", () => socket.end(text)));

it.for([
  ["has no such site", () => saying("HTTP/1.1 404 Not Found\r\n\r\n"), 404],
  ["speaks TLS, and has no certificate for the request", () => createTlsServer(), true],
  ["cannot read the request", () => saying("HTTP/1.1 400 Bad Request\r\n\r\n"), 400],
  ["hangs up", () => saying(""), false],
])("probes a server that %s", async ([, make, passes]) => {
  await using server = make().listen(0, "127.0.0.1");
  await once(server, "listening");
  expect(await probePort("127.0.0.1", server.address().port, new AbortController().signal)).toBe(passes);
});
