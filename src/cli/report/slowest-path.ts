import type { Span } from "./spans.ts";

/**
 * Events that belong together come within this time, in any order: the next step may begin before the end of the one that it waited for
 * is told. And a machine's own earlier phase is what it waited for, if no other step ended later by more than this.
 */
const atOnceMs = 50;

/**
 * The steps that decided how long a run took, in order: the last one to end, the one that ended just before it began, and so on. To
 * make the run faster, one of these has to be faster.
 */
export function slowestPath(spans: readonly Span[]): readonly Span[] {
  const steps = spans.filter(({ start, end }) => end > start);
  const path: Span[] = [];
  for (let step = lastOf(steps); step; step = stepBefore(step, steps)) path.unshift(step);
  return path;
}

function stepBefore({ start, thread }: Span, steps: readonly Span[]): Span | undefined {
  const earlier = steps.filter((step) => step.start < start && step.end <= start + atOnceMs);
  const last = lastOf(earlier);
  const own = lastOf(earlier.filter((step) => step.thread === thread));
  return own && last && last.end - own.end <= atOnceMs ? own : last;
}

function lastOf(steps: readonly Span[]): Span | undefined {
  return steps.reduce<Span | undefined>((last, step) => (last && last.end >= step.end ? last : step), undefined);
}
