import { Readable } from "node:stream";
import type { Tasks } from "../../api/tasks.ts";
import type { LogLine } from "../../ops/tasks/log-lines.ts";
import type { TaskLogOptions } from "../../ops/tasks/logs.ts";
import { messageOf } from "../../util/errors.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { withColors } from "../render/log-colors.ts";
import type { LogMessage, PageLine } from "./messages.ts";

/** How many of each task's last lines a stream begins with, or resumes with, and after how many characters a line is cut. */
const most = { tail: 200, resumed: 10_000, characters: 4000 };

/** The logs of the query's `service`, as lines of JSON; with `since`, from that time on. They are read only as fast as they are taken. */
export function logStream(tasks: Tasks, query: URLSearchParams, signal: AbortSignal): AsyncIterable<string> {
  const sinceMs = Date.parse(query.get("since") ?? "") || undefined;
  const text = (message: LogMessage): string => JSON.stringify(message);
  const options: TaskLogOptions = {
    follow: true,
    sinceMs,
    tail: sinceMs === undefined ? most.tail : most.resumed,
    onFailure: ({ node, message }) =>
      void merged.push(text({ notice: visibleLine(`Lines from ${node} are missing: ${message}`) })),
  };
  async function* batches(): AsyncGenerator<string> {
    try {
      for await (const lines of tasks.logs([query.get("service") ?? ""], options, signal))
        yield text({ lines: lines.map(pageLine) });
    } catch (error) {
      if (!signal.aborted) yield text({ notice: visibleLine(`The logs cannot be read: ${messageOf(error)}`) });
    }
  }
  // A notice must arrive also while no line does.
  const merged: Readable = Readable.from(batches(), { highWaterMark: 1 });
  return merged;
}

function pageLine({ time, task, node, text }: LogLine): PageLine {
  const left = text.length - most.characters;
  const cut = left > 0 ? `${text.slice(0, most.characters)}… (${left} more characters)` : text.replace(/\r$/, "");
  return { time, task: visibleLine(task), node: visibleLine(node), text: withColors(cut) };
}
