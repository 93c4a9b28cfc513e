import { connect } from "node:net";

/** Whether a web server turns a client away before it has sent anything; `undefined` if no connection could be made. */
export type RejectsAtOnce = (host: string, port: number, signal: AbortSignal) => Promise<boolean | undefined>;

/** How long the connection may take, and how much longer than that the rejection, in milliseconds. */
const withinMs = { connection: 1000, rejection: 200 };

/** The first byte of a TLS alert. */
const alert = 21;

export const rejectsAtOnce: RejectsAtOnce = async (host, port, signal) => {
  const startMs = performance.now();
  const socket = connect({ host, port, timeout: withinMs.connection });
  let isConnected = false;
  const rejects = await new Promise<boolean>((resolve) => {
    socket.once("connect", () => {
      isConnected = true;
      socket.setTimeout(performance.now() - startMs + withinMs.rejection);
    });
    socket.once("data", (data: Buffer) => resolve(data[0] === alert || /^HTTP\/\S+ 400/.test(String(data))));
    socket.once("timeout", () => resolve(false));
    socket.on("error", () => {}).once("close", () => resolve(true));
  });
  socket.destroy();
  signal.throwIfAborted();
  return isConnected ? rejects : undefined;
};
