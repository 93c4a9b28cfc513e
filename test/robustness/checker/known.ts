import type { Entry, History } from "./history.ts";
import { attempted, succeeded } from "./model.ts";
import type { Violation } from "./rules.ts";

interface KnownFault {
  readonly name: string;
  /** What the rules say of it. */
  readonly what: RegExp;
  /** Its circumstances, so that another fault with the same symptom still fails the run. */
  readonly when: (entry: Entry, past: readonly Entry[], history: History) => unknown;
}

/** Faults of belt that are not fixed yet. A run names them and goes on. The fix of a fault deletes its item. */
const knownFaults: readonly KnownFault[] = [
  {
    name: "each folder has its own list of operators",
    what: /logs in, although|has access, and is refused|up changed .*authorized_keys/,
    when: (_, past) => {
      const since = past.slice(past.findIndex((one) => succeeded(one, /^export/)));
      return since.some((one) => attempted(one, /^access/)) && since.some(({ step }) => step.folder);
    },
  },
];

export function knownAs({ what, index }: Violation, history: History): string | undefined {
  const past = history.entries.slice(0, index + 1);
  return knownFaults.find((fault) => fault.what.test(what) && fault.when(past[index], past, history))?.name;
}
