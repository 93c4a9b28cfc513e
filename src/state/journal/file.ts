import { BeltError } from "../../util/errors.ts";
import { appendDurably, cutFile, readTextIfThere, removePath, writeFileAtomic } from "../../util/fs/files.ts";
import type { JournalLines } from "../store.ts";

/** Enough for dozens of clusters of 10,000 machines, one after the other. */
const mostBytes = 256 * 2 ** 20;
/** In characters: several times the cluster file of 10,000 machines. A line that a crash cut short is not longer. */
const longestLine = 16 * 2 ** 20;

/**
 * A journal in a file. An incomplete last line from a crash is ignored, because nothing was done after it, and cut off before the
 * next line is written.
 */
export function journalFile(file: string): JournalLines {
  let cutTo: number | undefined;
  return {
    name: file,
    read: async () => {
      const text = (await readTextIfThere(file, mostBytes)) ?? "";
      const whole = text.slice(0, text.lastIndexOf("\n") + 1);
      if (text.length - whole.length > longestLine)
        throw new BeltError("state.damaged", `${file} ends in a line that is too long for a journal`, {
          hint: "Restore the file from a copy, or move it away and run `belt refresh`; the machines are not affected.",
        });
      cutTo = whole === text ? undefined : Buffer.byteLength(whole);
      return whole.split("\n").slice(0, -1);
    },
    append: async (lines) => {
      // In place: this needs no disk space, which may have been the problem.
      if (cutTo !== undefined) await cutFile(file, cutTo);
      cutTo = undefined;
      await appendDurably(file, textOf(lines));
    },
    replace: async (lines) => {
      await writeFileAtomic(file, textOf(lines), 0o600);
      cutTo = undefined;
    },
    remove: () => removePath(file),
  };
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}
