import type { Emit } from "../state/events.ts";
import type { Outcome } from "../state/result.ts";
import type { CliContext } from "./context.ts";
import { exitCodeOfOutcome, exitCodes } from "./exit-code.ts";
import { forCluster } from "./for-cluster.ts";
import { openProgress } from "./render/progress/progress.ts";
import type { Ending } from "./render/progress/renderer.ts";
import { renderFailures, renderSummary, type SummaryTexts } from "./render/summary.ts";

/** The work of a command that changes something. */
export interface Work {
  /** A file for a trace of everything that happens. */
  readonly traceFile?: string | undefined;
  /** Does the work; resolves with its result, or with an exit code if it ended before any work. */
  run(emit: Emit): Promise<Performed | number>;
}

/** The result of work, and the words for its summary. */
export interface Performed {
  readonly outcome: Outcome;
  readonly words: SummaryTexts;
}

/** Runs work under progress on standard error (or JSON lines on standard output), then prints the summary. Resolves with the exit code. */
export async function perform(context: CliContext, work: Work): Promise<number> {
  const progress = openProgress(context, work.traceFile);
  let result: Performed | number;
  try {
    result = await work.run(progress.emit);
  } catch (error) {
    await progress.close({ kind: "threw", error: context.signal.aborted ? context.signal.reason : error });
    throw error;
  }
  await progress.close(endingOf(result));
  if (typeof result === "number") return result;
  const { json, debug, cluster, log } = context.globals;
  const waitedMs = context.io.waitedMs();
  if (!json)
    context.io.stdout.write(
      renderSummary(
        result.outcome,
        { ...result.words, waitedMs, width: context.io.columns },
        context.paint.stdout,
        cluster,
      ),
    );
  const width = context.io.screen?.drawn.columns;
  const failures = renderFailures(result.outcome, { paint: context.paint.stderr, debug, cluster, width });
  const more = `${context.paint.stderr("cyan", "more:")} ${forCluster("belt report", cluster)}\n`;
  if (failures !== "" && log === undefined) context.io.stderr.write(`${failures}${more}`); // else the log's lines have them
  return exitCodeOfOutcome(result.outcome);
}

function endingOf(result: Performed | number): Ending {
  if (typeof result !== "number") return { kind: "ended", outcome: result.outcome };
  return { kind: "stopped", outcome: result === exitCodes.declined ? "declined" : "unchanged" };
}
