import type { Prompts } from "../api/workspace-on.ts";
import { answerTimeoutOf, lockWaitOf } from "../util/async/patience.ts";
import { BeltError, isBeltError } from "../util/errors.ts";
import { nearest } from "../util/text/nearest.ts";
import { visible } from "../util/text/visible.ts";
import { type Leading, splitLeading } from "./arguments/globals.ts";
import { familyHelp, fullHelp, mainHelp } from "./arguments/main-help.ts";
import { type CliCommand, leavesLog } from "./command.ts";
import type { CliContext, Io } from "./context.ts";
import { exitCodeOf, exitCodes } from "./exit-code.ts";
import { type Entry, findCommand, membersOf, topCommands } from "./program.ts";
import { errorJson, renderError } from "./render/error.ts";
import { painter, usesColor } from "./render/paint.ts";

/** Runs one command line (without `node` and the script) and resolves with the exit code. It never rejects. */
export async function main(argv: readonly string[], io: Io): Promise<number> {
  const failing: Failing = { json: "document", isLogged: false, end: { isPrinted: false } };
  try {
    return await dispatch(argv, io, failing);
  } catch (error) {
    // Whatever an interrupted command throws, the cause is the interruption.
    const cause: unknown = io.interrupted.aborted ? io.interrupted.reason : error;
    if (isOwnArgument("--json", argv) && !failing.end.isPrinted) await printFailure(io, failing.json, cause);
    const debug = wantsDebug(argv, io);
    const paint = painter(usesColor(io.terminal.stderr, io.env, argv));
    const width = io.screen?.drawn.columns;
    if (!failing.isLogged) io.stderr.write(renderError(cause, { paint, debug, cluster: clusterIn(argv), width }));
    return exitCodeOf(cause);
  }
}

/** What a program that asked for JSON gets if the command fails. A command line without a valid command gets a document. */
interface Failing {
  json: CliCommand["json"];
  /** Whether standard error has the error as a line of the log. */
  isLogged: boolean;
  readonly end: CliContext["jsonEnd"];
}

/** The hidden command that shell completion calls. */
const completion: Entry = {
  name: "__complete",
  heading: "Help",
  summary: "Candidates for completion",
  load: async () => (await import("./commands/tools/complete.ts")).complete,
};

async function dispatch(argv: readonly string[], io: Io, failing: Failing): Promise<number> {
  const leading = withHelpCommand(splitLeading(argv));
  const { args } = leading;
  if (leading.wantsVersion) return await dispatch(["version"], io, failing);
  if (leading.wantsAll || (leading.wantsHelp && args[0] === "--all")) return print(io, fullHelp(io.columns));
  if (args.length === 0) return print(io, mainHelp(io.columns));
  if (args[0] === completion.name)
    return await runCommand(completion, { ...leading, args: args.slice(1) }, { argv, io, failing });
  const match = findCommand(args);
  switch (match.kind) {
    case "unknown":
      throw unknownCommand(match.word, match.known);
    case "family":
      return familyAlone(match.family, leading, match.rest, io);
    case "command": {
      const rest = leading.wantsHelp ? ["--help"] : match.rest;
      return await runCommand(match.entry, { ...leading, args: rest }, { argv, io, failing });
    }
  }
}

/** `belt help up` is `belt up --help`. */
function withHelpCommand(leading: Leading): Leading {
  return leading.args[0] === "help" ? { ...leading, args: leading.args.slice(1), wantsHelp: true } : leading;
}

