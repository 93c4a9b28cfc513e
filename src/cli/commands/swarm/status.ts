import type { Cluster } from "../../../api/types.ts";
import type { MachineView, Observed } from "../../../core/observe/observed.ts";
import { noSwarmYet } from "../../../core/plan/no-swarm.ts";
import { healthLine, swarmHealth } from "../../../core/plan/swarm-health.ts";
import type { SwarmNode } from "../../../swarm/engine.ts";
import { BeltError } from "../../../util/errors.ts";
import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import { dryRun } from "../../arguments/options.ts";
import { rotates } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { heldText, managerStatus, nodeJson } from "../../render/machine-json.ts";

/** Lists the nodes as a manager sees them. */
export const swarmStatus: CliCommand = {
  usage: "",
  examples: [["belt swarm status", "Every node with its role, status and engine"]],
  seeAlso: [["belt status", "To check the health of the whole cluster; it also works while no manager answers"]],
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

/** Prints the swarm's join tokens, read from a running manager, or replaces them. */
export const swarmTokens: CliCommand = {
  usage: "[rotate]",
  details:
    "belt's own joins do not need this command: they read the tokens from a manager and send them in the body of an API call.",
  options: [dryRun, { flags: "--quiet", summary: "Print only the worker token" }],
  examples: [
    ["belt swarm tokens", "The tokens for workers and managers"],
    ["belt swarm tokens rotate", "Replace them; nodes that have joined stay"],
  ],
  json: "none",
  changes: ({ args }) => args[0] === "rotate",
  run: async (call, context) => {
    const rotate = rotates(call, "belt swarm tokens");
    await using cluster = await openCluster(context);
    const { manager } = await viewSwarm(cluster, context.signal);
    const engine = await cluster.machines.engine(manager, context.signal);
    wouldDo(context, `${rotate ? "replace" : "print"} the join tokens of ${cluster.name}`);
    if (rotate) {
      await cluster.rotation.tokens(context.signal);
      say(context, "The old tokens no longer work; nodes that have joined stay. See the new ones: belt swarm tokens");
      return exitCodes.done;
    }
    endIfDryRun(context);
    const { workerToken, managerToken } = await engine.swarm.inspect(context.signal);
    if (call.flag("--quiet")) printText(context, `${workerToken.reveal()}\n`);
    else printText(context, `worker   ${workerToken.reveal()}\nmanager  ${managerToken.reveal()}\n`);
    return exitCodes.done;
  },
};

/** A swarm as one of its managers sees it. */
export interface SwarmView {
  readonly nodes: readonly SwarmNode[];
  /** The machine of each node, by the node's id; some nodes may not belong to the cluster. */
  readonly machineOf: ReadonlyMap<string, MachineView>;
  /** A machine that is a manager now: the leader, if it belongs to the cluster. */
  readonly manager: string;
}

/** Asks the cluster's swarm. @throws BeltError `swarm.no-leader` when no manager answers. */
export async function viewSwarm(cluster: Cluster, signal: AbortSignal): Promise<SwarmView> {
  const observed = await cluster.observe({ swarm: true }, signal);
  const members = observed.machines.filter((view) => view.node !== undefined && view.machine?.state.kind === "running");
  const managers = members.filter((view) => view.node?.manager?.reachability === "reachable");
  const chosen = managers.find((view) => view.node?.manager?.leader === true) ?? managers[0];
  if (!observed.nodes || !chosen) throw noManager(cluster, observed);
  const machineOf = new Map(members.flatMap((view) => (view.node ? [[view.node.id, view] as const] : [])));
  return { nodes: observed.nodes, machineOf, manager: chosen.name };
}

/** The hint must not lead to a second swarm if the first is only unreachable. */
function noManager({ name }: Cluster, observed: Observed): BeltError {
  if (observed.swarmless) return noSwarmYet(observed);
  const line = healthLine(swarmHealth(observed));
  const why = observed.swarmError === undefined ? "" : `: ${observed.swarmError}`;
  const message =
    line?.replace(/^swarm:/, `the swarm of cluster ${name}:`) ?? `no manager of cluster ${name} answers${why}`;
  const hint = "Check the machines: belt status";
  return new BeltError("swarm.no-leader", message, {
    hint: line === undefined ? `${hint}. If there is no swarm yet, create it with belt up.` : hint,
    retryable: true,
  });
}
