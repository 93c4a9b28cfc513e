import type { MachineView } from "../../../core/observe/observed.ts";
import { parseRanges } from "../../../util/ranges/ranges.ts";
import { pickMachines } from "../../arguments/select-machines.ts";
import type { CliCommand } from "../../command.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printTable, printText } from "../../output.ts";
import { machineJson, statusText } from "../../render/machine-json.ts";

/** Lists the machines of a cluster. */
export const ls: CliCommand = {
  usage: "[range...]",
  details:
    "Shows the machines as their provider lists them: a machine that runs is active, others are stopped, creating, removing, failed, silent (a host that did not answer in time) or missing. The swarm is not asked; for its nodes, also drained and paused ones, see belt status.",
  options: [{ flags: "--names", summary: "Names only, one per line", excludes: ["--json"], onlyWarns: true }],
  examples: [
    ["belt ls", "All machines of the cluster in use"],
    ["belt ls 'node[1:4]' --json", "Four of them, with their nodes, as JSON"],
  ],
  json: "document",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const wanted = call.words.length > 0 ? new Set(parseRanges(call.words)) : undefined;
    const { json } = context.globals;
    const { machines } = await cluster.observe({ swarm: json }, context.signal);
    const unknown = wanted?.difference(new Set(machines.map(({ name }) => name)));
    if (unknown !== undefined) pickMachines(cluster.name, machines, [...unknown]); // says which name is meant
    const shown = machines.filter((view) => wanted?.has(view.name) ?? true);
    if (json) printJson(context, { cluster: cluster.name, machines: shown.map(machineJson) });
    else if (call.flag("--names")) printText(context, shown.map((view) => `${view.name}\n`).join(""));
    else printTable(context, ["NAME", "IPv4", "MEMORY", "REGION", "IMAGE", "STATUS"], shown.map(row));
  },
};

function row(view: MachineView): readonly string[] {
  const { machine } = view;
  const address = machine?.publicAddress ?? machine?.privateAddress ?? "-";
  return [view.name, address, machine?.size || "-", machine?.region || "-", machine?.image || "-", statusText(view)];
}
