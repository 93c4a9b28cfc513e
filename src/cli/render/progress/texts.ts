import type { BeltEvent } from "../../../state/events.ts";
import type { MachineProgress, Note } from "../../../state/progress.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";

/** What a machine has yet to do, and until when belt waits for it, in local time: `has yet to let root in; belt waits until 14:03:20 at most`. */
export function waitingText({ owes, until }: Pick<Extract<BeltEvent, { event: "waiting" }>, "owes" | "until">): string {
  return `has yet to ${owes}; belt waits until ${new Date(until).toTimeString().slice(0, 8)} at most`;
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

/** {@link noteLines} of single findings. */
export function foldedLines(found: readonly { readonly name: string; readonly message: string }[]): readonly string[] {
  const byMessage = [...Map.groupBy(found, ({ message }) => message)];
  return noteLines(byMessage.map(([message, some]) => ({ message, machines: some.map(({ name }) => name) })));
}

/** One line for each message, with all machines that reported it. */
export function noteLines(notes: readonly Note[]): readonly string[] {
  return notes.map(({ message, machines }) =>
    machines.length === 0 ? message : `${compressNames(machines)}: ${message}`,
  );
}

/**
 * The notes at the end of plain lines: what is true of hosts, in full; and for what happened to more than one machine, and was
 * told of the first, the others without the explanation.
 */
export function closingLines(notes: readonly Note[]): readonly string[] {
  return notes.flatMap((note) => {
    const { message, machines, about } = note;
    if (about === "host") return noteLines([note]);
    return machines.length > 1 ? [`also ${compressNames(machines.slice(1))}: ${message.replace(/: .*/s, "")}`] : [];
  });
}
