import { type Duplex, Readable } from "node:stream";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import { type PipedProcess, startPiped } from "../../util/process/child-processes.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { checkSudo } from "../check-sudo.ts";
import type { Connection, ExecOptions, ExecResult } from "../connection.ts";
import { commandArguments, DEFAULT_DEADLINE_MS, tap, tooMuch } from "../exec.ts";
import { afterMark, Beginning, markedLine, neverBegan } from "../login-shell.ts";
import { dialArguments } from "../open-socket.ts";
import { afterQuiet } from "../waiting.ts";
import { writeFile } from "../write-file.ts";
import { Forwards } from "./forwards.ts";
import { type Login, type LoginContext, type Master, openMaster } from "./master.ts";
import { ProcessStream } from "./process-stream.ts";
import { unlessRefused } from "./refused-logins.ts";
import { isAllowed, Sessions } from "./sessions.ts";

/** A connection through the operator's own ssh, with the host key that ssh verified. */
export interface OwnConnection extends Connection {
  /** The host key that the operator's known_hosts confirmed. Nothing is pinned here, so `hostKey` is empty. */
  readonly verified: Master["hostKey"];
}

/** How long a host may take to start a command: the command itself may run for any time, so nobody else would notice. */
const startMs = 30_000;
/** How long it may take to notice a lost connection after a command ended as if by one. */
const endingMs = 1000;
const LONGEST_MS = 2 ** 31 - 1;

/**
 * Connects to a host as its operator does, through one OpenSSH process that carries everything else: for hosts that have nothing
 * of the cluster yet. It has no interactive terminal; the operator's own ssh is better for that.
 *
 * @throws BeltError `ssh.host-key`, `ssh.auth-refused`, `ssh.unreachable`, `ssh.client`, `ssh.sudo`; the
 * connection's commands also `ssh.deadline` if the host does not start them.
 */
export async function connectAsOperator(
  login: Login & { readonly user: string },
  context: LoginContext,
  signal: AbortSignal,
): Promise<OwnConnection> {
  const master = await unlessRefused(login.host, context, () => openMaster(login, context, signal));
  const { clock } = context;
  const over = {
    login,
    master,
    context,
    sessions: new Sessions(login.name, clock),
    forwards: new Forwards(master, clock),
  };
  const connection = connectionOver(over);
  try {
    if (login.user !== "root") await checkSudo(connection, signal);
    return connection;
  } catch (error) {
    await master[Symbol.asyncDispose]();
    throw error;
  }
}

/** Resolves like {@link isAllowed}, or rejects if the host takes too long to start the command. */
async function hasStarted(
  program: PipedProcess,
  { login: { name }, context: { clock, onWaiting } }: Over,
  signal: AbortSignal,
): Promise<boolean> {
  const until = clock.now() + startMs;
  const stopWaiting = afterQuiet(clock, () => onWaiting?.({ machine: name, owes: "start a command", until }));
  const deadline = {
    ms: startMs,
    what: `${name} did not start a command`,
    code: "ssh.deadline",
    hint: `Check what ${name} is busy with`,
  } as const;
  return await withDeadline(deadline, clock, signal, () => isAllowed(program)).finally(stopWaiting);
}

interface Over {
  readonly login: Login & { readonly user: string };
  readonly master: Master;
  readonly context: LoginContext;
  readonly sessions: Sessions;
  readonly forwards: Forwards;
}

function connectionOver(over: Over): OwnConnection {
  const { name, user, host } = over.login;
  const exec: Connection["exec"] = (argv, options) => execute(over, argv, options);
  return {
    name,
    user,
    address: host.address,
    hostKey: "",
    verified: over.master.hostKey,
    lost: over.master.lost,
    exec,
    writeFile: (path, content, mode, signal) => writeFile({ name, exec }, { path, content, mode }, signal),
    openSocket: (path, signal) => openSocket(over, path, signal),
    terminal: async () => {
      throw new BeltError(
        "usage.not-yet",
        `${name} is not set up for the cluster yet, so belt cannot open a terminal on it`,
        {
          hint: `Use your own ssh: ssh ${host.address}`,
        },
      );
    },
    [Symbol.asyncDispose]: () => over.master[Symbol.asyncDispose](),
  };
}

async function execute(over: Over, argv: readonly string[], options: ExecOptions): Promise<ExecResult> {
  const { name } = over.login;
  const deadline = {
    ms: Math.min(options.deadlineMs ?? DEFAULT_DEADLINE_MS, LONGEST_MS),
    isExact: options.deadlineMs !== undefined && !options.mayWaitLonger,
    what: `${name}: ${quoteCommand(argv).slice(0, 60)} did not finish`,
    code: "ssh.deadline",
  } as const;
  return await withDeadline(deadline, over.context.clock, options.signal, (signal) =>
    over.sessions.run(signal, async (leave) => {
      const result = await runToEnd(start(over, argv, options.sudo === true), { over, argv, options, signal });
      if (result) leave();
      return result;
    }),
  );
}

