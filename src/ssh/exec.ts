import { constants } from "node:os";
import { Readable } from "node:stream";
import type { ClientChannel } from "ssh2";
import { noLongerNeeded } from "../util/async/clock.ts";
import { BeltError, isBeltError } from "../util/errors.ts";
import { quoteCommand } from "../util/process/shell.ts";
import { BoundedBytes } from "../util/text/bounded-bytes.ts";
import { exitOf, openSession } from "./channels.ts";
import type { ExecOptions, ExecResult } from "./connection.ts";
import { connectionClosed } from "./failures.ts";
import { abandon, bounded, type Link } from "./link.ts";
import { Beginning, markedLine, neverBegan } from "./login-shell.ts";

/** How long a command may take by default. */
export const DEFAULT_DEADLINE_MS = 60_000;
/** How much of each output stream of a command is collected. */
export const MAX_COLLECTED_BYTES = 8 * 1024 ** 2;
/** How long to wait for the end of the output after a command has ended, while nothing more arrives. */
export const LATE_OUTPUT_MS = 5000;

/**
 * Runs a command on a machine and waits until it ends. If it is given up, it gets a TERM signal if its input is still open, and
 * its channel is closed; the rest is up to sshd.
 *
 * @throws BeltError `ssh.closed` if the connection ends first, `ssh.deadline` if the time runs out first, `ssh.too-much` for more
 * output than is collected, `ssh.command-failed` if the login shell runs no commands.
 */
export async function execute(link: Link, argv: readonly string[], options: ExecOptions): Promise<ExecResult> {
  const line = markedLine(commandArguments(link.target, argv, options.sudo === true));
  const deadline = {
    ms: options.deadlineMs ?? DEFAULT_DEADLINE_MS,
    isExact: options.deadlineMs !== undefined && !options.mayWaitLonger,
    what: `${link.target.name}: ${summary(argv)} did not finish`,
    code: "ssh.deadline",
    hint: `Check what ${link.target.name} is busy with: belt ssh ${link.target.name}`,
    signal: options.signal,
  } as const;
  return await bounded(link, deadline, async (signal) => {
    const channel = await openSession(link, (done) => link.client.exec(line, done), signal);
    return await runToEnd(channel, { link, argv, options, signal });
  }).catch((error: unknown) => {
    // It may keep sending anyway. Closed any earlier, the lost connection would overtake the error.
    if (isBeltError(error, "ssh.too-much")) link.close();
    throw error;
  });
}

/** A command's arguments, after `sudo -n --` if root is required and the user is not root. */
export function commandArguments(
  { user }: { readonly user: string },
  argv: readonly string[],
  sudo: boolean,
): readonly string[] {
  if (argv.length === 0 || argv.some((arg) => arg.includes("\0")))
    throw new BeltError("usage.invalid", "the command is empty, or one of its arguments contains a NUL character");
  return sudo && user !== "root" ? ["sudo", "-n", "--", ...argv] : argv;
}

/**
 * Waits until a command's channel closes after all its output, and returns the exit code as a shell does: 128 plus the signal's
 * number if a signal ended the command. If the command has ended but its output has not, a period of silence counts as the end.
 *
 * @throws BeltError `ssh.closed` if there is neither: the connection ended, not the command.
 */
export async function endOfCommand(channel: ClientChannel, link: Link): Promise<number> {
  const over = new AbortController();
  const closed = Promise.all([endOf(channel), endOf(channel.stderr)]).then(([how]) => how);
  const silent = silenceAfterExit(channel, link, over.signal);
  const [code, signalName] = await Promise.race([closed, silent]).finally(() => over.abort(noLongerNeeded));
  if (typeof code === "number") return code;
  if (typeof signalName !== "string") throw connectionClosed(link.target, new Error("no exit code received"));
  const number = Object.entries(constants.signals).find(([name]) => name === signalName)?.[1];
  return 128 + (number ?? 0);
}

/** How a command ended, once nothing more has arrived for a while after that. Never resolves if `over` has aborted. */
function silenceAfterExit(channel: ClientChannel, link: Link, over: AbortSignal): Promise<readonly unknown[]> {
  return new Promise((resolve) => {
    exitOf(channel).then(async (how) => {
      let seen = true;
      const see = (): void => {
        seen = true;
      };
      for (const stream of [channel, channel.stderr]) stream.on("data", see);
      try {
        while (seen) {
          seen = channel.readableLength + channel.stderr.readableLength > 0; // held back by its reader
          await link.clock.sleep(LATE_OUTPUT_MS, over);
        }
        abandon(channel);
        resolve(how);
      } catch {
        // it was closed normally
      }
    });
  });
}

