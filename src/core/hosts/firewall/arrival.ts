import type { Connection } from "../../../ssh/connection.ts";

/** How a connection arrives at a host, as the host itself sees it. */
export interface Arrival {
  /** Our source address; absent if sshd does not report it. */
  readonly from: string | undefined;
  /** The port on which sshd accepted the connection. With address translation, it can differ from the one we connected to. */
  readonly port: number;
}

/**
 * How our connection arrives at a host: sshd sets SSH_CONNECTION in every session, see sshd(8).
 *
 * @param told its value in a script that ran there. sudo removes it, and then the login user is asked.
 * @param port the port to assume if sshd does not report one.
 */
export async function arrivalOf(
  connection: Connection,
  { reported, port }: { readonly reported: string; readonly port: number },
  signal: AbortSignal,
): Promise<Arrival> {
  const query = async () => (await connection.exec(["sh", "-c", 'printf %s "$SSH_CONNECTION"'], { signal })).stdout;
  const [from, , , ownPort] = (reported || (await query())).trim().split(" ");
  return { from: from || undefined, port: Number(ownPort) || port };
}
