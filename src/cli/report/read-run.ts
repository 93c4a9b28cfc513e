import { z } from "zod";
import { type BeltEvent, phases } from "../../state/events.ts";
import { BeltError } from "../../util/errors.ts";
import { parseJson } from "../../util/text/json.ts";
import { readTrace } from "./read-trace.ts";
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
