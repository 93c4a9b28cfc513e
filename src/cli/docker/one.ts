import type { Cluster } from "../../api/types.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { CliContext } from "../context.ts";
import { stoppable } from "../host/stoppable.ts";
import { writeAll } from "../render/ordered-output.ts";
import { openTunnel } from "./tunnel.ts";

/** One docker command on one machine's engine. */
export interface DockerCall {
  readonly name: string;
  readonly args: readonly string[];
}

/** Runs docker on belt's own input and outputs; resolves with its exit code. */
export async function dockerOnOne(context: CliContext, cluster: Cluster, call: DockerCall): Promise<number> {
  const { io } = context;
  const connection = await cluster.machines.connect(call.name, context.signal);
  context.endHeartbeat?.();
  const program = await io.host.findProgram("docker");
  if (program === undefined)
    return await stoppable(context, async (inner) => await dockerOverSsh(inner, connection, call.args));
  await using tunnel = await openTunnel(context, connection);
  // Docker handles Ctrl-C itself, for example to end `logs --follow`; belt exits when docker does.
  using _held = io.holdInterrupts();
  return await io.host.runAttached([program, ...call.args], tunnel.env);
}

/** Without a docker command here, runs the machine's own: files and builds are then the machine's. */
async function dockerOverSsh(context: CliContext, connection: Connection, args: readonly string[]): Promise<number> {
  const { io } = context;
  const argv = ["docker", ...args];
  if (io.terminal.stdin && io.terminal.stdout) {
    const asRoot = connection.user === "root" ? argv : ["sudo", "-n", "--", ...argv];
    return await connection.terminal(io.streams, asRoot, context.signal);
  }
  const { code } = await connection.exec(argv, {
    signal: context.signal,
    deadlineMs: Number.POSITIVE_INFINITY,
    sudo: true,
    stdin: io.stdin,
    collect: false,
    onStdout: (chunk) => writeAll(io.stdout, chunk, context.signal),
    onStderr: (chunk) => writeAll(io.stderr, chunk, context.signal),
  });
  return code;
}
