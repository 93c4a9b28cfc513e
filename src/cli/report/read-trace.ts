import { z } from "zod";
import { type BeltEvent, phases } from "../../state/events.ts";
import { type Run, runOf } from "./run.ts";

const text = z.string();
const args = z.object({
  name: text.optional(),
  effect: z.enum(["changed", "unchanged"]).optional(),
  detail: text.exactOptional(),
  failed: text.optional(),
  message: text.optional(),
  hint: text.exactOptional(),
});
const traceSchema = z.object({
  otherData: z.object({
    startedAt: z.iso.datetime(),
    command: text.optional(),
    cluster: text.optional(),
    provider: text.optional(),
  }),
  traceEvents: z.array(
    z.object({
      name: text,
      cat: text.optional(),
      ph: text,
      tid: z.number(),
      ts: z.number().default(0),
      dur: z.number().default(0),
      args: args.default({}),
    }),
  ),
});
type TraceEvent = z.infer<typeof traceSchema>["traceEvents"][number];

/** Reads a run from the document of `--trace`; `undefined` if it is none. The events are those that the trace was made from. */
export function readTrace(document: unknown): Run | undefined {
  const trace = traceSchema.safeParse(document).data;
  if (!trace) return undefined;
  const { otherData, traceEvents } = trace;
  const { startedAt, command, cluster, provider } = otherData;
  const from = Date.parse(startedAt);
  const names = new Map(
    traceEvents.flatMap(({ name, tid, args }) => (name === "thread_name" ? [[tid, args.name]] : [])),
  );
  const events = traceEvents.flatMap((event) => eventsOf(event, String(names.get(event.tid)), from));
  const started = { event: "started", at: from, machines: [], source: "" } as const;
  if (command !== undefined && cluster !== undefined && provider !== undefined)
    events.push({ ...started, command, cluster, provider });
  const to = traceEvents.reduce((last, { ts, dur }) => Math.max(last, from + (ts + dur) / 1000), from);
  return runOf(
    events.sort((a, b) => a.at - b.at),
    { command, from, to, end: undefined },
  );
}

function eventsOf({ name, cat, ts, dur, args }: TraceEvent, thread: string, from: number): BeltEvent[] {
  const at = from + ts / 1000;
  const end = at + dur / 1000;
  const { effect, failed, detail, hint, message = "" } = args;
  if (cat === "note")
    return [{ event: "note", at, message: name, ...(thread === "cluster" ? {} : { machine: thread }) }];
  if (cat === "work") {
    const begun: BeltEvent = { event: "work-started", at, work: name };
    return effect ? [begun, { event: "work-finished", at: end, work: name, effect }] : [begun];
  }
  const phase = phases.find((one) => one === name);
  if (cat !== "phase" || !phase) return [];
  const own = { machine: thread, phase };
  const begun: BeltEvent = { event: "phase-started", at, ...own };
  const more = hint === undefined ? {} : { hint };
  if (failed !== undefined) return [begun, { event: "phase-failed", at: end, ...own, code: failed, message, ...more }];
  if (!effect) return [begun];
  return [begun, { event: "phase-finished", at: end, ...own, effect, ...(detail === undefined ? {} : { detail }) }];
}
