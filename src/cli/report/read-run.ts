import { z } from "zod";
import { type BeltEvent, phases } from "../../state/events.ts";
import { BeltError } from "../../util/errors.ts";
import { parseJson } from "../../util/text/json.ts";
import { type Run, type RunEnd, runOf } from "./run.ts";

const text = z.string();
const optional = text.exactOptional();
const at = z.number();
const ofPhase = { at, machine: text, phase: z.enum(phases) };
const effect = z.enum(["changed", "unchanged"]);

/** The events that a report shows; a log has more. */
const eventSchema = z.discriminatedUnion("event", [
  z.object({
    event: z.literal("started"),
    at,
    command: text,
    cluster: text,
    provider: text,
    machines: z.array(text),
    source: text,
  }),
  z.object({ event: z.literal("phase-started"), ...ofPhase }),
  z.object({ event: z.literal("phase-finished"), ...ofPhase, effect, detail: optional }),
  z.object({ event: z.literal("phase-failed"), ...ofPhase, code: text, message: text, hint: optional }),
  z.object({ event: z.literal("work-started"), at, work: text }),
  z.object({ event: z.literal("work-finished"), at, work: text, effect }),
  z.object({ event: z.literal("waiting"), at, machine: text, owes: text, until: z.number() }),
  z.object({ event: z.literal("note"), at, machine: optional, message: text }),
]) satisfies z.ZodType<BeltEvent>;

const lineSchema = z.looseObject({ level: z.number(), time: at, msg: text });
const firstSchema = z.object({ command: text, version: text });
const lastSchema = z.object({
  exitCode: z.number(),
  err: z.object({ code: text, message: text, hint: text.optional() }).optional(),
});

/**
 * Reads a run from its log or its trace.
 *
 * @throws BeltError `usage.invalid` if the text is neither.
 */
export function readRun(file: string, content: string): Run {
  const run = readTrace(parseJson(content)) ?? readLog(content);
  if (run) return run;
  throw new BeltError("usage.invalid", `${file} is neither a log nor a trace of belt`, {
    reason: "bad-file",
    hint: "Logs are in .belt/NAME/log/; traces are written with --trace.",
  });
}

function readLog(content: string): Run | undefined {
  // A killed command may have left half a line.
  const lines = content.split("\n").flatMap((line) => lineSchema.safeParse(parseJson(line)).data ?? []);
  const [first] = lines;
  const last = lines.at(-1);
  if (!first || !last) return undefined;
  const events = lines.flatMap((line) => eventSchema.safeParse({ ...line, at: line.time }).data ?? []);
  const { command } = firstSchema.safeParse(first).data ?? {};
  return runOf(events, { command, from: first.time, to: last.time, end: endIn(last) });
}

function endIn(last: unknown): RunEnd | undefined {
  const end = lastSchema.safeParse(last).data;
  return end && { exitCode: end.exitCode, error: end.err && { ...end.err, hint: end.err.hint } };
}

const args = z.object({
  name: optional,
  effect: effect.exactOptional(),
  detail: optional,
  failed: optional,
  message: optional,
  hint: optional,
  unfinished: z.literal(true).exactOptional(),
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

/** Reads a run from the document of `--trace`; `undefined` if it is none.  */
function readTrace(document: unknown): Run | undefined {
  const trace = traceSchema.safeParse(document).data;
  if (!trace) return undefined;
  const { otherData, traceEvents } = trace;
  const { startedAt, command, cluster, provider } = otherData;
  const from = Date.parse(startedAt);
  const names = new Map(
    traceEvents.flatMap(({ name, tid, args }) => (name === "thread_name" ? [[tid, args.name]] : [])),
  );
  const events = traceEvents
    .map(({ name, cat: category, tid, ts, dur, args }) => {
      const start = from + ts / 1000;
      return { thread: String(names.get(tid)), name, category, start, end: start + dur / 1000, args };
    })
    .sort((a, b) => a.start - b.start);
  const spans = events.flatMap(({ category, ...span }) =>
    category === "phase" || category === "work" ? [{ ...span, category } as const] : [],
  );
  const notes = events
    .filter(({ category }) => category === "note")
    .map(({ start, thread, name }) => ({ at: start, machine: thread === "cluster" ? undefined : thread, text: name }));
  const to = events.reduce((last, { end }) => Math.max(last, end), from);
  return { command: command ?? "", cluster, provider, from, to, spans, notes, end: undefined };
}
