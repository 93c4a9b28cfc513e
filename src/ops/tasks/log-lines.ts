import { type Frame, FrameSplitter } from "../../swarm/api/frames.ts";
import { LineSplitter } from "../../util/text/lines.ts";
import type { NamedTask } from "./select.ts";

/** One line of a task's log. */
export interface LogLine {
  /** By the clock of its node, in UTC with nine decimals: `2026-12-17T06:00:00.123456789Z`. */
  readonly time: string;
  readonly taskId: string;
  /** The task's name, such as `web.2`. */
  readonly task: string;
  readonly node: string;
  readonly stream: "stdout" | "stderr";
  /** Without its newline, and as the task wrote it: it may have control characters. Lines over 1 MiB come in parts. */
  readonly text: string;
}

const stamped = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(\.\d{9})(Z|[+-]\d\d:\d\d) /;

/** The engine cuts lines at 16 KiB, and repeats the time before each part. In characters of up to four bytes: */
const shortestCut = 4096;

const longestError = 300;

/** How many parts of lines {@link LogParser.lastLines} holds at most: 64 MiB. */
export const mostParts = 4096;

/** Decodes lines, and mends each character that the engine has cut in two with a time. */
function decode(bytes: Buffer): string {
  const text = bytes.toString();
  if (!text.includes("\uFFFD")) return text;
  const cut = /(?<=[\x80-\xff])(\d{4}-\d\d-\d\dT[\d:.Z+-]{19,24} )([\x80-\xbf]{1,3})/g;
  return Buffer.from(bytes.toString("latin1").replace(cut, "$2$1"), "latin1").toString();
}

/** Reads the reply to `GET /containers/{id}/logs?timestamps=1`. */
export class LogParser {
  /** The error with which the engine has ended its reply; empty if there is none. */
  error = "";
  readonly #task: Pick<NamedTask, "id" | "name" | "nodeName" | "hasTerminal">;
  readonly #frames = new FrameSplitter();
  readonly #lines = { stdout: new LineSplitter(decode), stderr: new LineSplitter(decode) };
  #stamp = "";
  #parts = 0;
  #time = "1970-01-01T00:00:00.000000000Z";

  constructor(task: Pick<NamedTask, "id" | "name" | "nodeName" | "hasTerminal">) {
    this.#task = task;
  }

  /** The lines that this chunk completes. */
  push(chunk: Buffer): readonly LogLine[] {
    const frames: readonly Frame[] = this.#task.hasTerminal
      ? [{ stream: "stdout", data: chunk }]
      : this.#frames.push(chunk);
    return frames.flatMap(({ stream, data, isError }) => {
      if (!isError) return this.#lines[stream].push(data).map((line) => this.#read(stream, line));
      this.error = `${this.error}${data}`.slice(0, longestError);
      return [];
    });
  }

  /** The last lines, if they had no newline. */
  flush(): readonly LogLine[] {
    return (["stdout", "stderr"] as const).flatMap((stream) =>
      this.#lines[stream].flush().map((line) => this.#read(stream, line)),
    );
  }

  /**
   * The last whole lines of a log. The engine's `tail` counts the parts of long lines, so `read` is asked for one part more, and again
   * if that was too few.
   */
  async lastLines(count: number, read: (parts: number) => AsyncIterable<Buffer>): Promise<readonly LogLine[]> {
    for (let parts = count + 1; ; parts = Math.min(8 * parts, mostParts)) {
      this.#parts = 0;
      const lines: LogLine[] = [];
      for await (const chunk of read(parts)) lines.push(...this.push(chunk));
      lines.push(...this.flush());
      if (lines.length > count || this.#parts < parts || parts >= mostParts) return lines.slice(-count);
    }
  }

  #read(stream: Frame["stream"], line: string): LogLine {
    const [stamp = "", seconds, decimals, zone] = stamped.exec(line) ?? [];
    if (stamp !== "") {
      const utc = zone === "Z" ? seconds : new Date(Date.parse(`${seconds}${zone}`) || 0).toISOString().slice(0, 19);
      [this.#stamp, this.#time] = [stamp, `${utc}${decimals}Z`];
    }
    const rest = line.slice(stamp.length);
    const whole = rest.length < shortestCut ? rest : rest.replaceAll(this.#stamp, "");
    this.#parts += 1 + ((rest.length - whole.length) / this.#stamp.length || 0);
    const { id, name, nodeName, hasTerminal } = this.#task;
    const text = hasTerminal ? whole.replace(/\r$/, "") : whole;
    return { time: this.#time, taskId: id, task: name, node: nodeName, stream, text };
  }
}

/** The value of `since` for what follows a line: seconds since the epoch, one nanosecond later. */
export function justAfter(time: string): string {
  const seconds = BigInt(Date.parse(`${time.slice(0, 19)}Z`) / 1000 || 0);
  const digits = String(seconds * 1_000_000_000n + BigInt(time.slice(20, 29)) + 1n).padStart(10, "0");
  return `${digits.slice(0, -9)}.${digits.slice(-9)}`;
}
