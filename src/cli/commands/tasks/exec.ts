import type { TaskCommand, TaskExecOptions } from "../../../ops/tasks/exec.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { dryRun } from "../../arguments/options.ts";
import { parseDuration } from "../../arguments/units.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { renderError } from "../../render/error.ts";
import { writeAll } from "../../render/machine-output.ts";

const commandOptions: readonly OptionSpec[] = [
  {
    flags: "-e, --env <key=value>",
    summary: "Set a variable; a name alone takes its value from your environment (repeatable)",
    repeatable: true,
  },
  { flags: "-u, --user <user>", summary: "Run as this user, or USER:GROUP" },
  { flags: "-w, --workdir <folder>", summary: "Run in this folder" },
];

const tty: OptionSpec = { flags: "-t, --tty", summary: "Always give the command a terminal", excludes: ["--no-tty"] };
const noTty: OptionSpec = { flags: "-T, --no-tty", summary: "Give the command no terminal" };

/** Runs a command in a running task. */
export const exec: CliCommand = {
  usage: "<task> [-- CMD...]",
  details:
    "A task is SERVICE.SLOT, SERVICE.NODE, the start of its id, or SERVICE if only one of its tasks runs; belt ps lists them. A stack's services are named STACK_SERVICE. The command, sh by default, reads standard input, and has a terminal if input and output are one. No shell reads its arguments. If belt is interrupted, the command is ended too. The exit code is the command's; 255 if its node cannot be reached.",
  options: [
    ...commandOptions,
    { ...tty, alias: "--terminal" },
    noTty,
    {
      flags: "-i, --interactive",
      summary: "Accepted as in docker exec -it; input is always passed on",
    },
  ],
  examples: [
    ["belt exec web.2", "A shell in the second replica"],
    ["belt exec agent.node3 -- ls -l /data", "A command in the task on node3"],
    ["belt exec db -- psql -U app < dump.sql", "Standard input goes to the command"],
  ],
  seeAlso: [
    ["belt run", "To run a command in a new task"],
    ["belt ssh", "To run a command on a machine"],
  ],
  json: "none",
  rest: "after-dashes",
  run: async (call, context) => {
    const { io } = context;
    const command = commandOf(call, context);
    const argv = command.argv.length > 0 ? command.argv : ["sh"];
    const terminal = terminalOf(call, context);
    await using cluster = await openCluster(context);
    return await attached(context, (output, signal) =>
      cluster.tasks.exec(firstArgument(call), { ...command, ...output, argv, stdin: io.stdin, terminal }, signal),
    );
  },
};

/** Runs a command in a new task. */
export const run: CliCommand = {
  usage: "<service> [-- CMD...]",
  details:
    "Starts one task with the service's image, environment, secrets, configs, mounts, constraints and networks, and without its ports, network aliases, health check and labels. The command replaces the service's, after the entrypoint. At a terminal, it gets one if you type it at a prompt or it is a shell; in a script, other commands need -t. Without a terminal, it reads standard input only with -i. Both need /bin/sh in the image. The task is removed afterwards, also if belt is interrupted. The exit code is the command's.",
  options: [
    dryRun,
    ...commandOptions,
    tty,
    noTty,
    { flags: "-i, --interactive", summary: "Pass standard input on, also without a terminal" },
    { flags: "--entrypoint <program>", summary: "Run this program in place of the entrypoint" },
    { flags: "--timeout <duration>", summary: "How long the task may take to start (default: 5m)" },
  ],
  examples: [
    ["belt run shop_web -- ./manage.py migrate", "A migration, with the service's secrets and networks"],
    ["belt run shop_web -- sh", "A shell in a new task"],
    ["belt run -i shop_db -- psql -h db < dump.sql", "Standard input goes to the command"],
  ],
  json: "none",
  rest: "after-dashes",
  run: async (call, context) => {
    const timeout = call.text("--timeout");
    const options = {
      ...commandOf(call, context),
      entrypoint: call.text("--entrypoint"),
      startTimeoutMs: timeout === undefined ? undefined : parseDuration(timeout, "--timeout"),
    };
    await using cluster = await openCluster(context, notesTo(context));
    wouldDo(context, `start one new task of ${firstArgument(call)}, and remove it when it has ended`);
    context.endHeartbeat?.(); // the wait for the task reports by itself
    const terminal = isInteractive(call, context, options) ? terminalOf(call, context) : undefined;
    // Unasked, belt would take the lines of a `while read` loop, or let a command wait for input that never ends.
    const stdin = terminal || call.flag("--interactive") ? context.io.stdin : undefined;
    if (!stdin && context.io.isInputPiped())
      say(context, "The command gets no input. Add -i to pass standard input on, or < /dev/null to hide this note.");
    return await attached(context, async (output, signal) => {
      const start = (input: Pick<TaskExecOptions, "stdin" | "terminal">): Promise<number> =>
        cluster.tasks.run(firstArgument(call), { ...options, ...output, ...input }, signal);
      try {
        return await start({ stdin, terminal });
      } catch (error) {
        if (!isBeltError(error, "task.no-shell") || call.flag("--tty") || call.flag("--interactive")) throw error;
        say(context, "The image has no /bin/sh, so the command runs without a terminal and without input.");
        return await start({});
      }
    });
  },
};

