import { parseRanges } from "../../../util/ranges/ranges.ts";
import { selectMachines } from "../../arguments/select-machines.ts";
import type { CliCommand } from "../../command.ts";
import { findSwarmJoin } from "../../docker/arguments.ts";
import { joinThroughApi } from "../../docker/join.ts";
import { dockerOnMany } from "../../docker/many.ts";
import { dockerOnOne } from "../../docker/one.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";

/** Runs the docker command on an engine of the cluster. */
export const docker: CliCommand = {
  usage: "ARGS...",
  details:
    "Runs this host's docker command through a tunnel to the engine, so local files, builds and terminals work as usual. Without a docker command here, the machine's own runs over SSH. Arguments after docker are passed on unchanged. The target is the active node (belt active), or each machine of belt --host RANGE docker. The token of a swarm join is sent only through the Engine API.",
  options: [],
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
        ? (await selectMachines(cluster, parseRanges(hosts), context.signal)).map((view) => view.name)
        : [await cluster.nodes.active(context.signal)];
    const join = findSwarmJoin(args);
    if (join) return await joinThroughApi(context, cluster, { names, join });
    const [only = ""] = names;
    if (names.length === 1) return await dockerOnOne(context, cluster, { name: only, args });
    context.endHeartbeat?.();
    return await stoppable(context, async (inner) => await dockerOnMany(inner, cluster, { names, args }));
  },
};
