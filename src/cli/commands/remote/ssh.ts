import type { Cluster } from "../../../api/types.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { type FanOutOutcome, fanOut, fanOutExitCode, groupOutputs, type OutputGroup } from "../../../ssh/fan-out.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames, parseRange, parseRanges } from "../../../util/ranges/ranges.ts";
import { nearest } from "../../../util/text/nearest.ts";
import { pickMachines } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { renderError } from "../../render/error.ts";
import { execAttached, indentLines, prefixLines, reportOn, widest, writeAll } from "../../render/machine-output.ts";

/** Opens a shell on one machine, or runs a command on one or many. */
export const ssh: CliCommand = {
  usage: "<range...> [-- CMD...]",
  details:
    "One machine: an interactive shell, or a command that reads standard input. Several machines: the command runs on all of them at once, without input, and each output line starts with the machine's name. Arguments after -- are passed to the command unchanged; a single argument is run by the remote shell. The -- can be left out if the command has no options and does not begin with the name of a machine. The exit code is the command's, or the highest of several machines; 255 if a connection failed.",
  options: [
    { flags: "--group", summary: "Group identical output" },
    { flags: "--sudo", summary: "Run the command as root" },
  ],
  examples: [
    ["belt ssh node2", "A shell"],
    ["belt ssh node2 uptime", "A command"],
    ["belt ssh 'node[1:50]' -- uptime", "A command on fifty machines"],
    [
      "belt ssh 'node[1:50]' --group -- 'uname -r | cut -d. -f1'",
      "A line for the remote shell, with identical output grouped",
    ],
    ["belt ssh node2 -- tar -xzf - -C /srv < site.tar.gz", "Standard input goes to the machine"],
  ],
  seeAlso: [["belt exec", "To run a command in a service's container"]],
  json: "none",
  rest: "after-dashes",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const { machines } = await cluster.observe({ swarm: false }, context.signal);
    const { ranges, command } = splitArguments(call, machines);
    const names = pickMachines(cluster.name, machines, parseRanges(ranges)).map((view) => view.name);
    const argv = command.length === 0 ? undefined : remoteArgv(command);
    const sudo = call.flag("--sudo");
    const [only] = names;
    if (argv === undefined) warnOfIdleOptions(context, call);
    if (argv === undefined) return await stoppable(context, (inner) => openShell(inner, cluster, names));
    if (only !== undefined && names.length === 1 && !call.flag("--group"))
      return await stoppable(context, (inner) => runOnOne(inner, cluster, { name: only, argv, sudo }));
    const run = { names, argv, sudo, group: call.flag("--group") };
    // Without input, nothing on the machines notices that belt has gone.
    const left = "The command may still be running on the machines.";
    context.endHeartbeat?.();
    return await stoppable(context, (inner) => runOnMany(inner, cluster, run), left);
  },
};

function warnOfIdleOptions(context: CliContext, call: Call): void {
  for (const option of ["--sudo", "--group"] as const)
    if (call.flag(option)) say(context, `warning: ${option} has no effect without a command.`);
}

/** Without dashes, the command begins at the first argument that neither names a machine nor could be a mistyped name of one. */
function splitArguments(
  { args, rest }: Call,
  views: readonly MachineView[],
): { readonly ranges: readonly string[]; readonly command: readonly string[] } {
  if (rest !== undefined) return { ranges: args, command: rest };
  const machines = views.map(({ name }) => name);
  const isMeant = (name: string): boolean => machines.includes(name) || nearest(name, machines) !== undefined;
  const begin = args.findIndex((arg, index) => index > 0 && !namesIn(arg).some(isMeant));
  return begin < 0 ? { ranges: args, command: [] } : { ranges: args.slice(0, begin), command: args.slice(begin) };
}

/** The names that an argument stands for; none if it is no range. */
function namesIn(arg: string): readonly string[] {
  try {
    return parseRange(arg);
  } catch (error) {
    if (isBeltError(error, "usage.invalid")) return [];
    throw error;
  }
}

/** One argument is a line for the remote shell, as with ssh; several arguments are a command's arguments, run without a shell. */
function remoteArgv(args: readonly string[]): readonly string[] {
  const [line] = args;
  return args.length === 1 && line !== undefined ? ["sh", "-c", line] : args;
}

