import { BeltError } from "../../util/errors.ts";
import { appendLines, readTextIfThere, removePath, replaceDurably, revokeReplacements } from "../../util/fs/files.ts";
import type { JournalLines } from "../store.ts";

/** Enough for dozens of clusters of 10,000 machines, one after the other. */
const mostBytes = 256 * 2 ** 20;
/** In characters: several times the cluster file of 10,000 machines. A line that a crash cut short is not longer. */
const longestLine = 16 * 2 ** 20;

/**
 * A journal in a file. An incomplete last line, from a crash or a full disk, is ignored, because nothing was done after it, and cut
 * off before the next line is written.
 */
export function journalFile(file: string): JournalLines {
  let isOnlyWriter = false;
  /** An earlier holder of the lock may be suspended just before it replaces the file, and would undo what is written now. */
  const takeOver = async (): Promise<void> => {
    if (!isOnlyWriter) await revokeReplacements(file);
    isOnlyWriter = true;
  };
  return {
    name: file,
    read: async () => {
      isOnlyWriter = false;
      const lines = ((await readTextIfThere(file, mostBytes)) ?? "").split("\n");
      if ((lines.pop() ?? "").length <= longestLine) return lines;
      throw new BeltError("state.damaged", `${file} ends in a line that is too long for a journal`, {
        hint: "Restore the file from a copy, or move it away and run `belt refresh`; the machines are not affected.",
      });
    },
    append: async (lines) => {
      await takeOver();
      await appendLines(file, textOf(lines));
    },
    replace: async (lines, confirm) => {
      await takeOver();
      await replaceDurably(file, textOf(lines), confirm);
    },
    remove: async () => {
      await revokeReplacements(file);
      await removePath(file);
    },
  };
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}
