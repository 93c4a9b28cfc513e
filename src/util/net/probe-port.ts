import { connect, type Socket } from "node:net";

/** The HTTP status at this port, or else whether a TLS server understands a client there. Other protocols never pass. */
export type ProbePort = (host: string, port: number, signal: AbortSignal) => Promise<number | boolean>;

/** How long the server may take, in milliseconds. */
const withinMs = 3000;

/** The alerts of a server that has read the handshake, and misses a name or a client's certificate. */
const understood = /ALERT_(INTERNAL_ERROR|HANDSHAKE_FAILURE)|UNRECOGNIZED_NAME/;

/** Tries HTTP, then TLS. A TLS server may answer plain HTTP with 400. */
export const probePort: ProbePort = async (host, port, signal) => {
  const plain = connect({ host, port });
  plain.write("HEAD / HTTP/1.1\r\nHost: localhost\r\nUser-Agent: beltkit\r\nConnection: close\r\n\r\n");
  const [, status] = /^HTTP\/\S+ (\d{3})/.exec(await firstOf(plain, "data", signal)) ?? [];
  if (status && status !== "400") return Number(status);
  if (plain.bytesRead === 0 && !plain.readableEnded && !plain.errored) return false; // silent
  // Nothing is sent after the handshake, so the certificate does not matter.
  const secure = (await import("node:tls")).connect({ host, port, rejectUnauthorized: false });
  const result = await firstOf(secure, "secureConnect", signal);
  return result === "secureConnect" || understood.test(result) || (status === "400" && 400);
};

/** The event's data or name, or an error's code; empty if neither comes. Closes the socket. */
async function firstOf(socket: Socket, event: string, signal: AbortSignal): Promise<string> {
  const close = (): void => void socket.destroy();
  const timer = setTimeout(close, withinMs);
  const result = await new Promise<string>((resolve) => {
    socket.once(event, (data: unknown) => resolve(String(data ?? event)));
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => resolve(code));
    socket.once("close", () => resolve(""));
  });
  clearTimeout(timer);
  close();
  signal.throwIfAborted();
  return result;
}
