import { visible } from "../util/text/visible.ts";
import type { CliContext } from "./context.ts";
import { ownStyles } from "./render/paint.ts";
import { table } from "./render/table.ts";
import { wrapText } from "./render/wrap.ts";

/** Text without control sequences except belt's own styles: output may quote hosts, clouds and other people's files. */
function shown(text: string): string {
  const parts = text.split(ownStyles);
  return parts.map((part, index) => (index % 2 === 1 ? part : visible(part))).join("");
}

/** Prints one JSON document as the result of a command, with the version of its format. */
export function printJson(context: CliContext, document: Readonly<Record<string, unknown>>): void {
  context.io.stdout.write(shown(`${JSON.stringify({ version: 1, ...document }, undefined, 2)}\n`));
}

/** Prints a result. */
export function printText(context: CliContext, text: string): void {
  context.io.stdout.write(shown(text.endsWith("\n") || text === "" ? text : `${text}\n`));
}

/** Prints rows under headings; on a terminal, in lines that fit. */
export function printTable(
  context: CliContext,
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): void {
  printText(context, table(headings, rows, context.io.columns));
}

/** Prints a message for the user that is not part of the result; on a terminal, in lines that fit. */
export function say(context: CliContext, text: string): void {
  if (context.say) context.say(text);
  else context.io.stderr.write(`${wrapText(shown(text), context.io.screen?.drawn.columns)}\n`);
}