async function openShell(context: CliContext, cluster: Cluster, names: readonly string[]): Promise<number> {
  const [only] = names;
  if (only === undefined || names.length > 1) {
    throw new BeltError("usage.invalid", `a shell opens on one machine, not on ${names.length}`, {
      hint: `To run a command on all of them: ${quoteCommand(["belt", "ssh", compressNames(names), "--", "uptime"])}`,
    });
  }
  return await asConnection(context, async () => {
    const connection = await cluster.machines.connect(only, context.signal);
    context.endHeartbeat?.();
    // In raw mode, Ctrl-C is sent to the remote side as a byte; without a terminal, belt still handles it.
    return await connection.terminal(context.io.streams, undefined, context.signal);
  });
}

async function runOnOne(
  context: CliContext,
  cluster: Cluster,
  what: { readonly name: string; readonly argv: readonly string[]; readonly sudo: boolean },
): Promise<number> {
  const signal = AbortSignal.any([context.signal, context.io.outputClosed]);
  return await asConnection(context, async () => {
    const connection = await cluster.machines.connect(what.name, signal);
    context.endHeartbeat?.();
    return await execAttached(context, connection, what, signal);
  });
}

interface ManyRun {
  readonly names: readonly string[];
  readonly argv: readonly string[];
  readonly sudo: boolean;
  readonly group: boolean;
}

async function runOnMany(context: CliContext, cluster: Cluster, run: ManyRun): Promise<number> {
  const { io } = context;
  const signal = AbortSignal.any([context.signal, io.outputClosed]);
  const width = widest(run.names);
  const outcomes = await fanOut(
    {
      machines: run.names.map((name) => ({ name, connect: (inner) => cluster.machines.connect(name, inner) })),
      argv: run.argv,
      sudo: run.sudo,
      ...(run.group
        ? {}
        : { onLines: ({ name, stream, lines }) => writeAll(io[stream], prefixLines(name, lines, width), signal) }),
      ...(run.group ? {} : { onOutcome: (outcome) => reportFailure(context, outcome) }),
    },
    signal,
  );
  context.signal.throwIfAborted();
  if (run.group) for (const group of groupOutputs(outcomes)) await printGroup(context, group);
  if (io.outputClosed.aborted) return exitCodes.done;
  if (!run.group) io.stderr.write(exitCodeLines(outcomes));
  return fanOutExitCode(outcomes);
}

/** Names the machines on which the command failed: it may have printed nothing there. */
function exitCodeLines(outcomes: readonly FanOutOutcome[]): string {
  const failed = outcomes.flatMap((outcome) => (outcome.kind === "failed" || outcome.code === 0 ? [] : outcome));
  return [...Map.groupBy(failed, ({ code }) => code)]
    .map(([code, some]) => `belt: exit code ${code} on ${compressNames(some.map(({ name }) => name))}\n`)
    .join("");
}

async function printGroup(context: CliContext, { names, outcome }: OutputGroup): Promise<void> {
  if (outcome.kind === "failed") return reportFailure(context, outcome);
  const code = outcome.code === 0 ? "" : `, exit code ${outcome.code}`;
  const header = `--- ${compressNames(names)} (${names.length}${code}) ---`;
  await writeAll(
    context.io.stdout,
    `${context.paint.stdout("bold", header)}\n${indentLines(outcome.stdout)}`,
    context.signal,
  );
  if (outcome.stderr !== "") await writeAll(context.io.stderr, indentLines(outcome.stderr), context.signal);
}

function reportFailure(context: CliContext, outcome: FanOutOutcome): void {
  if (outcome.kind !== "failed" || context.signal.aborted || context.io.outputClosed.aborted) return;
  reportOn(context, outcome.name, outcome.error);
}

/** A failed connection exits with 255, as with ssh; other errors keep their own code. */
async function asConnection(context: CliContext, work: () => Promise<number>): Promise<number> {
  try {
    return await work();
  } catch (error) {
    if (context.signal.aborted) throw context.signal.reason;
    if (context.io.outputClosed.aborted) return exitCodes.done;
    if (!isBeltError(error) || !error.code.startsWith("ssh.")) throw error;
    context.io.stderr.write(renderError(error, { paint: context.paint.stderr, debug: context.globals.debug }));
    return exitCodes.connection;
  }
}