async function runCommand(
  entry: Entry,
  leading: Leading,
  { argv, io, failing }: { readonly argv: readonly string[]; readonly io: Io; readonly failing: Failing },
): Promise<number> {
  const definition = await entry.load();
  failing.json = definition.json;
  const { parseCall } = await import("./arguments/parse.ts");
  // Docker gets all arguments after it, except a lone --help: its own help is `belt docker help`.
  const [first = "", ...more] = leading.args;
  const ownHelp = definition.rest === "everything" && more.length === 0 && ["--help", "-h"].includes(first);
  const { options, hosts, args } = leading;
  const parsed = parseCall({
    entry,
    definition,
    leading: ownHelp ? ["--help"] : options,
    hosts: ownHelp ? [] : hosts,
    args,
    width: io.columns,
  });
  if (parsed.kind === "help") return print(io, parsed.text);
  for (const warning of parsed.warnings) io.stderr.write(`${warning}\n`);
  const prompts: Prompts = {
    trust: async (provider) => (await import("./prompts/trust.ts")).agreedToProvider(context, provider),
    trustFolder: async (home) => (await import("./prompts/trust.ts")).agreedToFolder(context, home),
    askPassphrase: async (cluster) => (await import("./prompts/passphrase.ts")).passphraseOfKeys(context, cluster),
    typed: parsed.typed,
  };
  const context: CliContext = {
    io,
    globals: { ...parsed.globals, debug: wantsDebug(argv, io) },
    library:
      entry === completion
        ? io.library
        : io.library.trusting(
            prompts,
            answerTimeoutOf(parsed.answerTimeout, io.env),
            lockWaitOf(parsed.lockWait, io.env),
            parsed.allowOutage,
          ),
    signal: io.interrupted,
    jsonEnd: failing.end,
    paint: {
      stdout: painter(usesColor(io.terminal.stdout, io.env, argv)),
      stderr: painter(usesColor(io.terminal.stderr, io.env, argv)),
    },
  };
  const { dryRun } = parsed.globals;
  const changes = definition.changes && !dryRun && definition.changes(parsed.call);
  const { withHeartbeat } = await import("./render/progress/heartbeat.ts");
  const act = async (inner: CliContext): Promise<number> => {
    try {
      return (await definition.run(parsed.call, inner)) ?? exitCodes.done;
    } catch (error) {
      if (!isBeltError(error, "usage.invalid", "usage.no-such-machine", "usage.no-such-task")) throw error;
      const failed = { name: entry.name, call: parsed.call, takesMachines: definition.completes === "machines", error };
      throw await (await import("./mistaken-name.ts")).withCommandMeant(inner, failed);
    }
  };
  const run = (outer: CliContext) =>
    withHeartbeat(outer, async (inner) => (dryRun ? (await import("./dry-run.ts")).runDry(inner, act) : act(inner)));
  if (!leavesLog(definition) || changes === false) return await run(context);
  failing.isLogged = parsed.globals.log !== undefined;
  const { logged } = await import("./log/logged.ts");
  return await logged({ name: entry.name, changes: changes === true }, context, run);
}

/** Ends the output for a program that asked for JSON: a document, or the last of the JSON lines, with the error. */
async function printFailure(io: Io, json: CliCommand["json"], error: unknown): Promise<void> {
  if (json === "none") return;
  const write = (text: string): unknown => io.stdout.write(visible(text));
  if (json === "document") {
    write(`${JSON.stringify({ version: 1, error: errorJson(error) }, undefined, 2)}\n`);
    return;
  }
  const { jsonLines } = await import("./render/progress/renderer.ts");
  await jsonLines(write, io.clock).close({ kind: "threw", error });
}

function familyAlone(family: string, leading: Leading, rest: readonly string[], io: Io): number {
  if (leading.wantsHelp || rest[0] === "--help" || rest[0] === "-h") return print(io, familyHelp(family, io.columns));
  const members = membersOf(family).map(({ name }) => name.split(" ")[1]);
  throw new BeltError("usage.invalid", `belt ${family} needs one of: ${members.join(", ")}`, {
    hint: `belt ${family} --help`,
  });
}

/** Words that other tools use, with the command that does it here. */
const elsewhere: ReadonlyMap<string, string> = new Map([
  ["destroy", "down"],
  ["list", "ls"],
  ["node", "docker node"],
  ["service logs", "logs"],
  ["service ps", "ps"],
  ["service rollback", "rollback"],
  ...["create", "inspect", "ls", "rm", "update"].map((word) => [`service ${word}`, `docker service ${word}`] as const),
  ["apply", "up"],
  ["deploy", "stack deploy"],
  ["drain", "evacuate"],
]);

function unknownCommand(arg: string, known: readonly string[]): BeltError {
  const message = `there is no command "${arg}"`;
  const near = elsewhere.get(arg) ?? nearest(arg, known.length > 0 ? known : topCommands());
  return new BeltError("usage.invalid", message, {
    hint: near
      ? `Did you mean \`belt ${near}\`? \`belt help --all\` lists all commands.`
      : "`belt help --all` lists all commands.",
  });
}

function wantsDebug(argv: readonly string[], io: Io): boolean {
  return isOwnArgument("--debug", argv) || !["", "0", undefined].includes(io.env["BELT_DEBUG"]);
}

/** The value of `--cluster`, wherever it is on the command line. */
function clusterIn(argv: readonly string[]): string | undefined {
  const own = argv.slice(0, endOfOwnArguments(argv));
  const index = own.findIndex((arg) => arg === "--cluster" || arg.startsWith("--cluster="));
  return own[index] === "--cluster" ? own[index + 1] : own[index]?.slice("--cluster=".length);
}

function isOwnArgument(arg: string, argv: readonly string[]): boolean {
  return argv.slice(0, endOfOwnArguments(argv)).includes(arg);
}

/** Words for docker or for a remote command are not belt's options. */
function endOfOwnArguments(argv: readonly string[]): number {
  const ends = [argv.indexOf("--"), argv.indexOf("docker")].filter((index) => index >= 0);
  return Math.min(argv.length, ...ends);
}

function print(io: Io, text: string): number {
  io.stdout.write(text);
  return exitCodes.done;
}
