import { globalOptions, hostOption, leadingOptions, logOptions, optionsWithValue } from "../arguments/globals.ts";
import { type CliCommand, leavesLog, type OptionSpec } from "../command.ts";
import type { CliContext } from "../context.ts";
import { logsOf } from "../log/logs-of.ts";
import { clusterName, quiet } from "../open-cluster.ts";
import { type Entry, findCommand, membersOf, topCommands } from "../program.ts";
import { completionShells } from "./scripts.ts";

/** All words that can complete a command line; the last of `words` is what is typed so far. */
export async function candidates(context: CliContext, words: readonly string[]): Promise<readonly string[]> {
  const typed = words.at(-1) ?? "";
  const { before, clusterName } = withoutGlobals(words.slice(0, -1));
  const all = await allCandidates(context, before, { typed, previous: words.at(-2) ?? "", clusterName });
  return all.filter((candidate) => candidate.startsWith(typed));
}

interface Cursor {
  readonly typed: string;
  readonly previous: string;
  readonly clusterName: string | undefined;
}

async function allCandidates(
  context: CliContext,
  before: readonly string[],
  cursor: Cursor,
): Promise<readonly string[]> {
  if (before.length === 0)
    return (
      (await valuesAt(context, leadingOptions, cursor)) ??
      (cursor.typed.startsWith("-") ? flagsOf([...globalOptions, hostOption]) : topCommands())
    );
  const match = findCommand(before);
  if (match.kind === "family") return membersOf(match.family).map((entry) => entry.name.split(" ")[1] ?? "");
  if (match.kind === "unknown") return [];
  return await commandCandidates(context, match.entry, { ...cursor, rest: match.rest });
}

async function commandCandidates(
  context: CliContext,
  entry: Entry,
  cursor: Cursor & { readonly rest: readonly string[] },
): Promise<readonly string[]> {
  const definition = await entry.load();
  if (definition.rest === "everything" || cursor.rest.includes("--")) return [];
  const options = [...(definition.options ?? []), ...globalOptions, ...(leavesLog(definition) ? logOptions : [])];
  const values = await valuesAt(context, options, cursor);
  if (values) return values;
  return cursor.typed.startsWith("-")
    ? flagsOf(options)
    : await namesOf(context, definition.completes, cursor.clusterName);
}

/** What the option before the cursor takes, as in `--provider local` or `--provider=local`; `undefined` if no value is typed there. */
async function valuesAt(
  context: CliContext,
  options: readonly OptionSpec[],
  { typed, previous, clusterName }: Cursor,
): Promise<readonly string[] | undefined> {
  const [, inline] = /^(--[a-z-]+)=/.exec(typed) ?? [];
  const name = inline ?? previous;
  const option = options.find(({ flags }) => flags.startsWith(`${name} <`));
  if (!option) return undefined;
  const values = option.choices ?? (await namesOf(context, optionValues.get(name), clusterName));
  return inline === undefined ? values : values.map((value) => `${inline}=${value}`);
}

/** What options take. Files are left to the shell. */
const optionValues = new Map<string, CliCommand["completes"]>([
  ["--cluster", "clusters"],
  ["--host", "machines"],
  ["--lost", "machines"],
  ["--provider", "providers"],
]);

async function namesOf(
  context: CliContext,
  kind: CliCommand["completes"],
  named: string | undefined,
): Promise<readonly string[]> {
  const { library } = context;
  if (kind === undefined) return [];
  if (kind === "shells") return completionShells;
  if (kind === "topics") return (await import("../commands/tools/explain.ts")).topicsOf(await library.schema());
  if (kind === "clusters") return await library.clusterNames();
  if (kind === "providers") return await library.providers();
  if (kind === "templates") return (await library.templates()).map(({ name }) => name);
  if (kind === "stack templates") return (await library.stackTemplates()).map(({ name }) => name);
  const name = named ?? (await clusterName(context));
  if (kind === "logs") return await logsOf(context, name);
  if (kind === "machines") return (await library.knownNames(name)).machines;
  if (kind === "groups") return (await library.knownNames(name)).groups.map((group) => `${group}=`);
  await using cluster = await library.open(name, quiet);
  return (await cluster.access.list()).map((operator) => operator.name);
}

function flagsOf(options: readonly OptionSpec[]): readonly string[] {
  return options.flatMap((option) => option.flags.match(/--[a-z-]+/g) ?? []);
}

/** The words without belt's own options before the command, and the cluster named by those options. */
function withoutGlobals(words: readonly string[]): {
  readonly before: readonly string[];
  readonly clusterName: string | undefined;
} {
  let clusterName: string | undefined;
  let index = 0;
  for (; words[index]?.startsWith("-"); index += 1) {
    const word = words[index];
    if (word?.startsWith("--cluster=")) clusterName = word.slice("--cluster=".length);
    if (word === undefined || !optionsWithValue.includes(word)) continue;
    if (word === "--cluster") clusterName = words[index + 1];
    index += 1;
  }
  return { before: words.slice(index), clusterName };
}
