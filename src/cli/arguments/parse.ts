import { Command, CommanderError, Option } from "commander";
import { looksLikeCredential, saysCredential } from "../../util/credentials.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { type Call, type CliCommand, leavesLog, type OptionSpec } from "../command.ts";
import type { Globals } from "../context.ts";
import type { Level } from "../log/levels.ts";
import type { Entry } from "../program.ts";
import { explainedTerm, helpWidth, joinWords } from "../render/wrap.ts";
import { globalOptions, optionsWithValue, unlistedOptions } from "./globals.ts";
import { listed, membersSection } from "./main-help.ts";

/** One parsed command line: either help to print, or a call. */
export type Parsed =
  | { readonly kind: "help"; readonly text: string }
  | {
      readonly kind: "call";
      readonly call: Call;
      readonly globals: Globals;
      /** Warnings about options that have no effect, one line each. */
      readonly warnings: readonly string[];
      /** The command line again, without global options; `undefined` if an argument may be a secret. */
      readonly typed: string | undefined;
      /** The value of `--answer-timeout`. */
      readonly answerTimeout: string | undefined;
      /** The value of `--wait-for-lock`. */
      readonly lockWait: string | undefined;
      readonly allowOutage: boolean | undefined;
    };

/** What is parsed: a command with its entry in the table, and the arguments that the user typed. */
export interface Typed {
  readonly entry: Entry;
  readonly definition: CliCommand;
  /** Options typed before the command. */
  readonly leading: readonly string[];
  readonly hosts: readonly string[];
  readonly args: readonly string[];
  /** The characters of a line, for help; absent unless it is printed on a terminal. */
  readonly width?: number | undefined;
}

/**
 * Parses the arguments of one command.
 *
 * @throws BeltError `usage.invalid`, with the nearest known option if there is one.
 */
