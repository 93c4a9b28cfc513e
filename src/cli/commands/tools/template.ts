import { firstArgument } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import { printJson, printTable, printText } from "../../output.ts";

/** Lists the built-in templates. */
export const templateLs: CliCommand = {
  usage: "",
  examples: [["belt template ls", "The templates that belt up accepts"]],
  json: "document",
  run: async (_call, context) => {
    const templates = await context.library.templates();
    if (context.globals.json) printJson(context, { templates });
    else
      printTable(
        context,
        ["TEMPLATE", "MAKES"],
        templates.map(({ name, summary }) => [name, summary]),
      );
  },
};

/** Prints a built-in template: a cluster file to start from. */
export const templateShow: CliCommand = {
  usage: "<template>",
  examples: [["belt template show ha > cluster.yml", "Edit the file, then run: belt up"]],
  json: "none",
  completes: "templates",
  run: async (call, context) => {
    printText(context, await context.library.templateText(firstArgument(call)));
  },
};

/** Prints the JSON Schema of the cluster file, for editors. It is JSON with or without `--json`. */
export const schema: CliCommand = {
  usage: "",
  examples: [["belt schema > cluster.schema.json", "For completion and checks in an editor"]],
  json: "document",
  run: async (_call, context) => {
    printText(context, JSON.stringify(await context.library.schema(), undefined, 2));
  },
};
