import type { BeltEvent } from "../../state/events.ts";
import { boundsOf, type Span, spansOf } from "./run.ts";

/**
 * One event of Chrome's trace-event format (https://docs.google.com/document/d/1CvAClvFfyA5R-PhYUmn5OOQtYMH4h6I0nSsKchNAySU):
 * times in microseconds; each machine is its own thread.
 */
interface TraceEvent {
  readonly name: string;
  readonly cat?: string;
  readonly ph: "X" | "M" | "i";
  readonly pid: number;
  readonly tid: number;
  readonly ts?: number;
  readonly dur?: number;
  readonly s?: "t";
  readonly args?: Readonly<Record<string, unknown>>;
}

/**
 * Events as a trace that chrome://tracing and ui.perfetto.dev open: a thread for each machine, with its phases inside one
 * span from its first event to its last; work for the whole cluster on separate threads. Unfinished spans end at `endMs`.
 */
export function traceText(events: readonly BeltEvent[], endMs: number): string {
  const { from: zero, to } = boundsOf(events, endMs);
  const spans = spansOf(events, to);
  const all = [...machineSpans(spans), ...spans];
  // The cluster's threads come first; machines keep the order in which they started.
  const rank = (thread: string): number => (thread.startsWith("cluster") ? 0 : 1);
  const threads = [...new Set(all.map((span) => span.thread))].sort((a, b) => rank(a) - rank(b));
  const tidOf = new Map(threads.map((thread, index) => [thread, index + 1]));
  const traceEvents = [
    ...nameThreads(tidOf),
    ...all.map(({ name, category: cat, thread, start, end, args }): TraceEvent => {
      const [ts, dur] = [(start - zero) * 1000, Math.max(0, end - start) * 1000];
      return { name, cat, ph: "X", pid: 1, tid: tidOf.get(thread) ?? 0, ts, dur, args };
    }),
    ...instants(events, tidOf, zero),
  ];
  const { command, cluster, provider } = events.find((event) => event.event === "started") ?? {};
  const otherData = { command, cluster, provider, startedAt: new Date(zero).toISOString() };
  return `${JSON.stringify({ displayTimeUnit: "ms", otherData, traceEvents })}\n`;
}

function machineSpans(spans: readonly Span[]): Span[] {
  const phases = spans.filter(({ category }) => category === "phase");
  const byMachine = Map.groupBy(phases, ({ thread }) => thread);
  return [...byMachine].map(([machine, own]) => ({
    thread: machine,
    name: machine,
    category: "machine",
    start: Math.min(...own.map((span) => span.start)),
    end: Math.max(...own.map((span) => span.end)),
    args: { phases: own.length },
  }));
}

function nameThreads(tidOf: ReadonlyMap<string, number>): TraceEvent[] {
  const program: TraceEvent = { name: "process_name", ph: "M", pid: 1, tid: 0, args: { name: "belt" } };
  const threads = [...tidOf].flatMap(([thread, tid]): TraceEvent[] => [
    { name: "thread_name", ph: "M", pid: 1, tid, args: { name: thread } },
    { name: "thread_sort_index", ph: "M", pid: 1, tid, args: { sort_index: tid } },
  ]);
  return [program, ...threads];
}

function instants(events: readonly BeltEvent[], tidOf: ReadonlyMap<string, number>, zero: number): TraceEvent[] {
  return events.flatMap((event): TraceEvent[] => {
    if (event.event !== "note") return [];
    const tid = tidOf.get(event.machine ?? "cluster") ?? 0;
    return [{ name: event.message, cat: "note", ph: "i", s: "t", pid: 1, tid, ts: (event.at - zero) * 1000 }];
  });
}