export function parseCall(typed: Typed): Parsed {
  const { own, rest } = takeRest(typed.definition, typed.args);
  if (rest === undefined && typed.definition.usage.includes("-- CMD")) refuseAmbiguous(typed);
  const command = buildCommand(typed.entry, typed.definition, typed.width);
  let help = "";
  command.exitOverride().configureOutput({
    writeOut: (text) => {
      help += text;
    },
    writeErr: () => {},
  });
  try {
    command.parse([...typed.leading, ...own], { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return { kind: "help", text: help };
    throw wrongArguments(error, typed);
  }
  const globals = globalsOf(command, typed.hosts);
  refuseMisplaced(typed, globals);
  const warnings = checkContradictions(command, typed.definition);
  const call = callOf(command, rest);
  const line = typedLine(command, { name: typed.entry.name, definition: typed.definition }, call);
  return {
    kind: "call",
    call,
    globals,
    warnings,
    typed: line,
    answerTimeout: command.opts<{ answerTimeout?: string }>().answerTimeout,
    lockWait: command.opts<{ waitForLock?: string }>().waitForLock,
    allowOutage: command.opts<{ allowOutage?: boolean }>().allowOutage,
  };
}

function takeRest(
  definition: CliCommand,
  args: readonly string[],
): { own: readonly string[]; rest: readonly string[] | undefined } {
  if (definition.rest === "everything") return { own: [], rest: args };
  const dashes = definition.rest === "after-dashes" ? args.indexOf("--") : -1;
  return dashes < 0 ? { own: args, rest: undefined } : { own: args.slice(0, dashes), rest: args.slice(dashes + 1) };
}

/** Refuses to take an option away from a remote command, as in `belt ssh node1 apt-get upgrade -y`. */
function refuseAmbiguous({ entry, definition, args }: Typed): void {
  const own = (definition.options ?? []).flatMap(({ flags }) => (flags.includes("<") ? flags.split(/,? /) : []));
  const withValue = [...optionsWithValue, ...own];
  const [, second] = args.flatMap((arg, index) =>
    arg.startsWith("-") || withValue.includes(args[index - 1] ?? "") ? [] : [index],
  );
  const option = second === undefined ? undefined : args.slice(second).find((arg) => arg.startsWith("-"));
  if (option === undefined) return;
  throw new BeltError(
    "usage.invalid",
    `${option} could be an option of belt or of the remote command; put -- before that command`,
    {
      hint: quoteCommand(["belt", entry.name, ...args.slice(0, second), "--", ...args.slice(second)]),
    },
  );
}

const globalGroup = "Global options:";

function buildCommand(entry: Entry, definition: CliCommand, columns: number | undefined): Command {
  const width = helpWidth(columns);
  const command = new Command(`belt ${entry.name}`).description(
    `${entry.summary}.${definition.details ? `\n\n${definition.details}` : ""}`,
  );
  const { options = [] } = definition;
  const usage =
    `${options.length > 0 || definition.rest !== "everything" ? "[options] " : ""}${definition.usage}`.trim();
  command.configureHelp({
    helpWidth: width,
    minWidthToWrap: 0,
    subcommandTerm: () => "",
    commandUsage: () => joinWords(`belt ${entry.name} ${usage}`.split(" "), width - 7).join("\n       "),
    formatItem: (term, termWidth, meaning) =>
      explainedTerm(`  ${term.padEnd(termWidth)}  `, meaning, termWidth + 4, width),
  });
  command.addHelpOption(new Option("-h, --help", "Show help").helpGroup(globalGroup));
  const operands = definition.rest === "everything" ? "" : definition.usage.replace(/ ?\[?-- .*$/, "");
  if (operands !== "") command.arguments(operands);
  command.allowExcessArguments(definition.usage.includes("-- CMD")); // a command without the dashes
  for (const option of options.flatMap(spellingsOf)) command.addOption(option);
  for (const spec of globalOptions) {
    if (!spec.flags.includes("--help")) command.addOption(globalOptionOf(spec, definition));
  }
  for (const spec of unlistedOptions) command.addOption(optionOf(spec).hideHelp());
  const sections = [
    membersSection(entry.name, width),
    `Examples:\n${listed(definition.examples, columns)}`,
    definition.seeAlso && `See also:\n${listed(definition.seeAlso, width)}`,
  ];
  command.addHelpText("after", `\n${sections.filter(Boolean).join("\n\n")}`);
  return command.action(() => {});
}

function optionOf(spec: OptionSpec): Option {
  const option = new Option(spec.flags, spec.summary);
  option.negate = false; // or --tty and --no-tty would share one value
  if (spec.choices) option.choices([...spec.choices]);
  if (spec.repeatable) {
    option.argParser((value: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), value]);
  }
  return option;
}

/** An option and its hidden alias, which share one value. */
function spellingsOf(spec: OptionSpec): readonly Option[] {
  const option = optionOf(spec);
  if (spec.alias === undefined) return [option];
  const alias = optionOf({ ...spec, flags: spec.flags.replace(/^.*--[\w-]+/, spec.alias) }).hideHelp();
  alias.attributeName = () => option.attributeName();
  return [option, alias];
}

function globalOptionOf(spec: OptionSpec, definition: CliCommand): Option {
  const option = optionOf(spec).helpGroup(globalGroup);
  if (spec.flags === "--json" && definition.json === "none") option.hideHelp();
  return option;
}

function wrongArguments(error: unknown, { entry, definition }: Typed): unknown {
  if (!(error instanceof CommanderError)) return error;
  if (error.code === "commander.missingArgument" && definition.usage.startsWith("<range...>"))
    return unnamed(entry, definition);
  const message = error.message.replace(/^error: /, "").replaceAll("\n", " ");
  return new BeltError("usage.invalid", message, { hint: `belt ${entry.name} --help`, cause: error });
}

/** The error for a command that needs machines and got none. */
function unnamed({ name }: Entry, { forAll, examples }: CliCommand): BeltError {
  const ways = ["`belt ls` lists them", ...(forAll === undefined ? [] : [forAll])].join("; ");
  return new BeltError("usage.invalid", `${name} needs the names of machines`, {
    hint: `${ways}. For example: ${examples[0]?.[0]}`,
  });
}

function globalsOf(command: Command, hosts: readonly string[]): Globals {
  const options = command.opts<
    Partial<Globals> & { trustProvider?: string[]; logLevel?: Level; logFormat?: string; trace?: string }
  >();
  const { cluster, trustProvider: trust = [], trustFolder = false, json = false, yes = false, debug = false } = options;
  const { dryRun = false } = options;
  const log = options.logLevel ?? (options.logFormat === undefined ? undefined : "info");
  return { cluster, hosts, trust, trustFolder, json, yes, dryRun, debug, log, traceFile: options.trace };
}

function refuseMisplaced(typed: Typed, globals: Globals): void {
  if (globals.hosts.length > 0 && typed.definition.rest !== "everything") {
    throw new BeltError("usage.invalid", "--host works only with docker", {
      hint: `${quoteCommand(["belt", "--host", ...globals.hosts.slice(0, 1), "docker", "version"])}; other commands take machines as arguments.`,
    });
  }
  if (globals.log !== undefined && !leavesLog(typed.definition)) {
    throw new BeltError("usage.invalid", `belt ${typed.entry.name} writes no log, so it takes no log options`, {
      hint: "Leave --log-format and --log-level out: they are for commands that change a cluster.",
    });
  }
  if (globals.json && typed.definition.json === "none") {
    throw new BeltError("usage.invalid", `belt ${typed.entry.name} has no JSON output`, {
      hint: "Leave --json out.",
    });
  }
}

function callOf(command: Command, rest: readonly string[] | undefined): Call {
  const optionValue = (name: string) => {
    const option = command.options.find((one) => one.long === name);
    if (!option) throw new BeltError("internal", `${command.name()} declares no option ${name}`);
    return command.getOptionValue(option.attributeName());
  };
  return {
    args: command.args,
    rest,
    flag: (name) => optionValue(name) === true,
    text: optionValue,
    list: (name) => optionValue(name) ?? [],
  };
}

/** An option as the user typed it. */
interface TypedOption extends OptionSpec {
  readonly name: string;
  /** Its values; none for a flag. */
  readonly values: readonly string[];
}

/**
 * Refuses options that exclude each other, and those that need another one. Returns the warnings of those that only warn.
 *
 * @throws BeltError `usage.invalid`
 */
export function checkContradictions(command: Command, definition: CliCommand): readonly string[] {
  const isSet = (name: string): boolean => command.options.some((one) => one.long === name && isTyped(command, one));
  return typedOptions(command, definition).flatMap((option) => {
    const found = contradictionOf(option, isSet);
    if (!found) return [];
    if (option.onlyWarns) return [`warning: ${found.message}. ${found.hint}`];
    throw new BeltError("usage.invalid", found.message, { hint: found.hint });
  });
}

function contradictionOf(
  { name, excludes = [], needs }: TypedOption,
  isSet: (name: string) => boolean,
): { readonly message: string; readonly hint: string } | undefined {
  const other = excludes.find(isSet);
  if (other !== undefined)
    return { message: `${name} and ${other} exclude each other`, hint: "Leave one of them out." };
  if (needs === undefined || isSet(needs)) return undefined;
  return { message: `${name} needs ${needs}`, hint: `Add ${needs}, or leave ${name} out.` };
}

/** The command line again, without the options that all commands take; `undefined` if an argument may be a secret. */
export function typedLine(
  command: Command,
  { name, definition }: { readonly name: string; readonly definition: CliCommand },
  { args, rest = [] }: Pick<Call, "args" | "rest">,
): string | undefined {
  const typed = typedOptions(command, definition);
  if ([definition.usage, ...typed.map(({ flags }) => flags)].some((text) => text.includes("key=value")))
    return undefined;
  const options = typed.flatMap((one) =>
    one.values.length > 0 ? one.values.flatMap((value) => [one.name, value]) : one.name,
  );
  const all = [...args, ...options, ...(rest.length > 0 ? ["--", ...rest] : [])];
  return all.some(mayBeSecret) ? undefined : quoteCommand(["belt", ...name.split(" "), ...all]);
}

function typedOptions(command: Command, { options = [] }: CliCommand): readonly TypedOption[] {
  return options.flatMap((spec) => {
    const option = command.options.find(({ flags }) => flags === spec.flags);
    if (!option?.long || !isTyped(command, option)) return [];
    const value: unknown = command.getOptionValue(option.attributeName());
    const values = typeof value === "boolean" ? [] : [value].flat().map(String);
    return [{ ...spec, name: option.long, values }];
  });
}

function mayBeSecret(arg: string): boolean {
  const equals = arg.indexOf("=");
  return looksLikeCredential(arg) || (equals > 0 && saysCredential(arg.slice(0, equals)));
}

function isTyped(command: Command, option: Option): boolean {
  return command.getOptionValueSource(option.attributeName()) === "cli";
}
