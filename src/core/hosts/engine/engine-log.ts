import type { Connection } from "../../../ssh/connection.ts";
import { runScript } from "../steps/script.ts";
import { journalCommand } from "./engine-unit.ts";

/** What the log of an engine that does not start tells of the reason. */
export interface LastLog {
  /** What happened, in one line. */
  readonly text: string;
  /** Whether it is the state of the swarm that the engine cannot use. */
  readonly isAboutSwarm: boolean;
}

/** Reads why an engine did not start. @throws BeltError `ssh.*` */
export async function readLastLog(connection: Connection, signal: AbortSignal): Promise<LastLog> {
  const { output } = await runScript(
    connection,
    { title: "read the engine's log", readOnly: true, text: journalCommand },
    signal,
  );
  return lastLog(output);
}

/** A line with which the engine ends. The first line of a panic may only refer to the log entry before it. */
const end =
  /^panic: (?!\(\*logrus)|^fatal error: |^failed to start daemon|^unable to configure the Docker daemon|\blevel=(fatal|panic)\b/;

/** A line of the trace that follows a panic. */
const frame = /^(goroutine \d+ |created by |\[signal |panic: \(\*logrus|\S+\(.*\)$|\S+\.go:\d+( |$))/;

/** The line with which an engine ended; or else its last distinct ones, without info and debug messages. Pure. */
export function lastLog(log: string): LastLog {
  const lines = log.split("\n").map((line) => line.trim());
  const telling = lines.filter((line) => line !== "" && !frame.test(line) && !/\blevel=(info|debug)\b/.test(line));
  const last = telling.at(-1) ?? "";
  if (!end.test(last))
    return { text: [...new Set(telling.map(messageIn))].slice(-3).join("; ") || "no output", isAboutSwarm: false };
  const trace = lines.slice(lines.lastIndexOf(last) + 1);
  const isAboutSwarm = /starting cluster component/i.test(last) || trace.some((line) => line.includes("/swarmkit/"));
  return { text: messageIn(last), isAboutSwarm };
}

/** The message of a log entry, with its error: `time="…" level=error msg="no start" error="no disk"` is `no start: no disk`. */
function messageIn(line: string): string {
  if (!/^time=\S+ level=/.test(line)) return line;
  const parts = ["msg", "error"].flatMap(
    (key) => new RegExp(` ${key}=("(?:[^"\\\\]|\\\\.)*"|\\S+)`).exec(line)?.[1] ?? [],
  );
  return parts.map((part) => part.replace(/^"|"$/g, "").replaceAll(/\\(.)/g, "$1")).join(": ");
}
