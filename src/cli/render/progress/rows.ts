import { type BeltEvent, type Phase, phases } from "../../../state/events.ts";
import { nothingYet, type PhaseCount, type Progress, progressAfter } from "../../../state/progress.ts";
import { count, durationText } from "../../arguments/units.ts";
import { failureText, sendingText, waitingText } from "./texts.ts";

/** The text of the live rows, updated by events: the phases with counts, and the failed and slowest machines. */
export class Rows {
  progress = nothingYet;
  /** Set it when the command has ended early: what was at work is then shown as stopped. */
  isStopped = false;
  #lastWork: string | undefined;

  apply(event: BeltEvent): void {
    this.progress = progressAfter(this.progress, event);
    if (event.event === "work-finished") this.#lastWork = event.work;
  }

  /** The title of a phase's row; `undefined` until a machine reaches it. */
  phaseTitle(phase: Phase): string | undefined {
    const counted = this.progress.phases[phase];
    if (!counted) return undefined;
    const atWork = counted.begun - counted.done - counted.failed;
    const parts = [
      `${counted.done}/${totalOf(this.progress, phase, counted)}`,
      ...(atWork > 0 ? [`${atWork} ${this.isStopped ? "stopped" : "at work"}`] : []),
      ...(counted.failed > 0 ? [`${counted.failed} failed`] : []),
    ];
    return `${phase.padEnd(Math.max(...phases.map((name) => name.length)))}  ${parts.join(", ")}`;
  }

  phaseFailed(phase: Phase): boolean {
    return (this.progress.phases[phase]?.failed ?? 0) > 0;
  }

  /** Whether the command ended before this phase did: machines were in it, or had yet to reach it. */
  phaseStopped(phase: Phase): boolean {
    const counted = this.progress.phases[phase];
    return this.isStopped && counted !== undefined && counted.done < totalOf(this.progress, phase, counted);
  }

  /** The progress of the cluster as a whole. */
  clusterTitle(nowMs: number): string {
    const { works, machines, started } = this.progress;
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
    if (total === 0 && this.#lastWork !== undefined) return this.#lastWork; // no machines are concerned, as with images
    return ready > 0 ? `${ready} of ${total} machines ready` : count(total, "machine");
  }

  /** The failed machines and those that have been in their phase longest, at most `limit` lines. */
  machineLines(nowMs: number, limit: number): readonly string[] {
    const { machines } = this.progress;
    const width = Math.max(0, ...machines.map(({ name }) => name.length));
    const phaseWidth = Math.max(0, ...machines.map(({ atWork }) => atWork?.phase.length ?? 0));
    const failed = machines.flatMap(({ name, failure }) =>
      failure ? [`${name.padEnd(width)}  failed ${failureText({ machine: name, ...failure })}`] : [],
    );
    const slowest = machines
      .flatMap(({ name, atWork, waiting, sending }) => (atWork ? [{ name, waiting, sending, ...atWork }] : []))
      .sort((a, b) => a.since - b.since)
      .map(({ name, phase, since, waiting, sending }) => {
        const sent = sending && phase === "images" ? `  ${sendingText(sending)}` : "";
        const waitingFor = waiting && waiting.until > nowMs ? `  ${waitingText(waiting)}` : "";
        return `${name.padEnd(width)}  ${phase.padEnd(phaseWidth)}  ${durationText(nowMs - since)}${waitingFor}${sent}`;
      });
    const shownFailed = failed.slice(0, Math.max(limit - 2, Math.floor(limit / 2)));
    return [...shownFailed, ...slowest].slice(0, limit);
  }
}

/** How many machines go through a phase: those that have begun it, and those that may still come to it. */
function totalOf({ started, machines }: Progress, phase: Phase, { begun }: PhaseCount): number {
  const coming = new Set(started?.machines);
  const later = phases.slice(phases.indexOf(phase));
  for (const { name, phases: own = {}, readyAt, removedAt, failure } of machines)
    if ((readyAt ?? removedAt ?? failure) !== undefined || later.some((one) => own[one])) coming.delete(name);
  return begun + coming.size;
}
