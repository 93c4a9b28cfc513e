import { findUndoable, lastStepMs } from "../ops/rollout/history.ts";
import type { JournalRecord } from "../state/journal/records.ts";
import { lastRollout } from "../state/journal/rollouts.ts";

/** Everything that is read from a journal's old rollouts. Compaction may drop whatever does not show here. */
export function journalViews(records: readonly JournalRecord[]): unknown {
  const commands = new Set(records.flatMap((record) => (record.kind === "command" ? [record.command] : [])));
  const durations = [...commands].sort().flatMap((command) =>
    [false, true].flatMap((replaces) => {
      const ms = lastStepMs(records, { command, replaces });
      return ms === undefined ? [] : [{ command, replaces, ms }];
    }),
  );
  return { last: lastRollout(records), undoable: findUndoable(records), durations };
}
