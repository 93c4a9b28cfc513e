import type { CliCommand } from "../../command.ts";
import { printJson, printTable, printText } from "../../output.ts";

/** Prints a built-in stack file, or lists them. */
export const stackTemplate: CliCommand = {
  usage: "[template]",
  examples: [
    ["belt stack template", "List the templates"],
    ["belt stack template wordpress > stack.yml", "Its first lines say how to deploy it"],
  ],
  json: "document",
  completes: "stack templates",
  run: async ({ args: [name] }, context) => {
    if (name !== undefined) {
      const text = await context.library.stackTemplateText(name);
      if (context.globals.json) printJson(context, { name, text });
      else printText(context, text);
      return;
    }
    const templates = await context.library.stackTemplates();
    if (context.globals.json) printJson(context, { templates });
    else
      printTable(
        context,
        ["TEMPLATE", "RUNS"],
        templates.map((template) => [template.name, template.summary]),
      );
  },
};
