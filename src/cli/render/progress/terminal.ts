import type { BeltEvent } from "../../../state/events.ts";
import type { Progress } from "../../../state/progress.ts";
import { wrapText } from "../wrap.ts";
import { isWaitNote } from "./heartbeat.ts";
import type { LiveRows } from "./live-rows.ts";
import { noteLines } from "./notes.ts";
import { verifiedLine } from "./plain-lines.ts";
import type { Ending, Renderer, TerminalOptions } from "./renderer.ts";
import { createRows } from "./rows.ts";

/** Events that start the drawing: before the first of them, the user may still be asked questions. */
const drawnFor: ReadonlySet<BeltEvent["event"]> = new Set(["phase-started", "work-started"]);

/** Live rows for a terminal: phases with counts, the slowest machines, and at the end the notes. */
export function terminalRows(options: TerminalOptions, onDrawing?: () => void): Renderer {
  const rows = createRows();
  let live: Promise<LiveRows> | undefined;
  return {
    emit: (event) => {
      if (event.event === "note" && isWaitNote(event)) return; // the rows show it, and at the end it is no news
      rows.apply(event);
      if (!drawnFor.has(event.event)) return;
      onDrawing?.();
      live ??= import("./live-rows.ts").then((module) => module.startLiveRows(rows, options));
    },
    close: async (ending) => {
      await (await live)?.stop(ending.kind === "threw");
      for (const line of closingLines(rows.progress(), ending))
        options.drawn.write(`${wrapText(line, options.drawn.columns)}\n`);
    },
  };
}

function closingLines({ notes, verified }: Progress, ending: Ending): readonly string[] {
  return [
    ...noteLines(notes).map((note) => `note: ${note}`),
    ...(verified !== undefined && ending.kind === "ended" ? [verifiedLine(verified)] : []),
  ];
}
