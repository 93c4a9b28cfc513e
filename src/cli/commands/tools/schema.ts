import type { CliCommand } from "../../command.ts";
import { printText } from "../../output.ts";

/** Prints the JSON Schema of the cluster file, for editors. It is JSON with or without `--json`. */
export const schema: CliCommand = {
  usage: "",
  options: [],
  examples: [["belt schema > cluster.schema.json", "For completion and checks in an editor"]],
  json: "document",
  run: async (_call, context) => {
    printText(context, JSON.stringify(await context.library.schema(), undefined, 2));
  },
};
