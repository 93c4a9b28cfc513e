import { once } from "node:events";
import { createServer } from "node:net";
import { expect, it } from "vitest";
import { rejectsAtOnce } from "../../../src/util/net/rejects-at-once.ts";

const ask = (port) => rejectsAtOnce("127.0.0.1", port, new AbortController().signal);

it.for([
  ["waits for the request", () => {}],
  ["greets its client", (socket) => socket.write("SSH-2.0-server\r\n")],
])("a server that %s rejects nobody, and its closed port tells nothing", async ([, serve]) => {
  const server = createServer((socket) => serve(socket.on("error", () => {}))).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  const whileOpen = await ask(port);
  server.close();
  expect([whileOpen, await ask(port)]).toEqual([false, undefined]);
});

it.for(["", "HTTP/1.1 400 Bad Request\r\n\r\n", "\x15\x03\x03"])("a server that ends with %j rejects", async (text) => {
  await using server = createServer((socket) => socket.on("error", () => {}).end(text)).listen(0, "127.0.0.1");
  await once(server, "listening");
  // On a busy host, a rejection may come too late to count.
  await expect.poll(() => ask(server.address().port)).toBe(true);
});
