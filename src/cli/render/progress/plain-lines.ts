import type { BeltEvent } from "../../../state/events.ts";
import { Progress } from "../../../state/progress.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { durationText } from "../../arguments/units.ts";
import { firstLines, gatheredLines, withBriefNames } from "../many.ts";
import type { Paint } from "../paint.ts";
import { isWaitNote } from "./heartbeat.ts";
import type { Renderer } from "./renderer.ts";
import { closingLines, failureText, isLarge, sendingText, waitingText } from "./texts.ts";

/** How long the first of several machines waits for others with the same fate: their events come within a few writes to the disk. */
const gatheringMs = 100;

/** How often the machines of a large cluster are summed up: a little sooner than the heartbeat would speak. */
const digestMs = 8000;

/** How many lines about a large cluster as a whole are printed at once in that time; further ones wait for the digest. */
const linesAtOnce = 6;

interface Shown {
  readonly paint: Paint;
  readonly clock: Clock;
}

/**
 * One line for each important event: work, notes, a machine that is ready, removed or failed. Successful steps print nothing, nor
 * do machines that were found ready. What happens to several machines at once is one line, with their range; what is true of hosts
 * anyway comes at the end, once for all of them. A large cluster gets a {@link digest} instead.
 */
export function plainLines(write: (text: string) => void, { paint, clock }: Shown): Renderer {
  const closed = new AbortController();
  const progress = new Progress();
  const large = digest(write, progress, { paint, clock }, closed.signal);
  let alike: { readonly fate: string; readonly machines: string[] } | undefined;
  const flush = (): void => {
    if (alike) write(`${compressNames(alike.machines)}: ${alike.fate}\n`);
    alike = undefined;
  };
  return {
    emit: (event) => {
      if (isLarge(progress)) {
        flush();
        large.add(event);
        progress.apply(event);
        return;
      }
      const fate = fateIn(event, paint);
      const line = fate === undefined ? plainLine(event, progress) : undefined;
      progress.apply(event);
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
      large.flush();
      for (const line of closingLines(progress)) write(`${line}\n`);
    },
  };
}

/** Collects what happens to many machines, and prints a few lines of it at intervals: failures first, then a count of those that ended. */
function digest(write: (text: string) => void, progress: Progress, { paint, clock }: Shown, closed: AbortSignal) {
  let held: { readonly name: string; readonly kind: BeltEvent["event"]; readonly text: string }[] = [];
  let printed: number | undefined; // in this interval, if one has begun
  const ended = new Set<string>();
  let reported = 0;
  const flush = (): void => {
    const ordered = held.toSorted((a, b) => Number(b.kind === "phase-failed") - Number(a.kind === "phase-failed"));
    for (const line of firstLines(gatheredLines(ordered, true))) write(`${line}\n`);
    if (held.length > 0 && ended.size > reported)
      write(`${ended.size} of ${Math.max(progress.announced, progress.machines.size)} machines have finished\n`);
    [held, reported] = [[], ended.size];
  };
  const endInterval = (): void => {
    printed = undefined;
    flush();
  };
  const add = (event: BeltEvent): void => {
    const [kind, name] = [event.event, ("machine" in event ? event.machine : undefined) ?? ""];
    const fate = fateIn(event, paint);
    if (fate !== undefined || kind === "machine-ready") ended.add(name);
    const line = fate ?? digestText(event, progress);
    if (line === undefined) return;
    if (printed === undefined) clock.sleep(digestMs, closed).then(endInterval, () => {}); // `close` flushes, too
    printed ??= 0;
    const text = withBriefNames(line);
    if (name !== "" || (printed >= linesAtOnce && kind !== "verified")) {
      held.push({ name, kind, text });
      return;
    }
    if (printed === 0 || kind === "verified") flush();
    printed += 1;
    write(`${text}\n`);
  };
  return { add, flush };
}

/** {@link plainLine} without the machine's name and times, so that it is the same for many. */
function digestText(event: BeltEvent, before: Progress): string | undefined {
  if (event.event === "waiting") {
    const found = event.found?.replace(/\S+ \(\S+ (port \d+)\)/, "$1");
    return `yet to ${event.owes}${found ? `: ${found}` : ""}`;
  }
  if (event.event === "sending") return event.sentBytes < event.totalBytes ? undefined : `got ${event.image}`;
  if (event.event === "machine-ready") return before.machines.get(event.machine)?.changed ? "ready" : undefined;
  if (event.event === "note" && event.machine !== undefined) return event.about === "host" ? undefined : event.message;
  return plainLine(event, before);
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
      const last = before.machines.get(event.machine)?.sending;
      const quarter = (sentBytes: number): number => Math.floor((4 * sentBytes) / event.totalBytes);
      const isFurther = quarter(event.sentBytes) > quarter(last?.image === event.image ? last.sentBytes : 0);
      return isFurther ? `${event.machine}: ${sendingText(event)}` : undefined;
    }
    case "machine-ready": {
      const { changed = false, since } = before.machines.get(event.machine) ?? {};
      return changed ? `${event.machine}: ready${after(since, event.at)}` : undefined;
    }
    case "work-started":
      return `${event.work} ...`;
    case "work-finished":
      return event.effect === "changed"
        ? `${event.work}: done${after(before.works.get(event.work), event.at)}`
        : undefined;
    case "file-changed":
      return `${event.path}: written`;
    case "note":
      if (isWaitNote(event)) return event.message;
      // Printed once, or at the end; other machines with the same note are listed there.
      if (event.about === "host" || before.notes.has(event.message)) return undefined;
      return event.machine === undefined ? event.message : `${event.machine}: ${event.message}`;
    case "verified":
      return verifiedLine(event.nodes, before);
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

/** The final state of the swarm as a manager sees it, in one line. After a failure, "verified" would claim too much. */
export function verifiedLine(nodes: Extract<BeltEvent, { event: "verified" }>["nodes"], progress?: Progress): string {
  const hasFailures = [...(progress?.phases.values() ?? [])].some(({ failed }) => failed > 0);
  const ready = nodes.filter((node) => node.status === "ready").length;
  const managers = nodes.filter((node) => node.role === "manager").length;
  return `${hasFailures ? "seen" : "verified"} from a manager: ${ready} of ${nodes.length} nodes ready (managers: ${managers}, workers: ${nodes.length - managers})`;
}

function after(from: number | undefined, at: number): string {
  return from === undefined ? "" : ` after ${durationText(at - from)}`;
}
