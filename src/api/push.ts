import { type ClusterContext, emit } from "../core/context.ts";
import { observeSwarm } from "../core/observe/observe.ts";
import { sourceName } from "../core/run/outcome.ts";
import { type NodePush, type PushOptions, pushImages, targetsIn } from "../ops/images/push.ts";
import type { Outcome } from "../state/result.ts";
import { quoteCommand } from "../util/process/shell.ts";
import { compressNames } from "../util/ranges/ranges.ts";

/** The result of a push. Its `machines` are those that have all the images. */
export interface PushOutcome extends Outcome {
  readonly nodes: readonly NodePush[];
}

/** A push as a command of its own, with its first and last event. */
export async function push(
  context: ClusterContext,
  { images, to, input }: PushOptions & { readonly images: readonly string[] },
  signal: AbortSignal,
): Promise<PushOutcome> {
  const { spec, deps } = context;
  const from = deps.clock.elapsed();
  const observed = await observeSwarm(context, signal);
  const targets = targetsIn(observed, to);
  emit(context, {
    event: "started",
    command: "push",
    cluster: spec.name,
    provider: spec.provider,
    machines: targets.map(({ name }) => name),
    source: sourceName(context),
  });
  const nodes = await pushImages(context, { images, observed, to, input }, signal);
  const failures = nodes.flatMap(({ machine, error }) => (error ? [{ machine, phase: "images" as const, error }] : []));
  const failed = failures.map(({ machine }) => machine);
  const sent = nodes.flatMap((node) => node.images);
  const whole = sent.some(({ isChanged }) => isChanged) ? "done" : "unchanged";
  const kind = failed.length === 0 ? whole : sent.length > 0 ? "partial" : "failed";
  const file = input === undefined ? [] : ["--input", typeof input === "string" ? input : "-"];
  const next =
    failed.length === 0
      ? undefined
      : quoteCommand(["belt", "push", ...images, ...file, "--nodes", compressNames(failed)]);
  emit(context, { event: "finished", outcome: kind, failed, ...(next !== undefined && { next }) });
  const machines = targets.filter(({ name }) => !failed.includes(name)).map(({ machine }) => machine);
  return { kind, failures, next, durationMs: deps.clock.elapsed() - from, phasesMs: {}, machines, nodes };
}