/** The error for a command that printed more than is collected. */
export function tooMuch(name: string, argv: readonly string[]): BeltError {
  const most = `${MAX_COLLECTED_BYTES / 1024 ** 2} MiB`;
  return new BeltError("ssh.too-much", `${name}: ${summary(argv)} printed more than ${most}`, {
    hint: `Check what ${name} prints: belt ssh ${name}`,
  });
}

interface Run {
  readonly link: Link;
  readonly argv: readonly string[];
  readonly options: ExecOptions;
  readonly signal: AbortSignal;
}

function runToEnd(channel: ClientChannel, run: Run): Promise<ExecResult> {
  const { promise, resolve, reject } = Promise.withResolvers<ExecResult>();
  const { options, signal } = run;
  const giveUp = (reason: unknown): void => {
    reject(reason);
    channel.signal("TERM");
    abandon(channel);
  };
  const overflow = (): void => giveUp(tooMuch(run.link.target.name, run.argv));
  const collect = options.collect !== false;
  const stdout = tap(channel, { collect, onChunk: options.onStdout, giveUp, overflow });
  const stderr = tap(channel.stderr, { collect, onChunk: options.onStderr, giveUp, overflow });
  let stopFeeding = (): void => {};
  let isOver = false;
  const start = (): void => {
    if (!isOver) stopFeeding = feed(channel, options.stdin, giveUp);
  };
  if (options.beforeInput) options.beforeInput().then(start, giveUp);
  else start();
  const aborted = (): void => giveUp(signal.reason);
  signal.addEventListener("abort", aborted, { once: true });
  endOfCommand(channel, run.link)
    .then(async (code) => {
      await Promise.all([stdout.idle(), stderr.idle()]);
      const { hasBegun, before } = stdout.beginning;
      if (!hasBegun) throw neverBegan(run.link.target, before || stderr.beginning.before);
      const greeting = before === "" ? {} : { greeting: before };
      resolve({ code, stdout: String(stdout.bytes), stderr: String(stderr.bytes), ...greeting });
    })
    .catch(reject);
  return promise.finally(() => {
    isOver = true;
    signal.removeEventListener("abort", aborted);
    stopFeeding();
  });
}

interface Tap {
  readonly collect: boolean;
  readonly onChunk: ((chunk: Buffer) => unknown) | undefined;
  readonly giveUp: (reason: unknown) => void;
  /** Called when there is more output than is collected. */
  readonly overflow: () => void;
}

interface Tapped {
  readonly beginning: Beginning;
  readonly bytes: BoundedBytes;
  /** Waits for the callback's last promise, because a paused stream may still report its end. */
  readonly idle: () => Promise<unknown>;
}

/** Passes on a command's output, and pauses the stream while the callback's promise is pending. */
export function tap(stream: Readable, { collect, onChunk, giveUp, overflow }: Tap): Tapped {
  const bytes = new BoundedBytes(MAX_COLLECTED_BYTES);
  const beginning = new Beginning();
  let busy: Promise<unknown> = Promise.resolve();
  stream.on("data", (received: Buffer) => {
    const chunk = beginning.take(received);
    if (beginning.isEndless || (chunk && collect && !bytes.push(chunk))) return overflow();
    if (!chunk) return;
    try {
      const pending = onChunk?.(chunk);
      if (!(pending instanceof Promise)) return;
      stream.pause();
      busy = pending.then(() => stream.resume(), giveUp);
    } catch (error) {
      giveUp(error);
    }
  });
  return { beginning, bytes, idle: () => busy };
}

/** Sends the command its input, or its end at once if there is none; returns a function that detaches the input. */
function feed(channel: ClientChannel, stdin: ExecOptions["stdin"], giveUp: (reason: unknown) => void): () => void {
  if (!(stdin instanceof Readable)) {
    channel.end(stdin);
    return () => {};
  }
  stdin.on("error", giveUp);
  stdin.pipe(channel);
  return () => {
    stdin.off("error", giveUp);
    stdin.unpipe(channel);
  };
}

/** The arguments of a stream's `close` event. On a channel, ssh2 emits it after the last data, with the way the command ended. */
function endOf(stream: Readable): Promise<readonly unknown[]> {
  return new Promise((resolve) => {
    stream.once("close", (...how: unknown[]) => resolve(how));
  });
}

/** The beginning of a command, for messages. */
function summary(argv: readonly string[]): string {
  const line = quoteCommand(argv);
  return line.length > 60 ? `${line.slice(0, 60)}…` : line;
}
