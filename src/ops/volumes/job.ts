/** Long work on a machine. It ends when belt does, and its credentials go with it. */
import { Duplex, PassThrough } from "node:stream";
import type { ClusterContext } from "../../core/context.ts";
import { readResult, type Script, type ScriptResult, scriptSource } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import { noLongerNeeded } from "../../util/async/clock.ts";
import { withProgress } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { randomHex } from "../../util/random.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { parseJson } from "../../util/text/json.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** How long one job may take, in milliseconds. */
export const longestJobMs = 24 * 3_600_000;
const heartbeatMs = 4000;

type Waiting = Pick<ClusterContext, "deps">;

/** A script that runs as root. `$job` is a folder in memory that only root can read, and that is removed at its end. */
export interface Job extends Pick<Script, "title" | "text"> {
  /** Whether belt has seen it advance since the last call. If so, the file `$job/pulse` appears. */
  readonly hasAdvanced?: () => boolean;
}

/**
 * Takes the script as its first line, and then heartbeats, each of which it answers with how much the job has read. Without them for two
 * minutes, or at the end of its input, it ends the job's process group.
 */
const supervisor = `job=$(mktemp -d /run/beltkit-job.XXXXXX) || exit 1
export job
read -r text && printf %s "$text" | base64 -d >"$job/script" || { rm -rf "$job"; exit 1; }
exec 3<&0
setsid sh "$job/script" 3<&- & group=$!
trap '' HUP PIPE TERM
{
  while beat=$(timeout --foreground -s KILL 120 head -c 1 <&3); [ -n "$beat" ]; do
    [ "$beat" = . ] || true >"$job/pulse"
    for pid in $(pgrep -g $group); do cat /proc/$pid/io; done | awk '$1 == "rchar:" && $2 > most { most = $2 } END { print "belt.read=" most }'
  done
  kill -TERM -$group; sleep 10 >&2; kill -KILL -$group
} 2>/dev/null & guard=$!
wait $group; code=$?
kill -KILL $guard; kill -TERM -$group 2>/dev/null
rm -rf "$job"
exit $code`;

/** A job that is under way. */
interface Started {
  readonly ended: Promise<ScriptResult>;
  /** Sends it a TERM signal. */
  stop(): void;
}

/** Starts a job, without showing progress. `onOutput` gets what it prints, in pieces. */
export function startJob(
  { deps }: Waiting,
  connection: Connection,
  job: Job & { readonly onOutput: (text: string) => void },
  signal: AbortSignal,
): Started {
  const stdin = new PassThrough();
  stdin.write(`${Buffer.from(scriptSource(job)).toString("base64")}\n`);
  const over = new AbortController();
  const beat = async (): Promise<void> => {
    for (;;) {
      await deps.clock.sleep(heartbeatMs, over.signal);
      if (stdin.writable) stdin.write(job.hasAdvanced?.() ? "+" : ".");
    }
  };
  beat().catch(() => {}); // the job has ended
  const onStdout = (chunk: Buffer): void => job.onOutput(String(chunk));
  const ended = connection
    .exec(["sh", "-c", supervisor], { stdin, onStdout, sudo: true, deadlineMs: longestJobMs, signal })
    .then(readResult)
    .finally(() => over.abort(noLongerNeeded));
  return { ended, stop: () => void stdin.end() };
}

/** Runs a job to its end. @throws BeltError `volume.failed` with its last lines, unless it exits with 0. */
export async function runJob(
  context: Waiting,
  connection: Connection,
  job: Job,
  signal: AbortSignal,
): Promise<ScriptResult> {
  let read = "";
  const onOutput = (text: string): void => {
    const [, bytes] = /belt\.read=(\d+)\n/.exec(text) ?? [];
    if (Number(bytes) >= 2 ** 24) read = ` (${bytesText(Number(bytes))} read)`;
  };
  const wait = { ms: longestJobMs, what: () => `${connection.name} has yet to ${job.title}${read}` };
  const start = () => startJob(context, connection, { ...job, onOutput }, signal).ended;
  const result = await withProgress(context.deps, wait, signal, start);
  if (result.code !== 0) throw jobFailed(connection, job.title, result);
  return result;
}

