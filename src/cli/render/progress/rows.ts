import { type BeltEvent, type Phase, phases } from "../../../state/events.ts";
import { nothingYet, type PhaseCount, type Progress, progressAfter } from "../../../state/progress.ts";
import { count, durationText } from "../../arguments/units.ts";
import { failureText } from "./failure.ts";
import { waitingText } from "./waiting.ts";

/** The text of the live rows, updated by events: the phases with counts, and the failed and slowest machines. */
export interface Rows {
  apply(event: BeltEvent): void;
  progress(): Progress;
  /** The title of a phase's row; `undefined` until a machine reaches it. */
  phaseTitle(phase: Phase): string | undefined;
  phaseFailed(phase: Phase): boolean;
  /** Whether the command ended before this phase did: machines were in it, or had yet to reach it. */
  phaseStopped(phase: Phase): boolean;
  /** Call it when the command has ended early: what was at work is then shown as stopped. */
  stop(): void;
  /** The progress of the cluster as a whole. */
  clusterTitle(nowMs: number): string;
  /** The failed machines and those that have been in their phase longest, at most `limit` lines. */
  machineLines(nowMs: number, limit: number): readonly string[];
}

/** Rows before anything happened. */
export function createRows(): Rows {
  let progress = nothingYet;
  let isStopped = false;
  let lastWork: string | undefined;
  return {
    apply: (event) => {
      progress = progressAfter(progress, event);
      if (event.event === "work-finished") lastWork = event.work;
    },
    progress: () => progress,
    phaseTitle: (phase) => phaseTitle(progress, phase, isStopped ? "stopped" : "at work"),
    phaseFailed: (phase) => (progress.phases[phase]?.failed ?? 0) > 0,
    phaseStopped: (phase) => {
      const counted = progress.phases[phase];
      return isStopped && counted !== undefined && counted.done < totalOf(progress, phase, counted);
    },
    stop: () => {
      isStopped = true;
    },
    clusterTitle: (nowMs) => clusterTitle(progress, nowMs, lastWork),
    machineLines: (nowMs, limit) => machineLines(progress, nowMs, limit),
  };
}

function phaseTitle(progress: Progress, phase: Phase, unfinished: "at work" | "stopped"): string | undefined {
  const counted = progress.phases[phase];
  if (!counted) return undefined;
  const atWork = counted.begun - counted.done - counted.failed;
  const parts = [
    `${counted.done}/${totalOf(progress, phase, counted)}`,
    ...(atWork > 0 ? [`${atWork} ${unfinished}`] : []),
    ...(counted.failed > 0 ? [`${counted.failed} failed`] : []),
  ];
  return `${phase.padEnd(Math.max(...phases.map((name) => name.length)))}  ${parts.join(", ")}`;
}

/** How many machines go through a phase: those that have begun it, and those that may still come to it. */
function totalOf({ started, machines }: Progress, phase: Phase, { begun }: PhaseCount): number {
  const coming = new Set(started?.machines);
  const later = phases.slice(phases.indexOf(phase));
  for (const { name, phases: own = {}, readyAt, removedAt, failure } of machines)
    if ((readyAt ?? removedAt ?? failure) !== undefined || later.some((one) => own[one])) coming.delete(name);
  return begun + coming.size;
}

function clusterTitle({ works, machines, started }: Progress, nowMs: number, lastWork: string | undefined): string {
  if (works.length > 0) return works.map(({ work, since }) => `${work} (${durationText(nowMs - since)})`).join(", ");
  const gone = machines.filter(({ removedAt }) => removedAt !== undefined);
  const released = gone.filter((machine) => machine.released).length;
  const parts = [
    ...(gone.length > released ? [`${gone.length - released} removed`] : []),
    ...(released > 0 ? [`${released} released`] : []),
  ];
  if (parts.length > 0) return parts.join(", ");
  const ready = machines.filter(({ readyAt }) => readyAt !== undefined).length;
  const total = Math.max(started?.machines.length ?? 0, ready);
  if (total === 0 && lastWork !== undefined) return lastWork; // no machines are concerned, as with images
  return ready > 0 ? `${ready} of ${total} machines ready` : count(total, "machine");
}

function machineLines({ machines }: Progress, nowMs: number, limit: number): readonly string[] {
  const width = Math.max(0, ...machines.map(({ name }) => name.length));
  const phaseWidth = Math.max(0, ...machines.map(({ atWork }) => atWork?.phase.length ?? 0));
  const failed = machines.flatMap(({ name, failure }) =>
    failure ? [`${name.padEnd(width)}  failed ${failureText({ machine: name, ...failure })}`] : [],
  );
  const slowest = machines
    .flatMap(({ name, atWork, waiting }) => (atWork ? [{ name, waiting, ...atWork }] : []))
    .sort((a, b) => a.since - b.since)
    .map(({ name, phase, since, waiting }) => {
      const owes = waiting && waiting.until > nowMs ? `  ${waitingText(waiting)}` : "";
      return `${name.padEnd(width)}  ${phase.padEnd(phaseWidth)}  ${durationText(nowMs - since)}${owes}`;
    });
  const shownFailed = failed.slice(0, Math.max(limit - 2, Math.floor(limit / 2)));
  return [...shownFailed, ...slowest].slice(0, limit);
}