/** Shells and consoles without a command of their own, which do nothing without input. */
const prompts =
  /^(?:\S*\/)?(?:busybox )?(?:(?:a|ba|da|fi|k|z)?sh(?: -[il]+| --login)*|python[\d.]*|node|irb|psql|mysql|redis-cli)$/;

/** A script has its user's terminal too, but there a TTY would make `cat` wait, and mix standard error into the output. */
function isInteractive(call: Call, { io }: CliContext, { argv }: TaskCommand): boolean {
  const line = [call.text("--entrypoint"), ...argv].join(" ").trim();
  return call.flag("--tty") || call.flag("--interactive") || prompts.test(line) || (io.terminal.stderr && io.isTyped());
}

/** The user's terminal, if the command is to have one. */
function terminalOf(call: Call, context: CliContext): TaskExecOptions["terminal"] {
  const { io } = context;
  if (call.flag("--tty") && !io.terminal.stdout)
    say(
      context,
      "With -t, each line feed becomes CR LF, which corrupts a dump or an archive. For exact output, leave -t out.",
    );
  const hasTerminal = io.terminal.stdin && io.terminal.stdout && !call.flag("--no-tty") && !io.isInBackground();
  return hasTerminal || call.flag("--tty") ? io.streams : undefined;
}

function commandOf(call: Call, { io }: CliContext): TaskCommand {
  const [, ...words] = call.args;
  if (call.rest && words.length > 0)
    throw new BeltError("usage.invalid", `unexpected argument ${words[0]}: only one name may come before --`, {
      hint: "Put the whole command after --.",
    });
  const variables = call.list("--env").map((entry) => {
    const [, key = "", value = io.env[key]] = /^([^=]*)(?:=(.*))?$/s.exec(entry) ?? [];
    if (key !== "" && value !== undefined) return [key, value] as const;
    const what = key === "" ? "a variable needs a name" : `${key} is not set in your environment`;
    throw new BeltError("usage.invalid", `--env: ${what}`, { hint: "Write it as --env NAME=value." });
  });
  const env = Object.fromEntries(variables);
  return { argv: call.rest ?? words, env, user: call.text("--user"), workdir: call.text("--workdir") };
}

/** Gives a command belt's own outputs, and ends as `belt ssh` does: quietly on Ctrl-C or a closed output, with 255 without a connection. */
function attached(
  outer: CliContext,
  work: (output: Omit<TaskCommand, "argv">, signal: AbortSignal) => Promise<number>,
): Promise<number> {
  return stoppable(outer, async (context) => {
    const { io } = context;
    const signal = AbortSignal.any([context.signal, io.outputClosed]);
    const to = (stream: NodeJS.WritableStream) => (chunk: Buffer) =>
      io.outputClosed.aborted ? undefined : writeAll(stream, chunk, signal);
    const output = { onStart: () => context.endHeartbeat?.(), onStdout: to(io.stdout), onStderr: to(io.stderr) };
    try {
      return await work(output, signal);
    } catch (error) {
      if (context.signal.aborted) throw context.signal.reason;
      if (io.outputClosed.aborted) return exitCodes.done;
      if (!isBeltError(error) || !(error.code.startsWith("ssh.") || error.code === "engine.unreachable")) throw error;
      const { debug, cluster } = context.globals;
      io.stderr.write(renderError(error, { paint: context.paint.stderr, debug, cluster }));
      return exitCodes.connection;
    }
  });
}
