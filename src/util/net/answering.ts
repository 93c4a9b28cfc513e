import { connect } from "node:net";

/** How long a host may take to accept a connection, in milliseconds. */
const withinMs = 3000;

/** Whether a TCP connection to an address can be made from this host within three seconds. */
export async function answersAt(address: string, port: number, signal: AbortSignal): Promise<boolean> {
  signal.throwIfAborted();
  const socket = connect({ host: address, port, signal, timeout: withinMs });
  try {
    return await new Promise((resolve) => {
      socket.once("connect", () => resolve(true));
      for (const event of ["timeout", "error", "close"]) socket.once(event, () => resolve(false));
    });
  } finally {
    socket.on("error", () => {}); // the answer is known
    socket.destroy();
  }
}
