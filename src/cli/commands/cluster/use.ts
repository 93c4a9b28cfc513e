import type { CliCommand } from "../../command.ts";
import { clusterName } from "../../open-cluster.ts";
import { printText } from "../../output.ts";

/** Shows or selects the cluster that commands act on. */
export const use: CliCommand = {
  usage: "[cluster]",
  options: [],
  examples: [
    ["belt use", "Print it"],
    ["belt use swarm2k", "Select it"],
  ],
  json: "none",
  completes: "clusters",
  run: async (call, context) => {
    const [name] = call.words;
    if (name !== undefined) await context.library.useCluster(name);
    printText(context, `${name ?? (await clusterName(context))}\n`);
  },
};
