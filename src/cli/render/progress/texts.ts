import type { BeltEvent } from "../../../state/events.ts";
import type { MachineProgress, Note, Progress } from "../../../state/progress.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { briefNames, fewMachines, firstLines, gatheredLines, withBriefNames } from "../many.ts";

/** Whether a command concerns too many machines to name each. */
export function isLarge({ announced, machines }: Progress): boolean {
  return Math.max(announced, machines.size) > fewMachines;
}

/** What a machine has yet to do, and until when belt waits for it, in local time: `has yet to let root in; belt waits until 14:03:20 at most`. */
export function waitingText({ owes, found, until }: NonNullable<MachineProgress["waiting"]>): string {
  return `has yet to ${owes}${found ? `: ${found}` : ""}; belt waits until ${new Date(until).toTimeString().slice(0, 8)} at most`;
}

/** How far an image is: `shop:2, 120 MiB of 300 MiB`. */
export function sendingText({ image, sentBytes, totalBytes }: NonNullable<MachineProgress["sending"]>): string {
  return `${image}, ${bytesText(sentBytes)} of ${bytesText(totalBytes)}`;
}

/** Where a machine failed and why, after its name: `at reach: no route`. Messages often begin with that name. */
export function failureText({
  machine,
  phase,
  message,
}: Pick<Extract<BeltEvent, { event: "phase-failed" }>, "machine" | "phase" | "message">): string {
  const name = `${machine}: `;
  return `at ${phase}: ${message.startsWith(name) ? message.slice(name.length) : message}`;
}

/** One line for each message, with all machines that it was found on. */
export function foldedLines(found: readonly { readonly name: string; readonly message: string }[]): readonly string[] {
  return gatheredLines(found.map(({ name, message }) => ({ name, text: message })));
}

/** One line for each note, with all machines that reported it; for a large cluster, a screenful at most. */
export function noteLines(
  progress: Progress,
  notes: readonly Note[] = [...progress.notes.values()],
): readonly string[] {
  if (!isLarge(progress))
    return notes.map(({ message, machines }) =>
      machines.size === 0 ? message : `${briefNames(machines)}: ${message}`,
    );
  const said = notes.flatMap(({ message, machines }) => {
    const text = withBriefNames(message);
    return machines.size === 0 ? [{ name: "", kind: "cluster", text }] : [...machines].map((name) => ({ name, text }));
  });
  return firstLines(gatheredLines(said, true));
}

/** What follows the first colon of a note, with the parenthesis that the colon stands in. */
const explanation = /( \([^)]*)?: .*/s;

/**
 * The notes at the end of plain lines: what is true of hosts, in full; and for what happened to more than one machine, and was
 * told of the first, the others without the explanation. In a large cluster, these were told with the first.
 */
export function closingLines(progress: Progress): readonly string[] {
  const notes = [...progress.notes.values()];
  const ofHosts = notes.filter(({ about }) => about === "host");
  if (isLarge(progress)) return noteLines(progress, ofHosts);
  return notes.flatMap((note) => {
    if (note.about === "host") return noteLines(progress, [note]);
    const others = [...note.machines].slice(1);
    return others.length > 0 ? [`also ${briefNames(others)}: ${note.message.replace(explanation, "")}`] : [];
  });
}
