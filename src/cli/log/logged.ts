import type { BeltEvent, Emit } from "../../state/events.ts";
import { Gathering } from "../../util/async/concurrency.ts";
import { credentialsIn, hidingCredentials } from "../../util/credentials.ts";
import { messageOf } from "../../util/errors.ts";
import { isMissing } from "../../util/fs/files.ts";
import type { LogFile } from "../../util/fs/log-folder.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visible } from "../../util/text/visible.ts";
import { durationText } from "../arguments/units.ts";
import type { CliContext, Io } from "../context.ts";
import { exitCodeOf, exitCodes } from "../exit-code.ts";
import { say } from "../output.ts";
import { errorJson, stackLines } from "../render/error.ts";
import { verifiedLine } from "../render/progress/plain-lines.ts";
import { failureText, sendingText, waitingText } from "../render/progress/texts.ts";
import { type Level, levels } from "./levels.ts";
import { listening } from "./listening.ts";

/** A command that leaves a log. */
export interface Logged {
  /** Its name in the table, such as `cluster update`. */
  readonly name: string;
  /** Whether it changes something without the cluster's lock. */
  readonly changes: boolean;
}

/**
 * Runs a command, and logs it in its cluster's folder if it takes the lock, changes something without it, or fails. With `--log-level`
 * or `--log-format`, standard error gets the same lines. A log that cannot be written is reported, and changes nothing else.
 */
export async function logged(
  { name, changes }: Logged,
  outer: CliContext,
  run: (context: CliContext) => Promise<number>,
): Promise<number> {
  const { io, globals } = outer;
  const file = new RunFile(outer, name);
  const format = lineFormat(io);
  let isAtWork = changes;
  const write = (entry: LogEntry, isLast = false): void => {
    const line = format(entry);
    file.add(line, isLast ? undefined : entry.level);
    if (globals.log !== undefined && levels[entry.level] >= levels[globals.log]) io.stderr.write(visible(line));
  };
  const info = (msg: string, fields = {}): void => write({ level: "info", time: io.clock.now(), msg, fields });
  const hear: Emit = (event) => {
    write(entryOf(event));
    if (event.event !== "started") return;
    isAtWork = true;
    // `down` removes the folder, and on a full disk it needs the space for its journal: its log is written only if it fails.
    if (event.command !== "down") file.begin();
  };
  const named = (cluster: string): void => {
    file.cluster = cluster;
  };
  const context: CliContext = {
    ...outer,
    library: listening(outer.library, hear, named),
    ...(globals.log === undefined ? {} : { say: info }),
  };
  const end = async (code: number, error?: unknown): Promise<void> => {
    write(endOf({ name, code, error, time: io.clock.now(), durationMs: io.waitedMs() }), true);
    if (error !== undefined || (isAtWork && (changes || code !== exitCodes.done))) file.begin();
    await file.close();
    if (file.fault === undefined || isMissing(file.fault)) return;
    say(context, `The log of this command is incomplete: ${messageOf(file.fault)}`);
  };
  info(`belt ${name}`, { command: name, version: await io.host.beltVersion() });
  try {
    const code = await run(context);
    await end(code);
    return code;
  } catch (thrown) {
    const error: unknown = outer.signal.aborted ? outer.signal.reason : thrown;
    await end(exitCodeOf(error), error);
    throw thrown;
  }
}

/** These fields hold names, and words of ours. All others may quote hosts and clouds. */
const ownFields = new Set(
  "event machine machines phase state effect cluster provider command nodes failed hostname".split(" "),
);

/** Turns entries into lines in pino's format, for the programs that read it. Credentials in them are hidden. */
export function lineFormat({ env, host }: Pick<Io, "env" | "host">): (entry: LogEntry) => string {
  const hide = hidingCredentials(credentialsIn(env));
  const hidden = (key: string, value: unknown): unknown =>
    typeof value === "string" && !ownFields.has(key) ? hide(value) : value;
  return ({ level, time, msg, fields }) => {
    const own = { level: levels[level], time, pid: host.pid, hostname: host.hostname };
    return `${JSON.stringify({ ...own, ...fields, msg }, hidden)}\n`;
  };
}

/** The most bytes of one log. Past three quarters of them, only warnings and errors are written. */
const mostBytes = 16 * 1024 * 1024;

/** How much of earlier runs is kept. */
const earlier = { files: 49, bytes: 16 * 1024 * 1024 };

/** The log of one run in its cluster's folder. Lines wait in memory until {@link RunFile.begin}. */
export class RunFile {
  readonly #context: Pick<CliContext, "io" | "library">;
  readonly #name: string;
  readonly #lines: Gathering<string>;
  #waiting: string[] | undefined = [];
  #opened: LogFile | undefined;
  #last = Promise.resolve();
  #bytes = 0;
  /** The cluster, once it is known. Without one, there is no log. */
  cluster: string | undefined;
  /** Why the log is missing or ends too early. */
  fault: unknown;

