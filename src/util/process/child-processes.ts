import { spawn } from "node:child_process";
import { constants } from "node:os";
import type { Readable, Writable } from "node:stream";
import { BeltError } from "../errors.ts";

/** A program to run for the user, with its complete environment. */
export interface AttachedProgram {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** For the files that it creates; our own by default. */
  readonly umask?: number;
}

/**
 * Runs a program on our own stdin, stdout and stderr, so that it can use the terminal. Resolves with its exit code as a shell
 * reports it: 128 plus the signal's number if a signal ended it. A TERM signal to us is passed on.
 */
export function runAttached({ argv, env, umask }: AttachedProgram): Promise<number> {
  const [file = "", ...rest] = argv;
  const child = withUmask(umask, () => spawn(file, rest, { env, stdio: "inherit" }));
  const passOn = (signal: NodeJS.Signals): void => void child.kill(signal);
  process.on("SIGTERM", passOn).on("SIGHUP", passOn);
  return exitOf(file, child).finally(() => process.off("SIGTERM", passOn).off("SIGHUP", passOn));
}

/** Runs a program without input and passes its output on as it arrives; an abort ends it. Resolves like {@link runAttached}. */
export function runStreaming(
  { argv, env, umask }: AttachedProgram,
  output: { readonly onStdout: (chunk: Buffer) => void; readonly onStderr: (chunk: Buffer) => void },
  signal: AbortSignal,
): Promise<number> {
  const [file = "", ...rest] = argv;
  const child = withUmask(umask, () => spawn(file, rest, { env, stdio: ["ignore", "pipe", "pipe"], signal }));
  child.stdout.on("data", output.onStdout);
  child.stderr.on("data", output.onStderr);
  return exitOf(file, child, signal);
}

/** Starts a program that may outlive us, such as a browser. Resolves like {@link runAttached}, but does not keep us running. */
export function runDetached({ argv, env, umask }: AttachedProgram): Promise<number> {
  const [file = "", ...rest] = argv;
  const child = withUmask(umask, () => spawn(file, rest, { env, stdio: "ignore", detached: true }));
  child.unref();
  return exitOf(file, child);
}

/** A new process inherits our current umask; Node.js has no other way to set it. */
function withUmask<T>(umask: number | undefined, start: () => T): T {
  if (umask === undefined) return start();
  const own = process.umask(umask);
  try {
    return start();
  } finally {
    process.umask(own);
  }
}

/** The exit code as a shell reports it. Rejects if the program could not be started, or was aborted. */
function exitOf(file: string, child: ReturnType<typeof spawn>, signal?: AbortSignal): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on("error", (cause) => {
      reject(signal?.aborted ? signal.reason : new BeltError("internal", `cannot run ${file}`, { cause }));
    });
    child.on("close", (code, ended) => resolve(code ?? 128 + (ended === null ? 0 : constants.signals[ended])));
  });
}

/** A program on this host, with its streams. */
export interface PipedProcess {
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
  /** Its exit code, or 128 plus the signal's number if a signal ended it. Rejects if it could not be started. */
  readonly ended: Promise<number>;
  /** Kills it and its child processes at once: ssh may ignore a gentler signal until something else wakes it. */
  kill(): void;
}

/** The program's arguments, and its complete environment (this process's own by default). */
export interface PipedProgram {
  readonly argv: readonly string[];
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
}

/** Starts a program in its own session, so that it has no terminal for questions and does not receive our Ctrl-C. */
export function startPiped({ argv, env }: PipedProgram): PipedProcess {
  const [file = "", ...rest] = argv;
  const child = spawn(file, rest, { stdio: ["pipe", "pipe", "pipe"], detached: true, ...(env ? { env } : {}) });
  const ended = exitOf(file, child);
  ended.catch(() => {}); // whoever waits for it handles it
  child.stdin.on("error", () => {}); // a program may end without reading its input
  return {
    stdin: child.stdin,
    stdout: child.stdout,
    stderr: child.stderr,
    ended,
    kill: () => killGroup(child.pid, child.exitCode !== null || child.signalCode !== null),
  };
}

function killGroup(pid: number | undefined, isOver: boolean): void {
  if (pid === undefined || isOver) return;
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // it has just ended
  }
}
