import { type BeltEvent, type Phase, phases } from "../../../state/events.ts";
import { Progress } from "../../../state/progress.ts";
import { progressEveryMs } from "../../../util/async/wait.ts";
import { count, durationText } from "../../arguments/units.ts";
import { isWaitNote } from "./heartbeat.ts";
import { failureText, sendingText, waitingText } from "./texts.ts";

/** The text of the live rows, updated by events: the phases with counts, and the failed and slowest machines. */
export class Rows {
  readonly progress = new Progress();
  /** Set it when the command has ended early: what was at work is then shown as stopped. */
  isStopped = false;
  #lastWork: string | undefined;
  /** The latest notes of waits, by what they wait for. At the end they are no news, so `progress` does not get them. */
  readonly #waits = new Map<string, { readonly at: number; readonly message: string }>();

  apply(event: BeltEvent): void {
    if (event.event === "note" && isWaitNote(event)) this.#waits.set(event.message.split(": ")[1] ?? "", event);
    else this.progress.apply(event);
    if (event.event === "work-finished") this.#lastWork = event.work;
  }

  /** The title of a phase's row; `undefined` until a machine reaches it. */
  phaseTitle(phase: Phase): string | undefined {
    const counted = this.progress.phases.get(phase);
    if (!counted) return undefined;
    const atWork = counted.begun - counted.done - counted.failed;
    const parts = [
      `${counted.done}/${counted.begun + this.progress.comingTo(phase)}`,
      ...(atWork > 0 ? [`${atWork} ${this.isStopped ? "stopped" : "at work"}`] : []),
      ...(counted.failed > 0 ? [`${counted.failed} failed`] : []),
    ];
    return `${phase.padEnd(Math.max(...phases.map((name) => name.length)))}  ${parts.join(", ")}`;
  }

  phaseFailed(phase: Phase): boolean {
    return (this.progress.phases.get(phase)?.failed ?? 0) > 0;
  }

  /** Whether the command ended before this phase did: machines were in it, or had yet to reach it. */
  phaseStopped(phase: Phase): boolean {
    const counted = this.progress.phases.get(phase);
    return this.isStopped && counted !== undefined && counted.done < counted.begun + this.progress.comingTo(phase);
  }

  /** The progress of the cluster as a whole. */
  clusterTitle(nowMs: number): string {
    const { works, announced } = this.progress;
    if (works.size > 0) return [...works].map(([work, since]) => `${work} (${durationText(nowMs - since)})`).join(", ");
    const machines = [...this.progress.machines.values()];
    const gone = machines.filter(({ removedAt }) => removedAt !== undefined);
    const released = gone.filter((machine) => machine.released).length;
    const parts = [
      ...(gone.length > released ? [`${gone.length - released} removed`] : []),
      ...(released > 0 ? [`${released} released`] : []),
    ];
    if (parts.length > 0) return parts.join(", ");
    const ready = machines.filter(({ readyAt }) => readyAt !== undefined).length;
    const total = Math.max(announced, ready);
    if (total === 0 && this.#lastWork !== undefined) return this.#lastWork; // no machines are concerned, as with images
    return ready > 0 ? `${ready} of ${total} machines ready` : count(total, "machine");
  }

  /** What the waits have found so far, at most `limit` of them. A wait that has missed its next note is over. */
  findings(nowMs: number, limit: number): readonly string[] {
    for (const [key, { at }] of this.#waits) if (nowMs - at > progressEveryMs + 500) this.#waits.delete(key);
    const ofMachines = [...this.progress.machines.values()].flatMap(({ atWork, waiting }) =>
      atWork && waiting?.found && waiting.until > nowMs ? waiting.found : [],
    );
    return [...ofMachines, ...[...this.#waits.values()].map(({ message }) => message)].slice(0, limit);
  }

  /** The failed machines and those that have been in their phase longest, at most `limit` lines. */
  machineLines(nowMs: number, limit: number): readonly string[] {
    const machines = [...this.progress.machines.values()];
    const width = machines.reduce((most, { name }) => Math.max(most, name.length), 0);
    const phaseWidth = machines.reduce((most, { atWork }) => Math.max(most, atWork?.phase.length ?? 0), 0);
    const failed = machines
      .filter(({ failure }) => failure)
      .slice(0, Math.max(limit - 2, Math.floor(limit / 2)))
      .flatMap(({ name, failure }) =>
        failure ? [`${name.padEnd(width)}  failed ${failureText({ machine: name, ...failure })}`] : [],
      );
    const slowest = machines
      .filter(({ atWork }) => atWork)
      .sort((a, b) => (a.atWork?.since ?? 0) - (b.atWork?.since ?? 0))
      .slice(0, limit)
      .flatMap(({ name, atWork, waiting, sending }) => (atWork ? [{ name, waiting, sending, ...atWork }] : []))
      .map(({ name, phase, since, waiting, sending }) => {
        const sent = sending && phase === "images" ? `  ${sendingText(sending)}` : "";
        const waitingFor =
          waiting && waiting.until > nowMs ? `  ${waitingText({ owes: waiting.owes, until: waiting.until })}` : "";
        return `${name.padEnd(width)}  ${phase.padEnd(phaseWidth)}  ${durationText(nowMs - since)}${waitingFor}${sent}`;
      });
    return [...failed, ...slowest].slice(0, limit);
  }
}
