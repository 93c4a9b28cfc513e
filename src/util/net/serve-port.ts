import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";

/** A TCP port of this host that listens. Disposing it closes the port and resets its connections. */
export interface ServedPort extends Disposable {
  readonly port: number;
}

/** The address that {@link servePort} listens on. */
export const servedAddress = "127.0.0.1";

/**
 * Listens on a loopback port, or on a free one for 0. Connections may be half open, and one that fails only closes.
 *
 * @throws the error of listen(2), such as EADDRINUSE.
 */
export async function servePort(port: number, onConnection: (socket: Socket) => void): Promise<ServedPort> {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    sockets.add(socket);
    socket.on("error", () => {}).once("close", () => sockets.delete(socket));
    onConnection(socket);
  });
  await once(server.listen({ port, host: servedAddress, backlog: 4096 }), "listening");
  server.on("error", () => {}); // a failed accept(2) concerns one connection
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]: () => {
      server.close();
      for (const socket of sockets) reset(socket);
    },
  };
}

/** Closes a connection with a reset, so that its peer cannot take what it has received for the whole. */
export function reset(socket: Socket): void {
  // libuv refuses to reset a socket that is being shut down.
  if (socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
