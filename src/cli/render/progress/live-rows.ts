import { Listr, ListrDefaultRendererLogLevels, ListrLogger, type ListrTask, ProcessOutput, Spinner } from "listr2";
import { type Phase, phases } from "../../../state/events.ts";
import { withBriefNames } from "../many.ts";
import { wrapText } from "../wrap.ts";
import type { TerminalOptions } from "./renderer.ts";
import type { Rows } from "./rows.ts";

/** Rows that are being drawn. */
export interface LiveRows {
  /** Draws the rows one last time and leaves them on the screen. */
  stop(failed: boolean): Promise<void>;
}

/** How many machines are named below the phases. */
const namedMachines = 6;

/**
 * Draws rows with listr2, always ten times a second. Events do not trigger a redraw: with a hundred machines, that would
 * starve the SSH connections.
 */
export function startLiveRows(rows: Rows, options: TerminalOptions): LiveRows {
  const ended = Promise.withResolvers<boolean>();
  const drawers: (() => void)[] = [];
  const tasks = [
    ...phases.map((phase) => phaseRow(rows, phase, { drawers, ended: ended.promise })),
    clusterRow(rows, options, { drawers, ended: ended.promise }),
  ];
  const list = new Listr(tasks, {
    concurrent: true,
    exitOnError: false,
    registerSignalListeners: false,
    forceTTY: true,
    renderer: "default",
    rendererOptions: {
      spinner: new DrawingSpinner(drawers),
      showErrorMessage: false,
      icon: { [ListrDefaultRendererLogLevels.SKIPPED_WITH_COLLAPSE]: "■" }, // a phase that was stopped
      formatOutput: "truncate",
      logger: new ListrLogger({ useIcons: true, processOutput: new ProcessOutput(options.drawn, options.other) }),
    },
  });
  const running = list.run();
  return {
    stop: async (failed) => {
      if (failed) rows.isStopped = true;
      ended.resolve(failed);
      await running;
    },
  };
}

interface Drawing {
  readonly drawers: (() => void)[];
  /** Settles at the end, with whether the work as a whole failed. */
  readonly ended: Promise<boolean>;
}

function phaseRow(rows: Rows, phase: Phase, drawing: Drawing): ListrTask {
  return {
    task: async (_context, task) => {
      const draw = (): void => {
        const title = rows.phaseTitle(phase);
        if (title !== undefined && title !== task.title) task.title = title;
      };
      drawing.drawers.push(draw);
      await drawing.ended;
      draw();
      if (rows.phaseFailed(phase)) throw new Error(phase);
      if (rows.phaseStopped(phase)) task.skip();
    },
  };
}

function clusterRow(rows: Rows, { clock, drawn }: TerminalOptions, drawing: Drawing): ListrTask {
  return {
    title: rows.clusterTitle(clock.now()),
    rendererOptions: { outputBar: 1 },
    task: async (_context, task) => {
      const draw = (): void => {
        const title = rows.clusterTitle(clock.now());
        if (title !== task.title) task.title = title;
        // Wrapped, because the reason comes last, where a row is cut off.
        const found = rows
          .findings(clock.now(), 2)
          .flatMap((text) => wrapText(withBriefNames(text), (drawn.columns || 80) - 8).split("\n"))
          .slice(0, namedMachines - 2);
        task.output = [...rows.machineLines(clock.now(), namedMachines - found.length), ...found].join("\n");
      };
      drawing.drawers.push(draw);
      const isFailed = await drawing.ended;
      draw();
      if (isFailed || phases.some((phase) => rows.phaseFailed(phase))) throw new Error("not finished");
    },
  };
}

/** listr2 advances its spinner ten times a second and then draws: the rows are updated only at that moment. */
class DrawingSpinner extends Spinner {
  readonly #drawers: readonly (() => void)[];

  constructor(drawers: readonly (() => void)[]) {
    super();
    this.#drawers = drawers;
  }

  override spin(): void {
    for (const draw of this.#drawers) draw();
    super.spin();
  }
}
