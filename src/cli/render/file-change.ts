import type { FileChange } from "../../core/run/file-edit.ts";
import type { CliContext } from "../context.ts";
import { say } from "../output.ts";
import { lineDiff } from "./line-diff.ts";

/** Shows the changes to a cluster file, if any. */
export function showFileChange(context: CliContext, change: FileChange): void {
  for (const line of fileChangeLines(change)) say(context, line);
}

/** The changes to a cluster file: its path, then the lines that differ. Empty if there are none. */
export function fileChangeLines({ path, before, copied, after }: FileChange): readonly string[] {
  if (before === after) return [];
  const title = before !== "" ? `${path}:` : `${path} is new${copied === undefined ? "" : ", with this change"}:`;
  return [title, lineDiff(copied ?? before, after).trimEnd()];
}
