import { leadingOptions } from "../../src/cli/arguments/globals.ts";
import type { CliCommand, OptionSpec } from "../../src/cli/command.ts";
import { exitMeanings } from "../../src/cli/exit-code.ts";
import { type Entry, headings, program } from "../../src/cli/program.ts";
import { jsonSamples } from "./json-samples.ts";
import { anchorOf, code, table } from "./markdown.ts";

/** A command with everything that its help says. */
export type Described = Entry & { readonly verb: CliCommand };

/** All commands, in the order of the help. */
export async function allCommands(): Promise<readonly Described[]> {
  return await Promise.all(program.map(async (entry) => ({ ...entry, verb: await entry.load() })));
}

/** The page about every command, from the tables that the program parses its words with. */
export async function commandsPage(): Promise<string> {
  const [commands, samples] = await Promise.all([allCommands(), jsonSamples()]);
  const parts = headings.map((heading) => {
    const own = commands.filter((command) => command.heading === heading);
    const links = own.map(({ name }) => `[${name}](#${anchorOf(`belt ${name}`)})`);
    return [
      `## ${heading}`,
      links.join(" · "),
      ...own.map((command) => section(command, samples.get(command.name))),
    ].join("\n\n");
  });
  return `${[intro, ...parts].join("\n\n")}\n`;
}

const intro = `# Commands

Every command, with its options and examples. \`belt COMMAND --help\` prints the same.

## Options of every command

${optionsTable(leadingOptions)}

## Dry runs

Every command that changes something takes \`--dry-run\`, except \`ssh\`, \`exec\` and \`docker\`, which run commands of your own. A dry run asks
no question. It runs the command with read-only access and ends at the first change, which \`--debug\` names. Up to there it fails as the
command would, with the same message and exit code; those of \`up\`, \`stack deploy\` and \`stack rollback\` print the refusal and exit with 0.
If a machine has failed by then, the dry run ends with that error, where the command would go on with the others and may exit with 3.
It takes no lock and ignores those of other commands, and it previews an upgrade outside \`rollout.window\` too.

A dry run installs nothing, so it cannot list volume backups until a machine has restic. It still refreshes apt's lists to plan an upgrade,
runs the temporary probes that diagnose a fault and the \`healthy\` hook of a machine that counts as unhealthy, and leaves a log if it fails.

With \`--json\` it prints one document: the
command's own plan if it has one, else \`{"version": 1, "dryRun": true, "would": …, "details": […]}\`.

## Exit codes

${table(
  ["code", "means", "only for"],
  exitMeanings.map(({ code: number, means, commands = [] }) => [String(number), means, commands.join(", ")]),
)}

## JSON

Commands that show something print one JSON document with \`--json\`; the samples below have one item in each list. Commands that
change something print JSON lines: [the events](events.md). If a command fails, the document is
\`{"version": 1, "error": {"code": …, "message": …, "hint": …}}\`, or the last line has this \`error\`.`;

function section({ name, summary, verb }: Described, sample: unknown): string {
  const { details, options = [], examples, seeAlso = [], json } = verb;
  const own = exitMeanings.filter(({ commands }) => commands?.includes(name));
  const codes = own.map(({ code: number, means }) => `Exit code ${number}: ${means}.`);
  return [
    `### belt ${name}`,
    details === undefined ? `${summary}.` : `${summary}. ${details}`,
    block("", [synopsis({ name, verb })]),
    options.length > 0 ? optionsTable(options) : "",
    block(
      "",
      examples.flatMap(([command, does]) => [`# ${does}`, command]),
    ),
    seeAlso.length > 0
      ? table(
          ["see also", "when"],
          seeAlso.map(([command, when]) => [code(command), when]),
        )
      : "",
    codes.join(" "),
    sample === undefined ? "" : `With \`--json\`:\n\n${block("json", [jsonText(sample)])}`,
    json === "lines" ? `With \`--json\`: [JSON lines](#${anchorOf("JSON")}).` : "",
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

/** The command with its arguments: `belt scale [options] <group=number-or-range...>`. */
export function synopsis({ name, verb }: Pick<Described, "name" | "verb">): string {
  return [`belt ${name}`, verb.options?.length ? "[options]" : "", verb.usage].filter((part) => part !== "").join(" ");
}

/** What an option does, with its choices. */
export function explained({ summary, choices }: OptionSpec): string {
  return choices === undefined ? summary : `${summary} (${choices.join(", ")})`;
}

function optionsTable(options: readonly OptionSpec[]): string {
  return table(
    ["option", "does"],
    options.map((option) => [code(option.flags), explained(option)]),
  );
}

function block(language: string, lines: readonly string[]): string {
  return [`\`\`\`${language}`, ...lines, "```"].join("\n");
}

const width = 110;

/** JSON in which everything that fits is on one line. */
function jsonText(value: unknown, indent = ""): string {
  const line = JSON.stringify(value, undefined, 1).replace(/\n */g, " ");
  if (indent.length + line.length <= width || typeof value !== "object" || value === null) return line;
  const inner = `${indent}  `;
  if (Array.isArray(value)) return `[\n${value.map((own) => inner + jsonText(own, inner)).join(",\n")}\n${indent}]`;
  const entries = Object.entries(value).map(([key, own]) => `${inner}${JSON.stringify(key)}: ${jsonText(own, inner)}`);
  return `{\n${entries.join(",\n")}\n${indent}}`;
}
