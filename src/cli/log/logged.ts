import type { Emit } from "../../state/events.ts";
import { credentialsIn, hidingCredentials } from "../../util/credentials.ts";
import { messageOf } from "../../util/errors.ts";
import { isMissing } from "../../util/fs/files.ts";
import { visible } from "../../util/text/visible.ts";
import type { CliContext, Io } from "../context.ts";
import { exitCodeOf, exitCodes } from "../exit-code.ts";
import { say } from "../output.ts";
import { endOf, entryOf, type LogEntry } from "./entry.ts";
import { levels } from "./levels.ts";
import { listening } from "./listening.ts";
import { RunFile } from "./run-file.ts";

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
