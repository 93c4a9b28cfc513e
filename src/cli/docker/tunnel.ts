import type { Duplex } from "node:stream";
import type { Connection } from "../../ssh/connection.ts";
import { overSsh } from "../../swarm/api/dial.ts";
import { messageOf } from "../../util/errors.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { CliContext } from "../context.ts";

/** A local unix socket that leads to a machine's engine, and the environment that points docker at it. */
export interface Tunnel extends AsyncDisposable {
  readonly env: Readonly<Record<string, string>>;
}

/** Opens a tunnel: each connection to the local socket is a channel of one SSH connection. Closed when disposed, and at exit. */
export async function openTunnel(context: CliContext, connection: Connection): Promise<Tunnel> {
  const { io } = context;
  const dial = overSsh(connection);
  const served = await io.host.serveSocket((socket) => {
    dial(context.signal).then(
      (channel) => joinStreams(socket, channel),
      (error: unknown) => {
        io.stderr.write(`${connection.name}: ${visibleLine(messageOf(error))}\n`);
        socket.destroy();
      },
    );
  });
  return {
    env: dockerEnvironment(io.env, served.path),
    [Symbol.asyncDispose]: () => served[Symbol.asyncDispose](),
  };
}

/** The environment for a docker command that must use the tunnel's socket, whatever the user's own settings say. */
export function dockerEnvironment(
  env: Readonly<Record<string, string | undefined>>,
  socketPath: string,
): Readonly<Record<string, string>> {
  const unwanted = ["DOCKER_CONTEXT", "DOCKER_TLS_VERIFY", "DOCKER_TLS", "DOCKER_CERT_PATH"];
  const kept = Object.entries(env).filter(
    (entry): entry is [string, string] => entry[1] !== undefined && !unwanted.includes(entry[0]),
  );
  return { ...Object.fromEntries(kept), DOCKER_HOST: `unix://${socketPath}` };
}

/** Pipes both ways, including half-closes (attach and exec need them); if one side fails, both are closed. */
function joinStreams(ours: Duplex, theirs: Duplex): void {
  ours.pipe(theirs);
  theirs.pipe(ours);
  const end = (): void => {
    ours.destroy();
    theirs.destroy();
  };
  ours.on("error", end);
  theirs.on("error", end);
  theirs.on("close", () => ours.end());
  ours.on("close", () => theirs.destroy());
}
