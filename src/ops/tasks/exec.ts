import type { Readable } from "node:stream";
import { z } from "zod";
import type { EngineContext } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { Session } from "../../core/sessions.ts";
import type { TerminalStreams } from "../../ssh/connection.ts";
import { FrameSplitter } from "../../swarm/api/frames.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { waitFor } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { containerPath, enterTask, type NamedTask } from "./select.ts";

/** How a command runs in a container, and where its output goes. */
export interface TaskCommand {
  /** The program and its arguments; no shell reads them. */
  readonly argv: readonly string[];
  /** Variables in addition to the service's. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** `USER` or `USER:GROUP`; the service's by default. */
  readonly user?: string | undefined;
  readonly workdir?: string | undefined;
  /** Called once the command has started. */
  readonly onStart?: () => void;
  /** Called with each chunk as it arrives. If it returns a promise, the stream waits for it. */
  readonly onStdout?: (chunk: Buffer) => unknown;
  readonly onStderr?: (chunk: Buffer) => unknown;
}

/** A command in a running task. */
export interface TaskExecOptions extends TaskCommand {
  /** Without it, the command's input is empty. */
  readonly stdin?: Readable | undefined;
  /** Gives the command a terminal like this one, which is in raw mode meanwhile. All output then goes to `onStdout`. */
  readonly terminal?: Pick<TerminalStreams, "size" | "onResize" | "setRawMode" | "term"> | undefined;
}

/** How long a command may take to end after its signal, before it is killed: as long as a container by default. */
const graceMs = 10_000;
const answerMs = 30_000;

/** The engine holds back the first of these keys, and detaches after the last. Its default would swallow Ctrl-P. */
const detachKeys = "ctrl-^,ctrl-],ctrl-_,ctrl-@";

const stateSchema = z.object({ Running: z.boolean(), ExitCode: z.number().nullish(), Pid: z.number().nullish() });

/** Runs a command in the one running task that a name means; resolves with its exit code. An abort ends the command. */
export async function execInTask(
  context: EngineContext,
  swarm: OpenSwarm,
  { name, ...options }: TaskExecOptions & { readonly name: string },
  signal: AbortSignal,
): Promise<number> {
  if (options.argv.length === 0) throw new BeltError("usage.invalid", "no command was given to run");
  return await execIn(context, await enterTask(context, swarm, name, signal), options, signal);
}

/** The same for a task that was found, with the session of its machine. */
export async function execIn(
  context: EngineContext,
  { task, session }: { readonly task: NamedTask; readonly session: Session },
  options: TaskExecOptions,
  signal: AbortSignal,
): Promise<number> {
  const { clock } = context.deps;
  const { argv, stdin, terminal } = options;
  const { calls } = session;
  const size = terminal?.size();
  const screen = { Tty: terminal !== undefined, ...(size && { ConsoleSize: [size.rows, size.columns] }) };
  const request = {
    ...screen,
    Cmd: argv,
    Env: envList({ ...(terminal && { TERM: terminal.term }), ...options.env }),
    User: options.user,
    WorkingDir: options.workdir,
    AttachStdin: stdin !== undefined,
    AttachStdout: true,
    AttachStderr: true,
    DetachKeys: detachKeys,
  };
  const { Id } = await calls.create(`${containerPath(task)}/exec`, request, z.object({ Id: z.string() }), signal);
  const at = `/exec/${encodeURIComponent(Id)}`;
  // The stream outlives an abort, for what the command prints while it ends.
  const closed = new AbortController();
  const late = { ms: answerMs, what: `${task.nodeName} did not start the command` };
  const { body, input } = await withDeadline(late, clock, closed.signal, () =>
    calls.open({ method: "POST", path: `${at}/start`, body: screen, upgrade: true }, closed.signal),
  );
  const resize = resizer(terminal, (query) => calls.post(`${at}/resize?${query}`, undefined, closed.signal));
  const endInput = (): void => void input?.end();
  const stopResizing = terminal?.onResize(resize);
  const relayed = relay(body, terminal !== undefined, options);
  const exitCode = async (): Promise<number> => {
    const broken = await relayed;
    const wait = { ms: graceMs, what: `the output stream from ${task.name} closed, but the command did not exit` };
    const { ExitCode } = await waitFor({ clock }, wait, closed.signal, async (inner) => {
      const state = await calls.get(`${at}/json`, stateSchema, inner);
      return !state.Running && typeof state.ExitCode === "number" && state;
    }).catch((error: unknown) => {
      throw broken instanceof BeltError ? broken : error;
    });
    return ExitCode ?? 0;
  };
  try {
    options.onStart?.();
    terminal?.setRawMode(true);
    resize(); // engines before 23 ignore ConsoleSize
    // With a terminal, the engine would end the output together with the input.
    if (input) stdin?.on("error", endInput).pipe(input, { end: !terminal });
    return await untilAborted(exitCode(), signal);
  } catch (error) {
    // Interactive shells ignore TERM.
    const first = terminal ? "HUP" : "TERM";
    await endCommand(context, { session, task, at, first }, closed.signal).catch(() => {}); // its node may be gone
    if (signal.aborted) await Promise.race([relayed, clock.sleep(1000, closed.signal)]).catch(() => {});
    throw error;
  } finally {
    terminal?.setRawMode(false);
    stopResizing?.();
    if (input) stdin?.off("error", endInput).unpipe(input);
    closed.abort();
  }
}

