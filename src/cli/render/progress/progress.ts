import type { BeltEvent } from "../../../state/events.ts";
import type { Progress } from "../../../state/progress.ts";
import { visible, visibleData, visibleLines } from "../../../util/text/visible.ts";
import type { CliContext } from "../../context.ts";
import { notesTo, quiet } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { traceText } from "../../report/trace.ts";
import { renderError } from "../error.ts";
import { wrapText } from "../wrap.ts";
import { isWaitNote } from "./heartbeat.ts";
import type { LiveRows } from "./live-rows.ts";
import { plainLines, verifiedLine } from "./plain-lines.ts";
import { type Ending, jsonLines, type Renderer, type TerminalOptions } from "./renderer.ts";
import { Rows } from "./rows.ts";
import { noteLines } from "./texts.ts";

/** Chooses the renderer: JSON lines with `--json`, live rows on a terminal, plain lines otherwise; plus a trace if asked. */
export function openProgress(context: CliContext, traceFile: string | undefined): Renderer {
  if (context.globals.dryRun) return { emit: notesTo(context), close: async () => {} };
  const shown = withoutEchoes(chooseRenderer(context));
  if (traceFile === undefined) return shown;
  const events: BeltEvent[] = [];
  return {
    emit: (event) => {
      events.push(event);
      shown.emit(event);
    },
    close: async (ending) => {
      await shown.close(ending);
      await writeTrace(context, traceFile, events);
    },
  };
}

/** If the trace cannot be written, reports that; the result of the work does not change. */
async function writeTrace(context: CliContext, file: string, events: readonly BeltEvent[]): Promise<void> {
  const { io, paint } = context;
  try {
    await io.host.writeFile(file, traceText(events, io.clock.now()));
  } catch (error) {
    say(context, renderError(error, { paint: paint.stderr, debug: false }).trimEnd());
  }
}

/** Shows the same note of the same machine only once. */
function withoutEchoes({ emit, close }: Renderer): Renderer {
  const shown = new Set<string>();
  return {
    emit: (event) => {
      const key = event.event === "note" && !isWaitNote(event) ? `${event.machine ?? ""} ${event.message}` : undefined;
      if (key !== undefined && shown.has(key)) return;
      if (key !== undefined) shown.add(key);
      emit(event);
    },
    close,
  };
}

function chooseRenderer(context: CliContext): Renderer {
  const { io } = context;
  if (context.globals.json) return jsonRenderer(context);
  if (context.globals.log !== undefined) return { emit: quiet, close: async () => {} };
  // Some pipelines have a terminal, but their logs would keep every frame.
  const isPipeline = !["", "0", "false"].includes(io.env["CI"] ?? "");
  if (io.screen && !isPipeline)
    return forPeople(
      terminalRows({ ...io.screen, paint: context.paint.stderr, clock: io.clock }, context.endHeartbeat),
    );
  return forPeople(plainLines((text) => io.stderr.write(text), { paint: context.paint.stderr, clock: io.clock }));
}

/** Events quote hosts and clouds: such text must not control the terminal or look like belt's own lines. */
function forPeople({ emit, close }: Renderer): Renderer {
  return { emit: (event) => emit(visibleData(event, visibleLines)), close };
}

function jsonRenderer({ io, jsonEnd }: CliContext): Renderer {
  const lines = jsonLines((text) => io.stdout.write(visible(text)), io.clock);
  return {
    emit: lines.emit,
    close: async (ending) => {
      await lines.close(ending);
      jsonEnd.isPrinted = true;
    },
  };
}

/** Events that start the drawing: before the first of them, the user may still be asked questions. */
const drawnFor: ReadonlySet<BeltEvent["event"]> = new Set(["phase-started", "work-started"]);

/** Live rows for a terminal: phases with counts, the slowest machines, and at the end the notes. */
export function terminalRows(options: TerminalOptions, onDrawing?: () => void): Renderer {
  const rows = new Rows();
  let live: Promise<LiveRows> | undefined;
  return {
    emit: (event) => {
      rows.apply(event);
      if (!drawnFor.has(event.event)) return;
      onDrawing?.();
      live ??= import("./live-rows.ts").then((module) => module.startLiveRows(rows, options));
    },
    close: async (ending) => {
      await (await live)?.stop(ending.kind === "threw");
      for (const line of closingLines(rows.progress, ending))
        options.drawn.write(`${wrapText(line, options.drawn.columns)}\n`);
    },
  };
}

function closingLines(progress: Progress, ending: Ending): readonly string[] {
  const { verified } = progress;
  return [
    ...noteLines(progress).map((note) => `note: ${note}`),
    ...(verified !== undefined && ending.kind === "ended" ? [verifiedLine(verified, progress)] : []),
  ];
}
