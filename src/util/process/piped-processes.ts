import { spawn } from "node:child_process";
import { constants } from "node:os";
import type { Readable, Writable } from "node:stream";
import { BeltError } from "../errors.ts";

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
  const ended = new Promise<number>((resolve, reject) => {
    child.on("error", (cause) => reject(new BeltError("internal", `cannot run ${file}`, { cause })));
    child.on("close", (code, signal) => resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal])));
  });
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
