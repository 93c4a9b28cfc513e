import { type Entry, families, headings, membersOf, program, topCommands } from "../program.ts";
import { explainedTerm, helpWidth, wrapText } from "../render/wrap.ts";
import { leadingOptions } from "./globals.ts";

/**
 * The help of belt itself, built from tables only, so that no command has to be loaded.
 *
 * @param columns the characters of a line, on a terminal.
 */
export function mainHelp(columns: number | undefined): string {
  const width = helpWidth(columns);
  const topics = topCommands().flatMap((word) => topicOf(word) ?? []);
  const sections = headings.map((heading) => {
    const rows = topics
      .filter((topic) => topic.heading === heading)
      .map(({ name, summary }) => [name, summary] as const);
    return `${heading}:\n${listed(rows, width)}`;
  });

  const start = [
    ["belt up", "One manager and two workers on this host, or ./cluster.yml"],
    ["belt up ha --dry-run", "The plan for a cluster of three managers and five workers"],
    ["belt COMMAND --help", "Options and examples of one command"],
  ] as const;
  return [
    "Usage: belt [options] COMMAND ...",
    "",
    wrapText(
      "Create machines in ranges, install Docker Engine and certificates over SSH, and form a Docker Swarm.",
      width,
    ),
    "",
    ...sections.flatMap((section) => [section, ""]),
    `Options:\n${listed(
      leadingOptions.map(({ flags, summary }) => [flags, summary]),
      width,
    )}`,
    "",
    `Start with:\n${listed(start, width)}`,
    "",
  ].join("\n");
}

/** The help of a family such as `belt cluster`. */
export function familyHelp(family: string, columns: number | undefined): string {
  const width = helpWidth(columns);
  const rows = membersOf(family).map((entry) => [entry.name, entry.summary] as const);
  return [
    `Usage: belt ${family} COMMAND ...`,
    "",
    wrapText(`${families[family]?.summary ?? ""}.`, width),
    "",
    `Commands:\n${listed(rows, width)}`,
    "",
    wrapText(`\`belt ${family} COMMAND --help\` shows the options and examples of one command.`, width),
    "",
  ].join("\n");
}

/** The command or the family that a word after `belt` names. */
function topicOf(word: string): Pick<Entry, "name" | "heading" | "summary"> | undefined {
  const family = Object.hasOwn(families, word) ? families[word] : undefined;
  return family ? { ...family, name: `${word} ...` } : program.find(({ name }) => name === word);
}

/** Terms with what they mean; in lines of any length, unless there is a limit. */
export function listed(rows: readonly (readonly [string, string])[], width = Number.POSITIVE_INFINITY): string {
  const longest = Math.max(...rows.map(([term]) => term.length));
  return rows
    .map(([term, meaning]) => explainedTerm(`  ${term.padEnd(longest)}  `, meaning, longest + 4, width))
    .join("\n");
}
