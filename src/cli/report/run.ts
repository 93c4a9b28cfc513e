import type { BeltEvent } from "../../state/events.ts";

/** One run of a command, as a report shows it. Times are in milliseconds since the epoch. */
export interface Run {
  /** Such as `up`. */
  readonly command: string;
  readonly cluster: string | undefined;
  readonly provider: string | undefined;
  readonly from: number;
  readonly to: number;
  readonly spans: readonly Span[];
  /** The notes, and which machines belt waited for, in order. */
  readonly notes: readonly { readonly at: number; readonly machine: string | undefined; readonly text: string }[];
  /** Absent if the log has no end: belt was killed, or is still at work. A trace does not have it. */
  readonly end: RunEnd | undefined;
}

/** How a run ended. */
export interface RunEnd {
  readonly exitCode: number;
  /** What ended the command, if it was an error. */
  readonly error: { readonly code: string; readonly message: string; readonly hint: string | undefined } | undefined;
}

/** The steps that failed, in the order in which they did: a cause comes before its consequences. */
export function failedSpans({ spans }: Pick<Run, "spans">): readonly Span[] {
  return spans.filter(({ args }) => args.failed !== undefined).toSorted((a, b) => a.end - b.end);
}

/** A run from its events, and from what its log says beside them. */
export function runOf(
  events: readonly BeltEvent[],
  { command, from, to, end }: Pick<Run, "from" | "to" | "end"> & { readonly command: string | undefined },
): Run {
  const started = events.find((event) => event.event === "started");
  const bounds = boundsOf(events, to);
  return {
    command: command ?? started?.command ?? "",
    cluster: started?.cluster,
    provider: started?.provider,
    from: Math.min(from, bounds.from),
    to: bounds.to,
    spans: spansOf(events, bounds.to),
    notes: events.flatMap((event) => {
      if (event.event === "note") return [{ at: event.at, machine: event.machine, text: event.message }];
      if (event.event !== "waiting") return [];
      return [{ at: event.at, machine: event.machine, text: `has yet to ${event.owes}` }];
    }),
    end,
  };
}

/** A period on one thread: a machine's, or one of those for work on the whole cluster. Times in milliseconds. */
export interface Span {
  readonly thread: string;
  readonly name: string;
  readonly category: "machine" | "phase" | "work";
  readonly start: number;
  readonly end: number;
  /** How it ended. `failed` is the error's code. */
  readonly args: {
    readonly effect?: string;
    readonly detail?: string;
    readonly failed?: string;
    readonly message?: string;
    readonly hint?: string;
    readonly unfinished?: true;
    readonly phases?: number;
  };
}

/** The phases and the work that events tell of, in the order of their start. What never finished ends at `endMs`. */
export function spansOf(events: readonly BeltEvent[], endMs: number): readonly Span[] {
  const spans: Span[] = [];
  const open = new Map<string, number>();
  const lanes = new Map<string, string>(); // of the work under way
  const begin = (key: string, span: Omit<Span, "end" | "args">): void => {
    open.set(key, spans.length);
    spans.push({ ...span, end: Math.max(endMs, span.start), args: { unfinished: true } });
  };
  const finish = (key: string, end: number, args: Span["args"]): void => {
    const index = open.get(key) ?? -1;
    const span = spans[index];
    if (span) spans[index] = { ...span, end, args };
    open.delete(key);
  };
  for (const event of events) {
    switch (event.event) {
      case "phase-started": {
        const { machine, phase, at } = event;
        begin(`${machine} ${phase}`, { thread: machine, name: phase, category: "phase", start: at });
        break;
      }
      case "phase-finished": {
        const { machine, phase, at, effect, detail } = event;
        finish(`${machine} ${phase}`, at, { effect, ...(detail ? { detail } : {}) });
        break;
      }
      case "phase-failed": {
        const { machine, phase, at, code, message, hint } = event;
        finish(`${machine} ${phase}`, at, { failed: code, message, ...(hint ? { hint } : {}) });
        break;
      }
      case "work-started": {
        const thread = freeLane(new Set(lanes.values()));
        lanes.set(event.work, thread);
        begin(`work ${event.work}`, { thread, name: event.work, category: "work", start: event.at });
        break;
      }
      case "work-finished":
        lanes.delete(event.work);
        finish(`work ${event.work}`, event.at, { effect: event.effect });
        break;
      default:
        break;
    }
  }
  return spans;
}

/** When the first event happened, and the last one or `endMs`. */
export function boundsOf(events: readonly BeltEvent[], endMs: number): { readonly from: number; readonly to: number } {
  const to = events.reduce((latest, { at }) => Math.max(latest, at), endMs);
  return { from: events.reduce((first, { at }) => Math.min(first, at), to), to };
}

/** Work may overlap, but spans on one thread must nest: each piece of work uses the first free thread. */
function freeLane(taken: ReadonlySet<string>): string {
  for (let lane = 1; ; lane += 1) {
    const name = lane === 1 ? "cluster" : `cluster (${lane})`;
    if (!taken.has(name)) return name;
  }
}

/**
 * Events that belong together come within this time, in any order: the next step may begin before the end of the one that it waited for
 * is reported. And a machine's own earlier phase is what it waited for, if no other step ended later by more than this.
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
