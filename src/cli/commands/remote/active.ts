import { selectNames } from "../../arguments/select-machines.ts";
import type { CliCommand } from "../../command.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText } from "../../output.ts";
import { exactlyOne } from "../../render/plurals.ts";

/** Shows or selects the node that `belt docker` and `belt env` talk to. */
export const active: CliCommand = {
  usage: "[name]",
  details: "The default is the leader of the swarm, else the first manager in the file.",
  options: [],
  examples: [
    ["belt active", "Print it"],
    ["belt active mg0", "Select it"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    if (call.words.length > 0)
      await cluster.nodes.setActive(exactlyOne(await selectNames(cluster, call.words, context.signal), "belt active"));
    printText(context, `${await cluster.nodes.active(context.signal)}\n`);
  },
};