/** The error of a job, with the first and last lines that it printed: rsync names the cause first, restic last. */
export function jobFailed(
  { name }: Connection,
  title: string,
  { code, output }: Omit<ScriptResult, "fields">,
): BeltError {
  const lines = output.split("\n").filter((line) => line.trim() !== "");
  const said = [...new Set([...lines.slice(0, 2), ...lines.slice(-2)])]
    .map((line) => plainLine(line).slice(0, 300))
    .join("; ");
  return new BeltError("volume.failed", `${name}: cannot ${title}: ${visibleLine(said) || `exit code ${code}`}`, {
    hint: "Correct that, then run the same command again.",
  });
}

/** With `--json`, restic wraps its errors. */
function plainLine(line: string): string {
  const [, message] = /^\{.*"message":("(?:\\.|[^"\\])*")/.exec(line) ?? [];
  return message ? String(parseJson(message) ?? line).replace(/\s+/g, " ") : line;
}

/** The line of a job that writes a file into its folder. */
export function jobFile(name: string, content: string): string {
  return `(umask 077; printf '%s\\n' ${quoteArgument(content)} >"$job/${name}") || exit 1`;
}

/** Passes its input and output through two named pipes. Its first byte says that they are there. */
const bridge = `mkdir -m 700 "$1" && cd "$1" && mkfifo in out || exit 1
trap 'rm -rf "$1"; kill -KILL 0' EXIT HUP PIPE TERM
echo 'cd "\${0%/*}" || exit 1; exec 3<&0; cat <&3 >out 2>&- & exec cat in' >connect
exec 3<&0
printf .
cat out & reader=$!
{ cat <&3 1<>in; sleep 2; kill $reader; } >/dev/null 2>&1 &
wait $reader`;

/**
 * Lets one program on a machine talk to something that only belt reaches, through belt's own connection.
 *
 * @param serve is the far end. If it rejects, the work is given up.
 * @param work gets the command on the machine whose input and output lead there.
 */
export async function withBridge<T>(
  connection: Connection,
  serve: (stream: Duplex, signal: AbortSignal) => Promise<void>,
  work: (command: string, signal: AbortSignal) => Promise<T>,
  outer: AbortSignal,
): Promise<T> {
  const over = new AbortController();
  const signal = AbortSignal.any([outer, over.signal]);
  const folder = `/run/beltkit-bridge.${randomHex(6)}`;
  const [readable, writable] = [new PassThrough(), new PassThrough()];
  const ready = Promise.withResolvers<void>();
  let isReady = false;
  const onStdout = (chunk: Buffer): Promise<void> | undefined => {
    if (isReady) return pour(readable, chunk);
    isReady = true;
    return void ready.resolve();
  };
  const options = { stdin: writable, onStdout, collect: false, sudo: true, deadlineMs: longestJobMs, signal };
  connection
    .exec(["setsid", "-w", "sh", "-c", bridge, "sh", folder], options)
    .then(({ code }) => ready.reject(jobFailed(connection, `create ${folder}`, { code, output: "" })), ready.reject)
    .finally(() => readable.end());
  try {
    await ready.promise;
    // @ts-expect-error: the types of Node.js allow only a pair of web streams here
    const stream = Duplex.from({ readable, writable }).on("error", () => {}); // either end reports its own failure
    serve(stream, signal).catch((error: unknown) => over.abort(error));
    return await work(`sh ${folder}/connect`, signal);
  } finally {
    over.abort(noLongerNeeded);
  }
}

/** Writes to a stream; the result, if any, is to be awaited before the next chunk. */
export function pour(stream: Duplex, chunk: Buffer): Promise<void> | undefined {
  const written = Promise.withResolvers<void>();
  return stream.write(chunk, () => written.resolve()) ? undefined : written.promise;
}
