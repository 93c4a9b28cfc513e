import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import type { CliCommand } from "../../command.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printTable } from "../../output.ts";
import { heldText, managerStatus, nodeJson } from "../../render/machine-json.ts";
import { type SwarmView, viewSwarm } from "./swarm-manager.ts";

/** Lists the nodes as a manager sees them. */
export const swarmStatus: CliCommand = {
  usage: "",
  options: [],
  examples: [["belt swarm status", "Every node with its role, status and engine"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const swarm = await viewSwarm(cluster, context.signal);
    const nodes = rowsOf(swarm);
    const hasOthers = nodes.some(({ name, hostname }) => name !== hostname); // existing hosts keep theirs, and docker shows only those
    if (context.globals.json)
      printJson(context, { cluster: cluster.name, seenBy: swarm.manager, nodes: nodes.map(({ json }) => json) });
    else
      printTable(
        context,
        ["NAME", ...(hasOthers ? ["HOSTNAME"] : []), "ROLE", "STATUS", "AVAILABILITY", "MANAGER", "ENGINE", "ID"],
        nodes.map(({ name, hostname, cells }) => [name, ...(hasOthers ? [hostname] : []), ...cells]),
      );
  },
};

interface Row {
  readonly name: string;
  readonly hostname: string;
  readonly cells: readonly string[];
  readonly json: object;
}

function rowsOf(swarm: SwarmView): readonly Row[] {
  const named = swarm.nodes.map((node) => ({ node, name: swarm.machineOf.get(node.id)?.name ?? node.hostname }));
  const sorted = named.sort((a, b) => a.node.role.localeCompare(b.node.role) || naturalCompare(a.name, b.name));
  return sorted.map(({ node, name }) => ({
    name,
    hostname: node.hostname,
    cells: [node.role, node.status, heldText(node) ?? "active", managerStatus(node) ?? "", node.engineVersion, node.id],
    json: {
      name,
      role: node.role,
      ...nodeJson(node),
      managerStatus: managerStatus(node) ?? null,
      labels: node.labels,
      address: node.address,
    },
  }));
}
