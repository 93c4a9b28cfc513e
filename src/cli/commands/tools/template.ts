import type { CliCommand } from "../../command.ts";
import { printJson, printTable, printText } from "../../output.ts";
import { firstWord } from "../../render/plurals.ts";

/** Lists the built-in templates. */
export const templateLs: CliCommand = {
  usage: "",
  options: [],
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
  options: [],
  examples: [["belt template show ha > cluster.yml", "Edit the file, then run: belt up"]],
  json: "none",
  completes: "templates",
  run: async (call, context) => {
    printText(context, await context.library.templateText(firstWord(call)));
  },
};
