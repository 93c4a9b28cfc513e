import type { KnownNames } from "../../api/clusters.ts";
import { globalOptions, hostOption, leadingOptions, logOptions, optionsWithValue } from "../arguments/globals.ts";
import { type CliCommand, leavesLog, type OptionSpec } from "../command.ts";
import type { CliContext } from "../context.ts";
import { logsOf } from "../log/logs-of.ts";
import { clusterName } from "../open-cluster.ts";
import { type Entry, findCommand, membersOf, topCommands } from "../program.ts";
import { completionShells } from "./scripts.ts";

/** All words that can complete a command line; the last of `words` is what is typed so far. */
export async function candidates(context: CliContext, words: readonly string[]): Promise<readonly string[]> {
  const typed = words.at(-1) ?? "";
  const { before, clusterName } = withoutGlobals(words.slice(0, -1));
  const all = await allCandidates(context, before, { typed, previous: words.at(-2) ?? "", clusterName });
  return all.filter((candidate) => candidate.startsWith(typed));
}

interface Place {
  readonly typed: string;
  readonly previous: string;
  readonly clusterName: string | undefined;
}

async function allCandidates(context: CliContext, before: readonly string[], place: Place): Promise<readonly string[]> {
  if (before.length === 0) return (await valuesAt(context, leadingOptions, place)) ?? topCandidates(place.typed);
  const match = findCommand(before);
  if (match.kind === "family") return membersOf(match.family).map((entry) => entry.name.split(" ")[1] ?? "");
  if (match.kind === "unknown") return [];
  return await commandCandidates(context, match.entry, { ...place, rest: match.rest });
}

function topCandidates(typed: string): readonly string[] {
  return typed.startsWith("-") ? flagsOf([...globalOptions, hostOption]) : topCommands();
}

async function commandCandidates(
  context: CliContext,
  entry: Entry,
  place: Place & { readonly rest: readonly string[] },
): Promise<readonly string[]> {
  const verb = await entry.load();
  if (verb.rest === "everything" || place.rest.includes("--")) return [];
  const options = [...verb.options, ...globalOptions, ...(leavesLog(verb) ? logOptions : [])];
  const values = await valuesAt(context, options, place);
  if (values) return values;
  return place.typed.startsWith("-") ? flagsOf(options) : await namesFor(context, verb, place.clusterName);
}

/** What the option before the cursor takes, as in `--driver local` or `--driver=local`; `undefined` if no value is typed there. */
async function valuesAt(
  context: CliContext,
  options: readonly OptionSpec[],
  { typed, previous, clusterName }: Place,
): Promise<readonly string[] | undefined> {
  const [, inline] = /^(--[a-z-]+)=/.exec(typed) ?? [];
  const name = inline ?? previous;
  const option = options.find(({ flags }) => flags.startsWith(`${name} <`));
  if (!option) return undefined;
  const values = option.choices ?? (await valuesOf(context, name, clusterName));
  return inline === undefined ? values : values.map((value) => `${inline}=${value}`);
}

/** None for files: the shell completes them. */
async function valuesOf(context: CliContext, option: string, named: string | undefined): Promise<readonly string[]> {
  if (option === "--cluster") return await context.library.clusterNames();
  if (option === "--host" || option === "--lost") return (await namesIn(context, named)).machines;
  return option === "--driver" ? await context.library.providers() : [];
}

async function namesFor(context: CliContext, verb: CliCommand, named: string | undefined): Promise<readonly string[]> {
  switch (verb.completes) {
    case "machines":
      return (await namesIn(context, named)).machines;
    case "groups":
      return (await namesIn(context, named)).groups.map((group) => `${group}=`);
    case "clusters":
      return await context.library.clusterNames();
    case "templates":
      return (await context.library.templates()).map((template) => template.name);
    case "shells":
      return completionShells;
    case "providers":
      return await context.library.providers();
    case "operators":
      return await operatorNames(context, named);
    case "logs":
      return await logsOf(context, named ?? (await clusterName(context)));
    default:
      return [];
  }
}

async function namesIn(context: CliContext, named: string | undefined): Promise<KnownNames> {
  return await context.library.knownNames(named ?? (await clusterName(context)));
}

async function operatorNames(context: CliContext, named: string | undefined): Promise<readonly string[]> {
  await using cluster = await context.library.open(named ?? (await clusterName(context)), () => {});
  return (await cluster.access.list()).map(({ name }) => name);
}

function flagsOf(options: readonly OptionSpec[]): readonly string[] {
  return options.flatMap((option) => option.flags.match(/--[a-z-]+/g) ?? []);
}

/** The words without belt's own options before the verb, and the cluster named by those options. */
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
