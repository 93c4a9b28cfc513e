import { emit, type LiveCluster } from "../../core/context.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { RunResults } from "../../core/run/results.ts";
import { findingLine } from "../../util/finding.ts";
import { diagnose } from "../doctor/ladder/diagnose.ts";

/** The failures that a rung of the ladder may explain. */
const explicable = /^(ssh\.|engine\.unreachable|swarm\.|timeout)/;

/**
 * Says what is wrong with the cluster after a command has failed on machines that have their engine. New ones have only their errors:
 * they lack most rungs anyway.
 */
export async function diagnoseFailures(
  context: LiveCluster,
  { failures }: RunResults,
  signal: AbortSignal,
): Promise<void> {
  const failed = failures.flatMap(({ machine, error }) =>
    context.journal.state.bootstrapped.has(machine) && explicable.test(error.code) ? machine : [],
  );
  if (failed.length === 0) return;
  try {
    const observed = await observe(context, true, signal, readingDeadlineMs);
    for (const found of await diagnose(context, observed, failed, signal))
      emit(context, { event: "note", message: findingLine(found), about: "host" });
  } catch {
    signal.throwIfAborted(); // the failures themselves matter more
  }
}
