import {
  answerTimeoutOption,
  globalOptions,
  hostOption,
  logOptions,
  trustFolderOption,
  trustOption,
} from "../../src/cli/arguments/globals.ts";
import type { OptionSpec } from "../../src/cli/command.ts";
import { exitMeanings } from "../../src/cli/exit-code.ts";
import { headings } from "../../src/cli/program.ts";
import { allCommands, type Described, explained, synopsis } from "./commands.ts";

/** The manual page belt(1), from the same tables as the page about the commands. */
export async function manualPage(version: string): Promise<string> {
  const commands = await allCommands();
  const byHeading = headings.flatMap((heading) => [
    `.SS "${plain(heading)}"`,
    ...commands.filter((command) => command.heading === heading).flatMap(commandLines),
  ]);
  const codes = exitMeanings.flatMap(({ code, means, commands: only = [] }) =>
    entry(`${code}`, only.length === 0 ? means : `${only.join(", ")}: ${means}`),
  );
  return `${[
    `.TH BELT 1 "" "beltkit ${plain(version)}" "User Commands"`,
    ".SH NAME",
    "belt \\- create machines and form a Docker Swarm from them",
    ".SH SYNOPSIS",
    ".B belt",
    "[options] COMMAND ...",
    ".SH DESCRIPTION",
    plain("Creates machines in ranges, installs Docker Engine and certificates over SSH, and forms a Docker Swarm."),
    plain("belt up brings a cluster up from ./cluster.yml, or one manager and two workers on this host."),
    ".SH OPTIONS",
    ...optionLines([...globalOptions, trustOption, trustFolderOption, answerTimeoutOption, ...logOptions, hostOption]),
    ".SH COMMANDS",
    ...byHeading,
    ".SH EXIT STATUS",
    ...codes,
    ".SH FILES",
    ...entry("cluster.yml", "The cluster file; belt schema prints its JSON Schema."),
    ...entry(
      ".belt/",
      "The clusters of this folder and those below it, with their keys. BELT_HOME names another folder.",
    ),
    ...entry("/var/lib/beltkit/", "Images and machines of the local provider. BELT_LOCAL_ROOT names another folder."),
    ".SH SEE ALSO",
    ".BR docker (1),",
    ".BR ssh (1)",
    ".PP",
    plain("The whole documentation: /usr/share/doc/beltkit/html/index.html"),
  ].join("\n")}\n`;
}

function commandLines({ name, summary, verb }: Described): readonly string[] {
  const details = verb.details === undefined ? [] : [".IP", plain(verb.details)];
  const examples = verb.examples.flatMap(([line, does]) => [plain(`# ${does}`), plain(line)]);
  return [
    ...entry(synopsis({ name, verb }), `${summary}.`),
    ...details,
    ...(verb.options?.length ? [".RS", ...optionLines(verb.options), ".RE"] : []),
    ...[".IP", ".nf", ...examples, ".fi"],
    ...(verb.seeAlso ?? []).flatMap(([command, when]) => [".IP", plain(`See also ${command}: ${when}.`)]),
  ];
}

function optionLines(options: readonly OptionSpec[]): readonly string[] {
  return options.flatMap((option) => entry(option.flags, `${explained(option)}.`));
}

/** A term in bold, and what it means. */
function entry(term: string, meaning: string): readonly string[] {
  return [".TP", `\\fB${plain(term)}\\fR`, plain(meaning)];
}

/** A text that roff prints as it is. */
function plain(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll('"', "\\(dq")
    .replace(/^([.'])/gm, "\\&$1");
}
