import type { Duplex, Readable } from "node:stream";
import type { ClusterOpener, Workspace } from "../api/workspace.ts";
import type { Prompts } from "../api/workspace-on.ts";
import type { TerminalStreams } from "../ssh/connection.ts";
import type { Clock } from "../util/async/clock.ts";
import type { LogBounds, LogFile } from "../util/fs/log-folder.ts";
import type { ServedSocket } from "../util/net/unix-socket.ts";
import type { Decode } from "../util/text/decode.ts";
import type { Held } from "./host/interrupts.ts";
import type { Level } from "./log/levels.ts";
import type { Paint } from "./render/paint.ts";

/** The program's environment. All access to the process, the terminal and the host goes through here. */
export interface Io {
  readonly stdin: Readable;
  readonly stdout: NodeJS.WritableStream;
  readonly stderr: NodeJS.WritableStream;
  /** Which of the three are terminals. */
  readonly terminal: { readonly stdin: boolean; readonly stdout: boolean; readonly stderr: boolean };
  /** Whether standard input is a pipe, or a file that is not empty. It is not read for that. */
  isInputPiped(): boolean;
  /** Whether another process group has the terminal, as under `timeout`. Setting its mode would then stop this process. */
  isInBackground(): boolean;
  /** Whether the command was typed at a shell's prompt, and not started by a script. */
  isTyped(): boolean;
  /** Standard error and standard output as drawable streams; absent unless standard error is a terminal. */
  readonly screen: { readonly drawn: NodeJS.WriteStream; readonly other: NodeJS.WriteStream } | undefined;
  /** The characters of a line of standard output; `undefined` unless it is a terminal. */
  readonly columns: number | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  readonly clock: Clock;
  /** Like the clock's `sleep`, for a report beside the work: it does not keep the program running. */
  sleepInBackground(ms: number, signal: AbortSignal): Promise<void>;
  /** How long the user has waited, in milliseconds: since the program was started, without the time that he took for answers. */
  waitedMs(): number;
  /** The terminal for interactive sessions. */
  readonly streams: TerminalStreams;
  /** Aborts at the first Ctrl-C (or SIGTERM), with a BeltError `interrupted`. */
  readonly interrupted: AbortSignal;
  /** Aborts when the reader of standard output has closed it. */
  readonly outputClosed: AbortSignal;
  /** Leaves Ctrl-C to a child program or the remote side until disposed; it also aborts the signal that this returns. */
  holdInterrupts(): Held;
  /** Asks on standard error and reads one line; `undefined` at the end of input. */
  ask(question: string, signal: AbortSignal): Promise<string | undefined>;
  /** The same, without showing what is typed. */
  askHidden(question: string, signal: AbortSignal): Promise<string | undefined>;
  readonly host: Host;
  /** What the commands work with; its parts are loaded at first use, since help and version need none of them. */
  readonly library: Library;
  /** Lets the process end. */
  close(): void;
}

/** What some commands need from this host. */
export interface Host {
  readonly uid: number;
  readonly pid: number;
  readonly hostname: string;
  readonly platform: string;
  readonly nodeVersion: string;
  /** The words that start this program, for a script that runs it later. */
  readonly ownCommand: readonly string[];
  /** The version of this package. */
  beltVersion(): Promise<string>;
  /** The first program of this name on PATH, as an absolute path. */
  findProgram(name: string): Promise<string | undefined>;
  /** Runs a program on our own stdin, stdout and stderr; resolves with its exit code. */
  runAttached(argv: readonly string[], env: Readonly<Record<string, string | undefined>>): Promise<number>;
  /** Runs a program without input, passing its output on as it arrives. */
  runStreaming(
    argv: readonly string[],
    env: Readonly<Record<string, string | undefined>>,
    output: { readonly onStdout: (chunk: Buffer) => void; readonly onStderr: (chunk: Buffer) => void },
    signal: AbortSignal,
  ): Promise<number>;
  /** Listens on a unix socket in a new folder that only this user can enter; removed when disposed, and at exit. */
  serveSocket(onConnection: (socket: Duplex) => void): Promise<ServedSocket>;
  /** Has the user's browser open an address; `false` if there is none to start, or it has failed at once. */
  openInBrowser(url: string): Promise<boolean>;
  /** Whether a TCP connection to an address can be made from here; decided within seconds. */
  answersAt(address: string, port: number, signal: AbortSignal): Promise<boolean>;
  /** `mode` is 0644 unless given. */
  writeFile(path: string, text: string, mode?: number): Promise<void>;
  /** Creates a folder and its parents. */
  makeFolder(path: string): Promise<void>;
  /** Opens a new log in a folder whose parent exists, and removes old ones. Only this user can read it. */
  openLog(folder: string, name: string, bounds: LogBounds): Promise<LogFile>;
  /** The names of the logs in a folder, the newest first; none if it does not exist. */
  logsIn(folder: string): Promise<readonly string[]>;
  /** `decode` is for files that people save. */
  readText(path: string, decode?: Decode): Promise<string | undefined>;
  exists(path: string): Promise<boolean>;
}

/** The options that every command takes. */
export interface Globals {
  readonly cluster: string | undefined;
  /** Ranges given with `--host`. */
  readonly hosts: readonly string[];
  /** The third-party providers whose code may run in its current state, given with `--trust-provider`. */
  readonly trust: readonly string[];
  /** Whether a `.belt` that came from elsewhere may be used, given with `--trust-folder`. */
  readonly trustFolder: boolean;
  readonly json: boolean;
  readonly yes: boolean;
  /** Whether `--dry-run` was given: nothing is asked, and nothing may be changed. */
  readonly dryRun: boolean;
  readonly debug: boolean;
  /** The file of `--trace`, for the commands that have it. */
  readonly traceFile: string | undefined;
  /** With `--log-level` or `--log-format`: standard error gets the lines of the log from this level up, and nothing else. */
  readonly log: Level | undefined;
}

/** What a running command works with. */
export interface CliContext {
  readonly io: Io;
  readonly globals: Globals;
  readonly library: Library;
  readonly signal: AbortSignal;
  /** Whether the last of the JSON lines was printed: nothing may follow it, not even an error. */
  readonly jsonEnd: { isPrinted: boolean };
  /** In a dry run, what is printed at its end: see `wouldDo`. */
  readonly dryRunResult?: { would?: string | ((context: CliContext) => void) };
  /** Takes messages for the user, if standard error is for the lines of the log. */
  readonly say?: (text: string) => void;
  /** Ends the lines that say what a silent command waits for: something else has the output from now on. */
  readonly endHeartbeat?: () => void;
  /** Styles for standard output and standard error; plain where color is off. */
  readonly paint: { readonly stdout: Paint; readonly stderr: Paint };
}

/** The library as the commands get it. */
export interface Library extends Workspace, ClusterOpener {
  /** The same library, able to ask the user, and with the user's answer timeout. */
  trusting(prompts: Prompts, answerTimeoutMs?: number, lockWaitMs?: number, allowOutage?: boolean): Library;
}
