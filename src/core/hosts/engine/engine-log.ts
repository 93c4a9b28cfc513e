import type { Connection } from "../../../ssh/connection.ts";
import { runScript } from "../steps/script.ts";

/**
 * Shell functions for all who read the log of `docker` or `containerd`. `run_log` prints only what the unit's latest start has written;
 * the journal may know a short-lived process only by its ID. `last_words` prints the input of {@link lastLog}: the end of that log, up
 * to the first trace of a panic, and how the unit ended. It gives a start that systemd is repeating five seconds to fail too.
 */
export const logFunctions = `
run_log() (
  of=$1; shift
  journalctl -b -q -o cat --no-pager "$@" "_SYSTEMD_INVOCATION_ID=$(systemctl show --value -p InvocationID $of)" \\
    + "_PID=$(systemctl show --value -p ExecMainPID $of)" SYSLOG_IDENTIFIER=dockerd SYSLOG_IDENTIFIER=containerd 2>/dev/null
)
last_words() (
  if [ "$(systemctl show --value -p Result $1.socket)" = resources ]; then
    echo "ended: $1.socket cannot listen on one of its addresses"; exit
  fi
  is() { echo "$state" | sed -n "s/^$1=//p"; }
  for _ in $(seq 20); do
    state=$(systemctl show -p SubState,NRestarts,Result,ExecMainCode,ExecMainStatus $1)
    case $(is NRestarts):$(is SubState) in [1-9]*:start*) sleep 0.25 ;; *) break ;; esac
  done
  run_log $1 -n 20000 | awk '/^goroutine / && ++traces > 1 || traces && ++lines > 120 { exit } 1' | tail -n 150
  case $(is Result):$(is ExecMainCode):$(is ExecMainStatus) in
    success:*:0 | success:2:15) ;;
    oom-kill:*) echo "ended: $1.service ran out of memory and was killed" ;;
    timeout:* | *:0) echo "ended: $1.service has failed (systemd result: $(is Result))" ;;
    *:1:*) echo "ended: $1.service exited with code $(is ExecMainStatus)" ;;
    *) echo "ended: $1.service was killed by SIG$(kill -l "$(is ExecMainStatus)")" ;;
  esac
)`;

/** A shell pattern for the answer to `dockerd --validate` of an engine before 23.0. It says nothing about the configuration. */
export const cannotValidate = "*'unknown flag'*";

/** What the log of an engine that does not start tells of the reason. */
export interface LastLog {
  /** What happened, in one line. */
  readonly text: string;
  /** Whether it is the state of the swarm that the engine cannot use. */
  readonly isAboutSwarm: boolean;
  /** Set if the engine gave no reason, so that the text says how its unit ended. */
  readonly isOfUnit?: true;
  /** The store whose file it could not read. */
  readonly damaged?: (typeof stores)[number][0] | undefined;
}

/** Reads why an engine did not start. @throws BeltError `ssh.*` */
export async function readLastLog(connection: Connection, signal: AbortSignal): Promise<LastLog> {
  const { output } = await runScript(
    connection,
    { title: "read the engine's log", readOnly: true, text: `${logFunctions}\nlast_words docker` },
    signal,
  );
  return lastLog(output);
}

/** A line with which the engine ends. The first line of a panic may only refer to the log entry before it. */
const end =
  /^panic: (?!\(\*logrus)|^fatal error: |^SIG[A-Z]+: |^failed to start daemon|^unable to configure the Docker daemon|\blevel=(fatal|panic)\b/;

/** A line of the trace that follows a panic. */
const frame = /^(goroutine \d+ |created by |\[signal |panic: \(\*logrus|\S+\(.*\)$|\S+\.go:\d+( |$))/;

/** A line that reports no failure. */
const harmless = /\blevel=(trace|debug|info|warn(ing)?)\b|^WARN|Referenced but unset environment variable|^ended: |^$/;

const badDatabase = /invalid database|checksum error|file size too small|\bb?bolt(db)?[./@]/;
const badJson = /unexpected end of JSON input|invalid character|: (unexpected )?EOF$/;

/** The engine rarely names a damaged file, so it is known by the error and by the code that met it. Only BuildKit adds no context. */
const stores = [
  ["volumes", badDatabase, /volume store|\/volume\/service/],
  ["networks", badDatabase, /network controller|\/libnetwork/],
  ["builds", badDatabase, /buildkit|builder-next|^(invalid database|checksum error|file size too small)/],
  ["tasks", badDatabase, /swarmkit\S*\/(node|agent)|^swarm component could not|^cluster exited/],
  ["membership", badJson, /(starting|start) cluster component/i],
  ["images", badJson, /reference store/],
] as const;

/** The line with which an engine ended; or else its last distinct errors, unless it was killed; or else how it ended. Pure. */
export function lastLog(log: string): LastLog {
  const lines = log.split("\n").map((line) => line.trim());
  const ending = /^ended: (.*)/m.exec(log)?.[1];
  const telling = lines.filter((line) => !frame.test(line) && !harmless.test(line));
  const fatal = telling.findLast((line) => end.test(line));
  if (ending && !fatal && (telling.length === 0 || ending.includes("killed")))
    return { text: ending, isAboutSwarm: false, isOfUnit: true };
  // The error with which a program exits is no log entry; it has survived those that are.
  const plain = telling.filter((line) => messageIn(line) === line);
  const errors = [...new Set((plain.length > 0 ? plain : telling).map(messageIn))];
  const text = fatal ? messageIn(fatal) : errors.slice(-3).join("; ") || "no output";
  // A signal or a lack of memory may hit any code.
  const trace = fatal && !/^SIG|out of memory/.test(fatal) ? lines.slice(lines.lastIndexOf(fatal) + 1) : [];
  const isAboutSwarm =
    /starting cluster component/i.test(fatal ?? "") || trace.some((line) => line.includes("/swarmkit/"));
  const evidence = [text, ...trace];
  const suspects = stores.filter(([, error]) => evidence.some((line) => error.test(line)));
  const [damaged] = evidence.flatMap((line) =>
    suspects.flatMap(([store, , reader]) => (reader.test(line) ? store : [])),
  );
  return { text, isAboutSwarm, damaged };
}

/** The message of a log entry, with its error: `time="…" level=error msg="no start" error="no disk"` is `no start: no disk`. */
function messageIn(line: string): string {
  if (!/^time=\S+ level=/.test(line)) return line;
  const parts = ["msg", "error"].flatMap(
    (key) => new RegExp(` ${key}=("(?:[^"\\\\]|\\\\.)*"|\\S+)`).exec(line)?.[1] ?? [],
  );
  return parts.map((part) => part.replace(/^"|"$/g, "").replaceAll(/\\(.)/g, "$1")).join(": ");
}
