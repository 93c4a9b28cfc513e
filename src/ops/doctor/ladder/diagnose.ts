import type { Observed } from "../../../core/observe/observed.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { subject } from "../../../util/ranges/ranges.ts";
import { doubt } from "./fault.ts";
import { type Diagnosing, managersFirst, mayBeAsked, seenFaults, symptomOf } from "./symptoms.ts";

/** The most machines to diagnose after a failure. Larger numbers usually share one cause, and `doctor` checks them all. */
const maxSuspects = 16;

/**
 * Finds out why machines fail, the same way for every command. It connects only to the machines that show a symptom and to those in
 * `also`, so a healthy cluster costs nothing. Changes nothing.
 */
export async function diagnose(
  context: Diagnosing,
  observed: Observed,
  also: readonly string[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { state } = context.journal;
  const named = new Set(also);
  const suspects = observed.machines
    .filter(mayBeAsked)
    .filter((view) => named.has(view.name) || symptomOf(view, observed, state))
    .toSorted(managersFirst);
  if (suspects.length === 0) return seenFaults(observed, state);
  const { climb } = await import("./climb.ts");
  const views = suspects.slice(0, maxSuspects);
  const { faults } = await climb(context, observed, { views, isThorough: false }, signal);
  const rest = suspects.slice(maxSuspects).map(({ name }) => name);
  if (rest.length === 0) return faults;
  const more = `${subject(rest, "is also failing, and was", "are also failing, and were")} not diagnosed`;
  return [...faults, { ...doubt("address", rest, more, { fix: belt("doctor") }), severity: "problem" }];
}
