import type { Cluster } from "../../../api/types.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { parseRanges } from "../../../util/ranges/ranges.ts";
import { selectNames } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { findSwarmJoin } from "../../docker/arguments.ts";
import { joinThroughApi } from "../../docker/join.ts";
import { dockerOnMany } from "../../docker/many.ts";
import { openTunnel } from "../../docker/tunnel.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { execAttached } from "../../render/machine-output.ts";

/** Runs the docker command on an engine of the cluster. */
export const docker: CliCommand = {
  usage: "ARGS...",
  details:
    "Runs this host's docker command through a tunnel to the engine, so local files, builds and terminals work as usual. Without a docker command here, the machine's own runs over SSH. Arguments after docker are passed on unchanged. The target is the active node, usually the leader (see belt active). Containers, images and volumes belong to one machine: for those, name machines with belt --host RANGE docker. The token of a swarm join is sent only through the Engine API.",
  examples: [
    ["belt docker node ls", "On the active node"],
    ["belt docker stack deploy -c stack.yml web", "With a local file"],
    ["belt --host 'node[1:3]' docker pull nginx", "On three machines, lines prefixed by name"],
    ["belt --host 'mg[1:2]' docker swarm join --token T IP:2377", "Join them; T is in no command line on the machines"],
  ],
  json: "none",
  rest: "everything",
  run: async (call, context) => {
    const args = call.rest ?? [];
    await using cluster = await openCluster(context);
    const { hosts } = context.globals;
    const names =
      hosts.length > 0
        ? await selectNames(cluster, parseRanges(hosts), context.signal)
        : [await cluster.nodes.active(context.signal)];
    const [flag, host] = args;
    if ((flag === "--host" || flag === "-H") && cluster.spec.machines.some(({ name }) => name === host))
      say(context, `note: docker reads this ${flag} itself. To run it on that machine: belt --host ${host} docker ...`);
    const join = findSwarmJoin(args);
    if (join) return await joinThroughApi(context, cluster, { names, join });
    const [only = ""] = names;
    if (names.length === 1) return await dockerOnOne(context, cluster, only, args);
    context.endHeartbeat?.();
    return await stoppable(context, async (inner) => await dockerOnMany(inner, cluster, { names, args }));
  },
};

/** Runs docker on belt's own input and outputs; resolves with its exit code. */
export async function dockerOnOne(
  context: CliContext,
  cluster: Cluster,
  name: string,
  args: readonly string[],
): Promise<number> {
  const { io } = context;
  const connection = await cluster.machines.connect(name, context.signal);
  context.endHeartbeat?.();
  const program = await io.host.findProgram("docker");
  if (program === undefined)
    return await stoppable(context, async (inner) => await dockerOverSsh(inner, connection, args));
  await using tunnel = await openTunnel(context, connection);
  // Docker handles Ctrl-C itself, for example to end `logs --follow`; belt exits when docker does.
  using _held = io.holdInterrupts();
  return await io.host.runAttached([program, ...args], tunnel.env);
}

/** Without a docker command here, runs the machine's own: files and builds are then the machine's. */
async function dockerOverSsh(context: CliContext, connection: Connection, args: readonly string[]): Promise<number> {
  const { io } = context;
  const argv = ["docker", ...args];
  if (io.terminal.stdin && io.terminal.stdout) {
    const asRoot = connection.user === "root" ? argv : ["sudo", "-n", "--", ...argv];
    return await connection.terminal(io.streams, asRoot, context.signal);
  }
  return await execAttached(context, connection, { argv, sudo: true }, context.signal);
}
