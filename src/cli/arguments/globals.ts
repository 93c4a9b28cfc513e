import { BeltError } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import type { OptionSpec } from "../command.ts";
import { levels } from "../log/levels.ts";

/** The options that every command takes, before or after the command. */
export const globalOptions: readonly OptionSpec[] = [
  {
    flags: "--cluster <name>",
    summary: "The cluster to act on (default: that of ./cluster.yml, else the one selected with belt use)",
  },
  { flags: "-y, --yes", summary: "Answer yes to prompts (up also needs --allow-remove to remove machines)" },
  { flags: "--json", summary: "Print JSON" },
  { flags: "--no-color", summary: "Disable color (also: NO_COLOR)" },
  { flags: "--debug", summary: "Show where an error comes from (also: BELT_DEBUG=1)" },
  { flags: "-h, --help", summary: "Show help" },
];

/** Valid only before `docker`, but listed here so that `belt help --all` shows it. */
export const hostOption: OptionSpec = {
  flags: "--host <range>",
  summary: "Run docker on each of these machines; put it before docker (repeatable)",
};

// The following options are rarely needed, so only `belt help --all` shows them.

/** Lets the code of a third-party provider run. */
export const trustOption: OptionSpec = {
  flags: "--trust-provider <name>",
  summary: "Trust this third-party provider in its current state (repeatable)",
  repeatable: true,
};

/** Admits a `.belt` folder that was created elsewhere. */
export const trustFolderOption: OptionSpec = {
  flags: "--trust-folder",
  summary: "Use the .belt folder even if it came with a clone, a copy or an archive",
};

/** Lengthens every timeout on an answer. */
export const answerTimeoutOption: OptionSpec = {
  flags: "--answer-timeout <time>",
  summary: "For slow hosts or links: wait at least this long for each answer, such as 60s (also: BELT_ANSWER_TIMEOUT)",
};

/** Waits for the cluster's lock. */
export const lockWaitOption: OptionSpec = {
  flags: "--wait-for-lock <time>",
  summary: "If another command is changing the cluster, wait this long for it, such as 10m (also: BELT_WAIT_FOR_LOCK)",
};

/** Lifts the verdict on a change. */
export const allowOutageOption: OptionSpec = {
  flags: "--allow-outage",
  summary: "Keep a change that breaks a service or the balancer, instead of taking it back and failing",
};

/** Valid only for commands that leave a log. */
export const logOptions: readonly OptionSpec[] = [
  {
    flags: "--log-format <format>",
    summary: "For commands that change something: print a JSON log on stderr instead of progress",
    choices: ["json"],
  },
  {
    flags: "--log-level <level>",
    summary: "Print that JSON log from this level up (default: info)",
    choices: Object.keys(levels),
  },
];

/** The options before the command, and the arguments from the command on. */
export interface Leading {
  readonly options: readonly string[];
  readonly hosts: readonly string[];
  readonly args: readonly string[];
  readonly wantsHelp: boolean;
  /** Whether the help is to list all commands: `belt --help --all`. */
  readonly wantsAll: boolean;
  readonly wantsVersion: boolean;
}

/** The options that every command takes, and that its help leaves out. */
export const unlistedOptions: readonly OptionSpec[] = [
  trustOption,
  trustFolderOption,
  answerTimeoutOption,
  lockWaitOption,
  allowOutageOption,
  ...logOptions,
];

/** Every option that may come before the command. */
export const leadingOptions: readonly OptionSpec[] = [...globalOptions, ...unlistedOptions, hostOption];

const namesOf = ({ flags }: OptionSpec): readonly string[] => flags.match(/-[\w-]+/g) ?? [];
const plain = leadingOptions.filter(({ flags }) => !flags.includes("<")).flatMap(namesOf);
/** The options before the command that take a value. */
export const optionsWithValue = leadingOptions.filter(({ flags }) => flags.includes("<")).flatMap(namesOf);
const help = ["--help", "-h"];
const version = ["--version", "-V", "-v"];

/**
 * Separates the options before the command from the rest of a command line.
 *
 * @throws BeltError `usage.invalid` for an unknown option, or one without its value.
 */
export function splitLeading(argv: readonly string[]): Leading {
  const options: string[] = [];
  const hosts: string[] = [];
  const seen = { wantsHelp: false, wantsAll: false, wantsVersion: false };
  let index = 0;
  for (; index < argv.length; index += 1) {
    const arg = argv[index] ?? "";
    if (!arg.startsWith("-")) break;
    const [name = arg, inline] = splitInline(arg);
    if (help.includes(name)) seen.wantsHelp = true;
    else if (name === "--all" && seen.wantsHelp) seen.wantsAll = true;
    else if (version.includes(name)) seen.wantsVersion = true;
    else if (plain.includes(name)) options.push(name);
    else if (optionsWithValue.includes(name)) {
      if (inline === undefined) index += 1;
      const value = required(name, inline ?? argv[index]);
      if (name === "--host") hosts.push(value);
      else options.push(`${name}=${value}`);
    } else throw unknownOption(name);
  }
  return { options, hosts, args: argv.slice(index), ...seen };
}

function splitInline(arg: string): readonly [name: string, value: string | undefined] {
  const equals = arg.indexOf("=");
  return arg.startsWith("--") && equals > 0 ? [arg.slice(0, equals), arg.slice(equals + 1)] : [arg, undefined];
}

function required(name: string, value: string | undefined): string {
  if (value !== undefined && value !== "") return value;
  throw new BeltError("usage.invalid", `${name} needs a value`, { hint: "belt help --all" });
}

function unknownOption(name: string): BeltError {
  const near = nearest(name, [...plain, ...optionsWithValue, ...version]);
  return new BeltError("usage.invalid", `unknown option ${name}${near ? ` (did you mean ${near}?)` : ""}`, {
    hint: "Put a command's own options after the command. `belt help --all` lists the options that may come before it.",
  });
}
