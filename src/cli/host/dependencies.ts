import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isatty } from "node:tty";
import type { TerminalStreams } from "../../ssh/connection.ts";
import { systemClock } from "../../util/async/clock.ts";
import { surroundings } from "../../util/process/surroundings.ts";
import type { Host, Io } from "../context.ts";
import { exitCodes } from "../exit-code.ts";
import { createInterrupts, type Interrupts } from "./interrupts.ts";
import { realLibrary, realParts } from "./real-library.ts";

/**
 * The real environment: the process, its streams and signals, this host, and the library on top of them.
 *
 * @param umask for files written by programs that belt runs for the user, such as `docker` and `scp`.
 */
export function realIo(umask = process.umask()): Io {
  const { stdout, stderr, env } = process;
  const own = surroundings();

  const interrupts = listenForSignals();
  const terminal = { stdin: isatty(0), stdout: isatty(1), stderr: isatty(2) };
  let stdinUsed = false;
  // Reading the property process.stdin opens it: a command that reads no input must not.
  const stdin = (): typeof process.stdin => {
    stdinUsed = true;
    return process.stdin;
  };

  let answeringMs = 0;
  const timed = async <T>(answer: Promise<T>): Promise<T> => {
    const from = systemClock.elapsed();
    return await answer.finally(() => {
      answeringMs += systemClock.elapsed() - from;
    });
  };
  return {
    get stdin() {
      return stdin();
    },
    stdout,
    stderr,
    terminal,
    isInputPiped: () => {
      const input = process.getBuiltinModule("node:fs").fstatSync(0);
      return input.isFIFO() || (input.isFile() && input.size > 0);
    },
    isInBackground,
    isTyped,
    // Some programs create terminals without a width, which cannot be drawn on.
    screen:
      terminal.stderr && stderr.columns > 0 && env["TERM"] !== "dumb" ? { drawn: stderr, other: stdout } : undefined,
    columns: terminal.stdout && stdout.columns > 0 ? stdout.columns : undefined,
    env,
    cwd: own.cwd,
    clock: systemClock,
    sleepInBackground: (ms, signal) => delay(ms, undefined, { signal, ref: false }),
    waitedMs: () => systemClock.elapsed() - answeringMs, // Node counts from the start of the process
    get streams() {
      return terminalStreams(stdin(), terminal.stdin && terminal.stdout);
    },
    interrupted: interrupts.signal,
    outputClosed: watchOutputs(),
    holdInterrupts: () => interrupts.hold(),
    ask: async (question, signal) => {
      const { askLine } = await import("../../util/process/ask.ts");
      return await timed(askLine({ input: stdin(), output: stderr }, question, signal));
    },
    askHidden: async (question, signal) => {
      const { askHidden } = await import("../../util/process/ask.ts");
      const setRawMode = (raw: boolean): void => void stdin().setRawMode(raw);
      return await timed(askHidden({ input: stdin(), output: stderr, setRawMode }, question, signal));
    },
    host: realHost(own, umask),
    library: realLibrary({ ...own, clock: systemClock, random: Math.random, refusedLogins: new Map() }, (clock) =>
      realParts({ clock, env }),
    ),
    close: () => {
      if (!stdinUsed) return;
      process.stdin.pause();
      // A file, such as /dev/null, does not keep the process alive.
      if ("unref" in process.stdin) process.stdin.unref();
    },
  };
}

/** The fields of /proc/PID/stat from the third on, as in proc(5); none without /proc, as on macOS. */
function ownStat(): readonly string[] {
  const fs = process.getBuiltinModule("node:fs");
  const stat = fs.existsSync("/proc/self/stat") ? fs.readFileSync("/proc/self/stat", "utf8") : "";
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

function isInBackground(): boolean {
  const [, , group, , , foreground] = ownStat();
  return Number(foreground) > 0 && foreground !== group;
}

/** An interactive shell gives each command its own process group, and a script does not. The leader of a session has no shell above it. */
function isTyped(): boolean {
  const [, , , session] = ownStat();
  try {
    return Number(session) !== process.pid && process.kill(-process.pid, 0);
  } catch {
    return false; // there is no such group
  }
}

function listenForSignals(): Interrupts {
  const interrupts = createInterrupts({
    say: (text) => process.stderr.write(text),
    exit: (code) => process.exit(code),
  });
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, () => interrupts.receive(name));
  return interrupts;
}

/**
 * A reader that closes early, such as `head`, is not an error: later output is discarded. A full disk behind standard output
 * does not stop the work either: it is reported once, and the command exits as failed.
 */
function watchOutputs(): AbortSignal {
  const controller = new AbortController();
  process.stderr.on("error", () => {}); // there is nowhere left to report it
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    const isFirst = !controller.signal.aborted;
    controller.abort(error);
    if (!isFirst || error.code === "EPIPE" || error.code === "EIO") return;
    process.once("exit", () => {
      process.exitCode ||= exitCodes.failed;
    });
    process.stderr.write(`belt: cannot write to standard output: ${error.message}\n`);
  });
  return controller.signal;
}

/** This process's terminal for an interactive session. */
function terminalStreams(stdin: NodeJS.ReadStream, isTerminal: boolean): TerminalStreams {
  const { stdout, stderr, env } = process;
  return {
    stdin,
    stdout,
    stderr,
    size: () => (isTerminal ? { columns: stdout.columns, rows: stdout.rows } : undefined),
    onResize: (listener) => {
      stdout.on("resize", listener);
      return () => stdout.off("resize", listener);
    },
    setRawMode: (raw) => {
      if (isTerminal) stdin.setRawMode(raw);
    },
    term: env["TERM"] ?? "xterm",
  };
}

/** This host. Its parts are loaded at first use, since help needs none of them. */
function realHost({ uid, pid, hostname, platform, env }: ReturnType<typeof surroundings>, umask: number): Host {
  const folders = (env["PATH"] ?? "").split(path.delimiter).filter((folder) => folder !== "");
  return {
    uid,
    pid,
    hostname,
    platform,
    nodeVersion: process.version,
    ownCommand: [process.execPath, process.argv[1] ?? ""],
    beltVersion: async () => (await import("../../util/own-files.ts")).version,
    findProgram: async (name) => (await import("../../util/fs/host-files.ts")).findProgram(name, folders),
    runAttached: async (argv, env) =>
      (await import("../../util/process/child-processes.ts")).runAttached({ argv, env, umask }),
    runStreaming: async (argv, env, output, signal) =>
      (await import("../../util/process/child-processes.ts")).runStreaming({ argv, env, umask }, output, signal),
    serveSocket: async (onConnection) => (await import("../../util/net/unix-socket.ts")).serveUnixSocket(onConnection),
    openInBrowser: async (url) =>
      (await import("../../util/process/browser.ts")).openInBrowser(url, { platform, env, umask }),
    answersAt: async (address, port, signal) =>
      (await import("../../util/net/answering.ts")).answersAt(address, port, signal),
    writeFile: async (file, text, mode) => (await import("../../util/fs/files.ts")).writeOutputFile(file, text, mode),
    makeFolder: async (folder) => (await import("../../util/fs/files.ts")).makeFolder(folder),
    openLog: async (...args) => (await import("../../util/fs/log-folder.ts")).openLog(...args),
    logsIn: async (folder) => (await import("../../util/fs/log-folder.ts")).logsIn(folder),
    readText: async (file, decode) =>
      (await import("../../util/process/this-host.ts")).readTextIfReadable(file, decode),
    exists: async (file) => (await import("../../util/fs/host-files.ts")).pathExists(file),
  };
}
