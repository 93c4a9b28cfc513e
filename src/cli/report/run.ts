import type { BeltEvent } from "../../state/events.ts";
import { boundsOf, type Span, spansOf } from "./spans.ts";

/** One run of a command, as a report shows it. Times are in milliseconds since the epoch. */
export interface Run {
  /** Such as `up`. */
  readonly command: string;
  readonly cluster: string | undefined;
  readonly provider: string | undefined;
  readonly from: number;
  readonly to: number;
  readonly spans: readonly Span[];
  /** What was told, and which machines belt waited for, in order. */
  readonly notes: readonly { readonly at: number; readonly machine: string | undefined; readonly text: string }[];
  /** Absent if the log has no end: belt was killed, or is still at work. A trace does not tell it. */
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
