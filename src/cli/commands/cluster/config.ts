import type { CliCommand } from "../../command.ts";
import { clusterName } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";

/** Prints the cluster's file as it is. */
export const clusterConfig: CliCommand = {
  usage: "",
  options: [],
  examples: [["belt cluster config", "The file of the cluster in use"]],
  json: "none",
  run: async (_call, context) => {
    const { path, text } = await context.library.clusterFile(await clusterName(context));
    say(context, `# ${path}`);
    printText(context, text);
  },
};
