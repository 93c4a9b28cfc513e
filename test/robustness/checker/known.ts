import type { Entry, History } from "./history.ts";
import type { Violation } from "./rules.ts";

interface KnownFault {
  readonly name: string;
  /** What the rules say of it. */
  readonly what: RegExp;
  /** Its circumstances, so that another fault with the same symptom still fails the run. */
  readonly when: (entry: Entry, past: readonly Entry[], history: History) => unknown;
}

/** Faults of belt that are not fixed yet. A run names them and goes on. The fix of a fault deletes its item. */
const knownFaults: readonly KnownFault[] = [];

export function knownAs({ what, index }: Violation, history: History): string | undefined {
  const past = history.entries.slice(0, index + 1);
  return knownFaults.find((fault) => fault.what.test(what) && fault.when(past[index], past, history))?.name;
}
