import type { BeltEvent } from "../../state/events.ts";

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
        const thread = freeLane([...open.values()].flatMap((index) => spans[index] ?? []));
        begin(`work ${event.work}`, { thread, name: event.work, category: "work", start: event.at });
        break;
      }
      case "work-finished":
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
function freeLane(open: readonly Span[]): string {
  const taken = new Set(open.filter((span) => span.category === "work").map((span) => span.thread));
  for (let lane = 1; ; lane += 1) {
    const name = lane === 1 ? "cluster" : `cluster (${lane})`;
    if (!taken.has(name)) return name;
  }
}
