import type { Change } from "../../core/plan/planned.ts";
import { lastStepMs, type StepKind } from "../../ops/rollout/history.ts";
import type { JournalRecord } from "../../state/journal/records.ts";
import { durationText } from "../arguments/units.ts";

/** How long machines will take one after another, going by the last rollout of each kind; no line if one of them is the first. */
export function stepTimeLines(
  records: readonly JournalRecord[],
  kinds: readonly (StepKind & { readonly machines: number })[],
): readonly string[] {
  const times = kinds
    .filter(({ machines }) => machines > 0)
    .map((kind) => (lastStepMs(records, kind) ?? Number.NaN) * kind.machines);
  const ms = times.reduce((sum, one) => sum + one, 0);
  return ms > 0 ? [`This takes about ${durationText(ms)}, going by the last time.`] : [];
}

/** {@link stepTimeLines} for the machines whose engines `up` restarts, and those that it replaces. */
export function upTimeLines(records: readonly JournalRecord[], changes: readonly Change[]): readonly string[] {
  const count = (action: Change["action"]): number => changes.filter((change) => change.action === action).length;
  return stepTimeLines(records, [
    { command: "belt up", replaces: false, machines: count("restart-engine") },
    { command: "belt up", replaces: true, machines: count("replace") },
  ]);
}
