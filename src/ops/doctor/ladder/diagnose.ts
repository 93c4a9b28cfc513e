import type { Observed } from "../../../core/observe/observed.ts";
import { subject } from "../../../util/ranges/ranges.ts";
import { doubt, type Fault } from "./fault.ts";
import { type Diagnosing, managersFirst, mayBeAsked, seenFaults, symptomOf } from "./symptoms.ts";

/** How many machines are asked after a failure. More mostly share one cause, and `doctor` asks all. */
const mostSuspects = 16;

/**
 * Finds out why machines fail, the same way for every command. Only those are asked that the observation shows to fail, and those in
 * `also`, so a healthy cluster costs nothing. Changes nothing.
 */
export async function diagnose(
  context: Diagnosing,
  observed: Observed,
  also: readonly string[],
  signal: AbortSignal,
): Promise<readonly Fault[]> {
  const { state } = context.journal;
  const named = new Set(also);
  const suspects = observed.machines
    .filter(mayBeAsked)
    .filter((view) => named.has(view.name) || symptomOf(view, observed, state))
    .toSorted(managersFirst);
  if (suspects.length === 0) return seenFaults(observed, state);
  const { climb } = await import("./climb.ts");
  const views = suspects.slice(0, mostSuspects);
  const { faults } = await climb(context, observed, { views, isThorough: false }, signal);
  const rest = suspects.slice(mostSuspects).map(({ name }) => name);
  if (rest.length === 0) return faults;
  const more = `${subject(rest, "is also failing, and was", "are also failing, and were")} not diagnosed`;
  return [...faults, { ...doubt("address", rest, more, { fix: "belt doctor" }), kind: "problem" }];
}
