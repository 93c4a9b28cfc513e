import type { BeltEvent } from "../../state/events.ts";
import { messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { durationText } from "../arguments/units.ts";
import { exitCodes } from "../exit-code.ts";
import { errorJson, stackLines } from "../render/error.ts";
import { failureText } from "../render/progress/failure.ts";
import { verifiedLine } from "../render/progress/plain-lines.ts";
import { waitingText } from "../render/progress/waiting.ts";
import type { Level } from "./levels.ts";

/** One line of a log, before it is written. */
export interface LogEntry {
  readonly level: Level;
  /** In milliseconds since the epoch. */
  readonly time: number;
  readonly msg: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** An event as a line: all its fields, and a sentence. */
export function entryOf(event: BeltEvent): LogEntry {
  const { at: time, ...fields } = event;
  const [level, msg] = told(event);
  return { level, time, msg, fields };
}

/** The last line: how the command ended, with the error if it was thrown. */
export function endOf({ name, code, error, time, durationMs }: End): LogEntry {
  const isMild = code === exitCodes.partial || code === exitCodes.interrupted;
  const level = code === exitCodes.done ? "info" : isMild ? "warn" : "error";
  const msg = `belt ${name} ended after ${durationText(durationMs)} with exit code ${code}`;
  if (error === undefined) return { level, time, msg, fields: { exitCode: code, durationMs: Math.round(durationMs) } };
  const all = error instanceof AggregateError ? error.errors : [error];
  const err = { ...errorJson(error), message: all.map(messageOf).join("\n"), stack: stackLines(error).join("\n") };
  return {
    level,
    time,
    msg: `${msg}: ${err.message}`,
    fields: { exitCode: code, durationMs: Math.round(durationMs), err },
  };
}

interface End {
  readonly name: string;
  readonly code: number;
  readonly error: unknown;
  readonly time: number;
  readonly durationMs: number;
}

function told(event: BeltEvent): readonly [Level, string] {
  switch (event.event) {
    case "started":
      return ["info", `cluster ${event.cluster} on ${event.provider}, from ${event.source}`];
    case "phase-started":
      return ["debug", `${event.machine}: ${event.phase} ...`];
    case "phase-finished": {
      const detail = event.detail === undefined ? "" : ` (${event.detail})`;
      return [event.effect === "changed" ? "info" : "debug", `${event.machine}: ${event.phase} done${detail}`];
    }
    case "phase-failed":
      return ["error", `${event.machine}: failed ${failureText(event)}`];
    case "machine-state":
      return ["debug", `${event.machine}: ${event.state}`];
    case "waiting":
      return ["warn", `${event.machine} ${waitingText(event)}`];
    case "machine-ready":
      return ["info", `${event.machine}: ready`];
    case "machine-removed":
      return ["info", `${event.machine}: ${event.released ? "released" : "removed"}`];
    case "work-started":
      return ["info", `${event.work} ...`];
    case "work-finished":
      return ["info", `${event.work}: done`];
    case "file-changed":
      return ["info", `${event.path}: written`];
    case "note":
      return ["info", event.machine === undefined ? event.message : `${event.machine}: ${event.message}`];
    case "verified":
      return ["info", verifiedLine(event.nodes)];
    case "finished":
      return finishedText(event);
  }
}

function finishedText({ outcome, failed }: Extract<BeltEvent, { event: "finished" }>): readonly [Level, string] {
  const level = outcome === "failed" ? "error" : outcome === "done" || outcome === "unchanged" ? "info" : "warn";
  return [level, `finished: ${outcome}${failed.length === 0 ? "" : ` (${compressNames(failed)})`}`];
}
