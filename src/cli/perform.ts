import type { Cluster } from "../api/types.ts";
import type { Description } from "../api/workspace.ts";
import type { Outcome } from "../state/result.ts";
import { type Announcement, announcement } from "./announcement.ts";
import type { CliContext } from "./context.ts";
import { followManager } from "./docker/context.ts";
import { endIfDryRun } from "./dry-run.ts";
import { exitCodeOfOutcome, exitCodes } from "./exit-code.ts";
import { forCluster } from "./for-cluster.ts";
import { selectedCluster } from "./open-cluster.ts";
import { printJson } from "./output.ts";
import { errorJson } from "./render/error.ts";
import { openProgress } from "./render/progress/progress.ts";
import type { Ending } from "./render/progress/renderer.ts";
import { renderFailures, renderSummary, type SummaryTexts } from "./render/summary.ts";

/** The result of work, and the texts of its summary. */
export interface Performed extends SummaryTexts {
  readonly outcome: Outcome;
  /** Whether the cluster is gone, so that no docker context can follow its managers. */
  readonly isGone?: boolean;
}

/**
 * Opens a cluster and changes it, under progress on standard error (or JSON lines on standard output), then prints the summary.
 * Resolves with the exit code.
 *
 * @param work resolves with an exit code if it ended before any change.
 * @param on the cluster's name or description; by default, the one that the command acts on.
 */
export async function perform(
  context: CliContext,
  work: (cluster: Cluster, intro: Announcement) => Promise<Performed | number>,
  on?: string | Description,
): Promise<number> {
  const { library } = context;
  const { dryRun } = context.globals;
  const { name: target, file } = on === undefined ? await selectedCluster(context) : { name: on, file: undefined };
  const progress = openProgress(context, context.globals.traceFile);
  const intro = announcement(context, progress.emit);
  let result: Performed | number;
  try {
    await using cluster = await (typeof target === "string"
      ? library.open(target, intro.emit, file)
      : library.openDescribed(target, intro.emit));
    result = await work(cluster, intro);
    if (typeof result !== "number") {
      intro.print();
      if (result.outcome.failures.length === 0) endIfDryRun(context);
      if (dryRun) context.signal.throwIfAborted();
      else if (!result.isGone) await followManager(context, cluster);
    }
  } catch (error) {
    await progress.close({ kind: "threw", error: context.signal.aborted ? context.signal.reason : error });
    throw error;
  }
  await progress.close(endingOf(result));
  if (typeof result === "number") return result;
  const { json, debug, cluster, log } = context.globals;
  const texts = { ...result, waitedMs: context.io.waitedMs(), width: context.io.columns };
  if (dryRun && json) printJson(context, { error: errorJson(result.outcome.failures[0]?.error) });
  if (!dryRun && !json) context.io.stdout.write(renderSummary(result.outcome, texts, context.paint.stdout, cluster));
  const width = context.io.screen?.drawn.columns;
  const failures = renderFailures(result.outcome, { paint: context.paint.stderr, debug, cluster, width });
  const more = dryRun ? "" : `${context.paint.stderr("cyan", "more:")} ${forCluster("belt report", cluster)}\n`;
  if (failures !== "" && log === undefined) context.io.stderr.write(`${failures}${more}`); // else the log's lines have them
  return exitCodeOfOutcome(result.outcome);
}

function endingOf(result: Performed | number): Ending {
  if (typeof result !== "number") return { kind: "ended", outcome: result.outcome };
  return { kind: "stopped", outcome: result === exitCodes.declined ? "declined" : "unchanged" };
}