/** Sends a terminal's size, one request at a time: a later one could overtake an earlier one, and leave the old size in place. */
export function resizer(terminal: TaskExecOptions["terminal"], send: (query: string) => Promise<unknown>): () => void {
  let queue = Promise.resolve();
  let sent = "";
  const sendLatest = async (): Promise<void> => {
    const size = terminal?.size();
    const query = size ? `h=${size.rows}&w=${size.columns}` : sent;
    if (query === sent) return;
    sent = query;
    await send(query).catch(() => {});
  };
  return () => {
    queue = queue.then(sendLatest);
  };
}

/** Variables as the engine takes them. */
export function envList(env: TaskCommand["env"] = {}): readonly string[] {
  return Object.entries(env).map(([key, value]) => `${key}=${value}`);
}

/**
 * Passes a container's output on until it ends. Resolves with the error that broke the stream, if any: it also breaks when a command ends
 * without having read its input.
 */
export async function relay(body: Readable, isRaw: boolean, { onStdout, onStderr }: TaskCommand): Promise<unknown> {
  const splitter = new FrameSplitter();
  const pass = async (chunk: Buffer): Promise<void> => {
    if (isRaw) return void (await onStdout?.(chunk));
    for (const { stream, data } of splitter.push(chunk)) await (stream === "stdout" ? onStdout : onStderr)?.(data);
  };
  const chunks = body[Symbol.asyncIterator]();
  for (;;) {
    const next = await chunks.next().catch((error: unknown) => ({ error }));
    if ("error" in next) {
      for (let rest = body.read(); rest !== null; rest = body.read()) await pass(rest); // what arrived before it broke
      return next.error;
    }
    if (next.done) return undefined;
    await pass(next.value);
  }
}

/** Settles with the work, or as soon as the signal aborts. */
export async function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  const abort = (): void => reject(signal.reason);
  if (signal.aborted) abort();
  signal.addEventListener("abort", abort, { once: true });
  return await Promise.race([work, promise]).finally(() => signal.removeEventListener("abort", abort));
}

/** Signals a process and its group, unless its number has passed to one outside of the container. */
const killScript = 'grep -qF "$3" "/proc/$2/cgroup" && { kill -s "$1" -- "-$2" || kill -s "$1" "$2"; }';

/** The Engine API cannot signal such a command, and leaves it running when its stream closes: so the host does it. */
async function endCommand(
  { deps: { clock } }: EngineContext,
  { session, task, at, first }: { session: Session; task: NamedTask; at: string; first: string },
  signal: AbortSignal,
): Promise<void> {
  const end = (name: string): Promise<unknown> => {
    let isSent = false;
    return waitFor({ clock }, { ms: graceMs, what: "the command did not end" }, signal, async (inner) => {
      const { Running, ExitCode, Pid } = await session.calls.get(`${at}/json`, stateSchema, inner);
      if (!Running) return typeof ExitCode === "number";
      if (isSent || !Pid || Pid <= 1) return false;
      const argv = ["sh", "-c", killScript, "sh", name, String(Pid), task.containerId];
      await session.connection.exec(argv, { sudo: true, signal: inner });
      isSent = true;
      return false;
    });
  };
  await end(first).catch(() => end("KILL"));
}
