import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";

/** Sends one command to a QEMU, and waits for its reply, and for `event` if given. Source: the QEMU Machine Protocol. */
export async function tellQemu(
  socketFile: string,
  execute: string,
  given: object = {},
  event?: string,
): Promise<{ readonly status?: string }> {
  const socket = connect({ path: socketFile, signal: AbortSignal.timeout(120_000) });
  try {
    await once(socket, "connect");
    socket.write(`{"execute":"qmp_capabilities"}${JSON.stringify({ execute, arguments: given, id: "reply" })}`);
    const due = new Set(["reply", event ?? "reply"]);
    let reply = {};
    for await (const line of createInterface(socket)) {
      const message = JSON.parse(line);
      if (message.error) throw new Error(`${execute}: ${message.error.desc}`);
      // The parts of a device have events too, but no name.
      due.delete(message.id ?? (message.data?.device && message.event));
      reply = message.return ?? reply;
      if (due.size === 0) return reply;
    }
    throw new Error(`QEMU ended during ${execute}`);
  } finally {
    socket.destroy();
  }
}
