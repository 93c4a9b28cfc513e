import { type Entry, everyday, families, headings, membersOf, program } from "../program.ts";
import { explainedTerm, helpWidth, wrapText } from "../render/wrap.ts";
import { leadingOptions } from "./globals.ts";

// All of this is built from the program's table, so that no command has to be loaded. `columns` is the width of the terminal.

type Row = readonly [term: string, meaning: string];

const usage = "Usage: belt [options] COMMAND ...";

/** The families that share one line, so that the help fits a screen. */
const minor: readonly string[] = ["template", "provider", "disk", "image"];

/** `belt --help`: one screen, for those who are new. */
export function mainHelp(columns: number | undefined): string {
  const width = helpWidth(columns);
  const start: readonly Row[] = [
    ["belt up", "Create a swarm on this computer, or apply ./cluster.yml"],
    ["belt template ls", "List cluster files to start from, also for clouds"],
  ];
  const daily = everyday.flatMap((name) => program.filter((entry) => entry.name === name)).map(rowOf);
  const grouped = Object.entries(families)
    .filter(([name]) => !minor.includes(name))
    .map(([name, summary]): Row => [`${name} ...`, summary]);
  const others: Row = ["and also", minor.map((name) => `${name} ...`).join(", ")];
  const more: readonly Row[] = [
    ["belt COMMAND --help", "Options and examples of a command or a family"],
    ["belt help --all", "All commands, and the options that they share"],
    ["belt explain KEY", "A key of the cluster file, or an error code"],
  ];
  return paragraphs([
    `${usage}\n${wrapText("Create machines, form a Docker Swarm from them, and keep it running.", width)}`,
    `Start here:\n${listed(start, width)}`,
    `Everyday commands:\n${listed(daily, width)}`,
    `Families of commands:\n${listed([...grouped, others], width)}`,
    listed(more, width).replace(/^ {2}/gm, ""),
  ]);
}

/** `belt help --all`: every command, and the options that all of them take. */
export function fullHelp(columns: number | undefined): string {
  const width = helpWidth(columns);
  const sections = headings.map(
    (heading) => `${heading}:\n${listed(program.filter((entry) => entry.heading === heading).map(rowOf), width)}`,
  );
  const options = leadingOptions.map(({ flags, summary }): Row => [flags, summary]);
  return paragraphs([usage, ...sections, `Options:\n${listed(options, width)}`]);
}

/** The help of a family such as `belt cluster`. */
export function familyHelp(family: string, columns: number | undefined): string {
  const width = helpWidth(columns);
  return paragraphs([
    `Usage: belt ${family} COMMAND ...`,
    wrapText(`${families[family] ?? ""}.`, width),
    membersSection(family, width),
    wrapText(`\`belt ${family} COMMAND --help\` shows the options and examples of one command.`, width),
  ]);
}

/** The commands that begin with this word, under a heading; empty if there are none. */
export function membersSection(family: string, width: number): string {
  const rows = membersOf(family).map(rowOf);
  return rows.length === 0 ? "" : `Commands:\n${listed(rows, width)}`;
}

/** Terms with what they mean; in lines of any length, unless there is a limit. */
export function listed(rows: readonly Row[], width = Number.POSITIVE_INFINITY): string {
  const longest = Math.max(...rows.map(([term]) => term.length));
  return rows
    .map(([term, meaning]) => explainedTerm(`  ${term.padEnd(longest)}  `, meaning, longest + 4, width))
    .join("\n");
}

function rowOf({ name, summary }: Entry): Row {
  return [name, summary];
}

function paragraphs(texts: readonly string[]): string {
  return `${texts.join("\n\n")}\n`;
}
