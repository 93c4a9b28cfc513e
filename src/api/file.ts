import type { ClusterContext } from "../core/context.ts";
import { type EditedFile, editFile, type FileEdit } from "../core/run/file-edit.ts";
import { conclude } from "../core/run/outcome.ts";
import { RunResults } from "../core/run/results.ts";
import { underLock } from "../core/run/under-lock.ts";

/** The cluster file. */
export interface ClusterFile {
  /** Prepares a change that keeps comments and order; nothing is written. @throws BeltError `spec.invalid`, `usage.invalid` */
  edit(edit: FileEdit): Promise<EditedFile>;
  /** Writes the edited file, and does nothing else. */
  write(file: EditedFile, signal: AbortSignal): Promise<void>;
}

/** The file of an open cluster. */
export function fileOn(context: ClusterContext): ClusterFile {
  return {
    edit: (edit) => editFile(context, edit),
    write: async (file, signal) => {
      await underLock(context, { command: "cluster update", machines: [], file, signal }, async (held) => {
        await held.save();
        return conclude(held.context, new RunResults(held.context), [], "");
      });
    },
  };
}
