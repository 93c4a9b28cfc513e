import type { LogLine } from "../../../ops/tasks/log-lines.ts";
import type { TaskLogOptions } from "../../../ops/tasks/logs.ts";
import { BeltError, messageOf } from "../../../util/errors.ts";
import { parseDurationMs } from "../../../util/text/durations.ts";
import { visible, visibleLine } from "../../../util/text/visible.ts";
import type { CliCommand } from "../../command.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { withColors, withoutColors } from "../../render/log-colors.ts";
import { writeAll } from "../../render/machine-output.ts";

/** Prints the logs of tasks. */
export const logs: CliCommand = {
  usage: "<name...>",
  details:
    'A name is a service, a stack or a task, as for belt ps. The lines of all tasks, including ended ones, are merged by time, and each starts with its task and node. On a terminal, ended tasks beside running ones are marked with (ended), and the lines keep their colors; other control characters are escaped. --grep searches the lines that --tail and --since select, so it may print fewer than --tail. If a node does not answer, belt names it on standard error and exits with 3. With --json, each line is an object with "event": "log", time, taskId, task, node, stream and text.',
  options: [
    { flags: "-f, --follow", summary: "Keep printing new lines, also of new tasks, until Ctrl-C" },
    { flags: "-n, --tail <lines>", summary: "Show only this many of the last lines of each task" },
    { flags: "--since <time>", summary: "Show lines since a time (2026-12-17T06:00Z), or of a recent period (10m)" },
    { flags: "--running", summary: "Leave out the tasks that have ended" },
    { flags: "-t, --timestamps", summary: "Show the time of each line, in UTC" },
    { flags: "--grep <pattern>", summary: "Show only the lines whose text matches a regular expression" },
    {
      flags: "--raw",
      summary: "Print only the text of each line, without its task",
      excludes: ["--timestamps", "--json"],
    },
  ],
  examples: [
    ["belt logs web", "All tasks of a service"],
    ["belt logs shop -f --tail 10", "Follow a stack"],
    ["belt logs web.2 --since 1h", "The last hour of one slot"],
    ["belt logs web --grep 'WARN|ERROR'", "Only the lines that match"],
    ["belt logs web --raw | jq .msg", "Read a log of JSON lines"],
  ],
  json: "lines",
  changes: () => false,
  run: async (call, outer) => {
    const { io, globals } = outer;
    const [tail, sinceMs] = [parseTail(call.text("--tail")), parseSince(call.text("--since"), io.clock.now())];
    const pattern = parsePattern(call.text("--grep"));
    await using cluster = await openCluster(outer, quiet);
    let width = 0;
    let code: number = exitCodes.done;
    const sourceOf = ({ task, node }: Pick<LogLine, "task" | "node">): string => {
      const source = task.endsWith(`.${node}`) ? task : `${task}@${node}`;
      width = Math.max(width, source.length);
      return visibleLine(source);
    };
    const showsTime = call.flag("--timestamps");
    const marked = new Set<string | undefined>();
    const isRaw = call.flag("--raw");
    const hasColors = outer.paint.stdout("bold", "") !== "";
    const ownText = ({ text }: LogLine): string => text.replace(/\r$/, "");
    const matches = (line: LogLine): boolean => pattern?.test(withoutColors(ownText(line))) ?? true;
    const textOf = (line: LogLine): string => {
      const text = hasColors ? withColors(ownText(line)) : visible(withoutColors(ownText(line)));
      if (isRaw) return `${text}\n`;
      // A mark does not widen the lines of running tasks.
      const source = `${sourceOf(line)}${marked.has(line.taskId) ? " (ended)" : ""}: `.padEnd(width + 2);
      return `${source}${showsTime ? `${line.time} ` : ""}${text}\n`;
    };
    const format = (line: LogLine): string =>
      globals.json ? `${visible(JSON.stringify({ version: 1, event: "log", ...line }))}\n` : textOf(line);
    const options: TaskLogOptions = {
      follow: call.flag("--follow"),
      running: call.flag("--running"),
      tail,
      sinceMs,
      onStart: (tasks) => {
        outer.endHeartbeat?.();
        for (const task of tasks) sourceOf(task);
        const ended = tasks.filter(({ hasEnded }) => hasEnded);
        // Scripts select lines by their prefix.
        if (io.terminal.stdout && ended.length < tasks.length) for (const { taskId } of ended) marked.add(taskId);
      },
      onFailure: ({ node, message }) => {
        code = exitCodes.partial;
        say(outer, visibleLine(`belt: log lines from ${node} are missing: ${message}`));
      },
    };
    return await stoppable(outer, async (context) => {
      const signal = AbortSignal.any([context.signal, io.outputClosed]);
      try {
        for await (const lines of cluster.tasks.logs(call.args, options, signal))
          await writeAll(io.stdout, lines.filter(matches).map(format).join(""), signal);
      } catch (error) {
        if (!io.outputClosed.aborted) throw error;
      }
      return code;
    });
  },
};

function parsePattern(text: string | undefined): RegExp | undefined {
  try {
    return text === undefined ? undefined : new RegExp(text);
  } catch (cause) {
    const why = messageOf(cause).replace(/^.*: /s, "").toLowerCase();
    throw new BeltError("usage.invalid", `--grep: "${text}" is not a regular expression: ${why}`, {
      hint: "Use JavaScript's syntax. To match a character such as ( [ * or +, put a backslash before it.",
      cause,
    });
  }
}

function parseTail(text: string | undefined): number | undefined {
  if (text === undefined || text === "all") return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new BeltError("usage.invalid", `--tail: "${text}" is not a number of lines`, {
    hint: "For example: --tail 100",
  });
}

function parseSince(text: string | undefined, nowMs: number): number | undefined {
  if (text === undefined) return undefined;
  const ms = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : nowMs - (parseDurationMs(text) ?? Number.NaN);
  if (!Number.isNaN(ms)) return ms;
  throw new BeltError("usage.invalid", `--since: "${text}" is neither a time nor a duration`, {
    hint: "Write it as 10m, 2d or 2026-12-17T06:00Z.",
  });
}
