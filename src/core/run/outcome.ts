import path from "node:path";
import type { Machine } from "../../providers/provider.ts";
import type { Outcome } from "../../state/result.ts";
import { quoteWord } from "../../util/process/shell.ts";
import { type ClusterContext, emit } from "../context.ts";
import type { Tally } from "./results.ts";

/** Ends a command: emits its last event and returns its outcome. `goOn` is the command that continues after a failure. */
export function conclude(
  context: Pick<ClusterContext, "deps">,
  tally: Tally,
  machines: readonly Machine[],
  goOn: string,
): Outcome {
  const kind = outcomeKind(tally, machines.length);
  const next = kind === "partial" || kind === "failed" ? goOn : undefined;
  const failed = [...new Set(tally.failures.map(({ machine }) => machine))];
  emit(context, { event: "finished", outcome: kind, failed, ...(next === undefined ? {} : { next }) });
  return { kind, failures: tally.failures, next, durationMs: tally.durationMs, phasesMs: tally.phasesMs, machines };
}

/** The `belt up` command for this cluster, as the user would type it. */
export function upCommand(context: Pick<ClusterContext, "source" | "deps">): string {
  const from = sourceName(context);
  return from === "cluster.yml" ? "belt up" : `belt up ${quoteWord(from)}`;
}

/** The path of the cluster file relative to the working folder, or the template's name. */
export function sourceName({ source, deps }: Pick<ClusterContext, "source" | "deps">): string {
  return source.kind === "template" ? source.name : path.relative(deps.cwd, source.path);
}

function outcomeKind(tally: Tally, machineCount: number): Outcome["kind"] {
  if (tally.failures.length > 0) return machineCount > 0 ? "partial" : "failed";
  return tally.changed ? "done" : "unchanged";
}
