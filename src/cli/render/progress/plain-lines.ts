import type { BeltEvent } from "../../../state/events.ts";
import { machineIn, nothingYet, type Progress, progressAfter } from "../../../state/progress.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { durationText } from "../../arguments/units.ts";
import type { Paint } from "../paint.ts";
import { isWaitNote } from "./heartbeat.ts";
import type { Renderer } from "./renderer.ts";
import { closingLines, failureText, sendingText, waitingText } from "./texts.ts";

/** How long the first of several machines waits for others with the same fate: their events come within a few writes to the disk. */
const gatheringMs = 100;

interface Shown {
  readonly paint: Paint;
  readonly clock: Clock;
}

/**
 * One line for each important event: work, notes, a machine that is ready, removed or failed. Successful steps print nothing, nor
 * do machines that were found ready. What happens to several machines at once is one line, with their range; what is true of hosts
 * anyway comes at the end, once for all of them.
 */
export function plainLines(write: (text: string) => void, { paint, clock }: Shown): Renderer {
  const closed = new AbortController();
  let progress = nothingYet;
  let alike: { readonly fate: string; readonly machines: string[] } | undefined;
  const flush = (): void => {
    if (alike) write(`${compressNames(alike.machines)}: ${alike.fate}\n`);
    alike = undefined;
  };
  return {
    emit: (event) => {
      const fate = fateIn(event, paint);
      const line = fate === undefined ? plainLine(event, progress) : undefined;
      progress = progressAfter(progress, event);
      if (line !== undefined || (fate !== undefined && alike?.fate !== fate)) flush();
      if (line !== undefined) write(`${line}\n`);
      if (fate === undefined || !("machine" in event) || event.machine === undefined) return;
      if (!alike) clock.sleep(gatheringMs, closed.signal).then(flush, () => {}); // `close` flushes, too
      alike ??= { fate, machines: [] };
      alike.machines.push(event.machine);
    },
    close: async () => {
      closed.abort();
      flush();
      for (const line of closingLines(progress.notes)) write(`${line}\n`);
    },
  };
}

/** How a machine ended, if the event says so. */
function fateIn(event: BeltEvent, paint: Paint): string | undefined {
  if (event.event === "machine-removed") return event.released ? "released" : "removed";
  return event.event === "phase-failed" ? `${paint("red", "failed")} ${failureText(event)}` : undefined;
}

function plainLine(event: BeltEvent, before: Progress): string | undefined {
  switch (event.event) {
    case "waiting":
      return `${event.machine} ${waitingText(event)}`;
    case "sending": {
      const last = machineIn(before, event.machine)?.sending;
      const quarter = (sentBytes: number): number => Math.floor((4 * sentBytes) / event.totalBytes);
      const isFurther = quarter(event.sentBytes) > quarter(last?.image === event.image ? last.sentBytes : 0);
      return isFurther ? `${event.machine}: ${sendingText(event)}` : undefined;
    }
    case "machine-ready": {
      const { changed = false, since } = machineIn(before, event.machine) ?? {};
      return changed ? `${event.machine}: ready${after(since, event.at)}` : undefined;
    }
    case "work-started":
      return `${event.work} ...`;
    case "work-finished":
      return event.effect === "changed"
        ? `${event.work}: done${after(before.works.find(({ work }) => work === event.work)?.since, event.at)}`
        : undefined;
    case "file-changed":
      return `${event.path}: written`;
    case "note":
      if (isWaitNote(event)) return event.message;
      // Printed once, or at the end; other machines with the same note are listed there.
      if (event.about === "host" || before.notes.some(({ message }) => message === event.message)) return undefined;
      return event.machine === undefined ? event.message : `${event.machine}: ${event.message}`;
    case "verified":
      return verifiedLine(event.nodes);
    case "phase-failed":
    case "machine-removed":
    case "started":
    case "phase-started":
    case "machine-state":
    case "phase-finished":
    case "finished":
      return undefined;
  }
}

/** The final state of the swarm as a manager sees it, in one line. */
export function verifiedLine(nodes: Extract<BeltEvent, { event: "verified" }>["nodes"]): string {
  const ready = nodes.filter((node) => node.status === "ready").length;
  const managers = nodes.filter((node) => node.role === "manager").length;
  return `verified from a manager: ${ready} of ${nodes.length} nodes ready (managers: ${managers}, workers: ${nodes.length - managers})`;
}

function after(from: number | undefined, at: number): string {
  return from === undefined ? "" : ` after ${durationText(at - from)}`;
}