/** The process of one channel, which uses the master's socket and never connects itself. */
function start({ login, master }: Over, argv: readonly string[], sudo: boolean): PipedProcess {
  const line = markedLine(commandArguments(login, argv, sudo));
  const options = ["-F", "none", "-o", "BatchMode=yes", "-o", "ProxyCommand=false", "-o", "LogLevel=ERROR"];
  return startPiped({ argv: ["ssh", ...options, "-S", master.socket, "-T", "--", "host", line], env: master.env });
}

interface Run {
  readonly over: Over;
  readonly argv: readonly string[];
  readonly options: ExecOptions;
  readonly signal: AbortSignal;
}

/** Resolves with undefined if sshd refused the session; the input was not read then. */
async function runToEnd(program: PipedProcess, { over, argv, options, signal }: Run): Promise<ExecResult | undefined> {
  const kill = (): void => program.kill();
  signal.addEventListener("abort", kill, { once: true });
  const collect = options.collect !== false;

  let failure: unknown;
  const giveUp = (reason: unknown): void => {
    failure ??= reason;
    kill();
  };
  const overflow = (): void => giveUp(tooMuch(over.login.name, argv));
  const stdout = tap(program.stdout, { collect, onChunk: options.onStdout, giveUp, overflow });
  const stderr = tap(program.stderr, { collect, onChunk: options.onStderr, giveUp, overflow });
  const allowed = hasStarted(program, over, signal);
  allowed.catch(kill);
  const { stdin, beforeInput } = options;
  if (beforeInput && (await allowed))
    await beforeInput().catch((error: unknown) => {
      kill();
      throw error;
    });
  if (stdin instanceof Readable) allowed.then((isSo) => isSo && stdin.pipe(program.stdin)).catch(() => {});
  else program.stdin.end(stdin);
  try {
    const [code] = await Promise.all([program.ended, allowed]);
    await Promise.all([stdout.idle(), stderr.idle()]);
    signal.throwIfAborted();
    if (failure) throw failure;
    const { hasBegun, before } = stdout.beginning;
    const said = String(stderr.bytes);
    if (code === 255 && (await isEnding(over, signal))) throw ended(over);
    if (!(await allowed)) return undefined;
    if (!hasBegun) throw neverBegan(over.login, before || stderr.beginning.before);
    return { code, stdout: String(stdout.bytes), stderr: said, ...(before === "" ? {} : { greeting: before }) };
  } finally {
    signal.removeEventListener("abort", kill);
  }
}

/** ssh itself also exits with 255 when its connection ends, which is noticed a moment later. */
async function isEnding({ master: { lost }, context: { clock } }: Over, signal: AbortSignal): Promise<boolean> {
  if (!lost.aborted) await clock.sleep(endingMs, AbortSignal.any([lost, signal])).catch(() => signal.throwIfAborted());
  return lost.aborted;
}

/** Directly if the user is root; else the docker command on the host connects its input and output to the engine's socket. */
async function openSocket(over: Over, path: string, signal: AbortSignal): Promise<Duplex> {
  const { sessions, forwards, login } = over;
  const direct = login.user === "root" ? await forwards.open(path, signal) : undefined;
  if (direct) return direct;
  return await sessions.run(signal, async (leave) => {
    const program = start(over, dialArguments(path), true);
    const beginning = new Beginning();
    const failure = (code: number, said: string): Error | undefined =>
      code === 0 ? undefined : refused(over, path, afterMark(said).trim());
    const stream = new ProcessStream(program, failure, (chunk) => beginning.take(chunk));
    if (!(await isAllowed(program))) return undefined;
    sessions.kept.watch(stream);
    stream.on("close", leave);
    return stream;
  });
}

function refused({ login: { name } }: Over, path: string, said: string): BeltError {
  return new BeltError("engine.unreachable", `cannot open ${path} on ${name}: ${said || "the stream ended"}`, {
    hint: `Check that Docker Engine and its docker command are installed on ${name}`,
    retryable: true,
  });
}

/** Without what the process of the channel says: without its master, it complains of being no ssh of its own. */
function ended({ login: { name } }: Over): BeltError {
  return new BeltError("ssh.closed", `the connection to ${name} ended`, {
    hint: `Check that ${name} is still up, then run the same command again`,
    retryable: true,
  });
}
