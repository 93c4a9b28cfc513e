import type { Note } from "../../../state/progress.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";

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