  constructor(context: Pick<CliContext, "io" | "library">, command: string) {
    this.#context = context;
    const at = new Date(context.io.clock.now()).toISOString().replace(/[-:]/g, "");
    this.#name = `${at}-${command.replaceAll(" ", "-")}.log`;
    this.#lines = new Gathering(async (lines) => {
      if (this.fault !== undefined || this.cluster === undefined) return;
      this.#opened ??= await this.#open(this.cluster);
      await this.#opened.append(lines.join(""));
    });
  }

  /** Without a level, the line is written even if the log is full. */
  add(line: string, level?: Level): void {
    this.#bytes += Buffer.byteLength(line);
    if (level !== undefined && this.#bytes > (levels[level] >= levels.warn ? mostBytes : mostBytes * 0.75)) return;
    if (this.#waiting) this.#waiting.push(line);
    else this.#write([line]);
  }

  /** Writes what was added, and from now on each line at once. */
  begin(): void {
    if (!this.#waiting) return;
    const lines = this.#waiting;
    this.#waiting = undefined;
    this.#write(lines);
  }

  /** Resolves once all lines are in the file. */
  async close(): Promise<void> {
    await this.#last;
    await this.#opened?.close().catch(() => {});
  }

  #write(lines: readonly string[]): void {
    this.#last = this.#lines.add(lines).catch((error: unknown) => {
      this.fault ??= error;
    });
  }

  async #open(cluster: string): Promise<LogFile> {
    const { clusterFolder } = await import("../../state/home/home.ts");
    const { log } = clusterFolder({ path: await this.#context.library.home() }, cluster);
    return await this.#context.io.host.openLog(log, this.#name, earlier);
  }
}

/** One line of a log, before it is written. */
export interface LogEntry {
  readonly level: Level;
  /** In milliseconds since the epoch. */
  readonly time: number;
  readonly msg: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** An event as a line: all its fields, and a sentence. */
export function entryOf(event: BeltEvent): LogEntry {
  const { at: time, ...fields } = event;
  const [level, msg] = describe(event);
  return { level, time, msg, fields };
}

/** The last line: how the command ended, with the error if it was thrown. */
export function endOf({ name, code, error, time, durationMs }: End): LogEntry {
  const isMild = code === exitCodes.partial || code === exitCodes.interrupted;
  const level = code === exitCodes.done ? "info" : isMild ? "warn" : "error";
  const msg = `belt ${name} ended after ${durationText(durationMs)} with exit code ${code}`;
  const fields = { exitCode: code, durationMs: Math.round(durationMs) };
  if (error === undefined) return { level, time, msg, fields };
  const all = error instanceof AggregateError ? error.errors : [error];
  const err = { ...errorJson(error), message: all.map(messageOf).join("\n"), stack: stackLines(error).join("\n") };
  return { level, time, msg: `${msg}: ${err.message}`, fields: { ...fields, err } };
}

interface End {
  readonly name: string;
  readonly code: number;
  readonly error: unknown;
  readonly time: number;
  readonly durationMs: number;
}

function describe(event: BeltEvent): readonly [Level, string] {
  switch (event.event) {
    case "started":
      return ["info", `cluster ${event.cluster} on ${event.provider}, from ${event.source}`];
    case "phase-started":
      return ["debug", `${event.machine}: ${event.phase} ...`];
    case "phase-finished": {
      const detail = event.detail === undefined ? "" : ` (${event.detail})`;
      return [event.effect === "changed" ? "info" : "debug", `${event.machine}: ${event.phase} done${detail}`];
    }
    case "phase-failed":
      return ["error", `${event.machine}: failed ${failureText(event)}`];
    case "machine-state":
      return ["debug", `${event.machine}: ${event.state}`];
    case "waiting":
      return ["warn", `${event.machine} ${waitingText(event)}`];
    case "sending":
      return ["debug", `${event.machine}: ${sendingText(event)}`];
    case "machine-ready":
      return ["info", `${event.machine}: ready`];
    case "machine-removed":
      return ["info", `${event.machine}: ${event.released ? "released" : "removed"}`];
    case "work-started":
      return ["info", `${event.work} ...`];
    case "work-finished":
      return ["info", `${event.work}: done`];
    case "file-changed":
      return ["info", `${event.path}: written`];
    case "note":
      return ["info", event.machine === undefined ? event.message : `${event.machine}: ${event.message}`];
    case "verified":
      return ["info", verifiedLine(event.nodes)];
    case "finished":
      return finishedText(event);
  }
}

function finishedText({ outcome, failed }: Extract<BeltEvent, { event: "finished" }>): readonly [Level, string] {
  const level = outcome === "failed" ? "error" : outcome === "done" || outcome === "unchanged" ? "info" : "warn";
  return [level, `finished: ${outcome}${failed.length === 0 ? "" : ` (${compressNames(failed)})`}`];
}
