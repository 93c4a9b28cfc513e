import { BeltError } from "../../../util/errors.ts";
import { visibleLine } from "../../../util/text/visible.ts";

const mostShown = 20;

/** Everything in a document that does not end up in the cluster file. Each reader reports here, so that nothing is dropped silently. */
export class Account {
  /** The document's name in messages. */
  readonly name: string;
  /** Entries that are no machines of the swarm. */
  readonly leftOut = new Set<string>();
  /** Columns and variables whose values are not used. Only their names: the values may be passwords. */
  readonly unused = new Set<string>();
  readonly #faults = new Set<string>();

  constructor(name: string) {
    this.name = name;
  }

  /** Notes an entry that is meant as a host, but cannot be one as it is written. */
  refuse(place: string, reason: string): void {
    this.#faults.add(visibleLine(`${place}: ${reason}`));
  }

  /** @throws BeltError `usage.invalid` with all entries that were refused. */
  check(): void {
    const faults = [...this.#faults];
    if (faults.length === 0) return;
    const count = faults.length === 1 ? "one problem" : `${faults.length} problems`;
    throw new BeltError("usage.invalid", `${this.name} has ${count}\n  ${someOf(faults, "\n  ")}`, {
      reason: "bad-file",
      hint: "Correct or remove these entries, and run belt init again.",
    });
  }

  /** The error for a text that breaks the rules of its format. */
  syntaxError(format: string, line: number, reason: string): BeltError {
    return new BeltError("usage.invalid", `${this.name} is not valid ${format}: line ${line}: ${visibleLine(reason)}`, {
      reason: "bad-file",
      hint: "Correct that line, or pipe in hosts as a tool prints them, such as terraform output -json",
    });
  }
}

/** The first items of a list, and how many more it has. */
export function someOf(items: readonly string[], separator = ", "): string {
  const more = items.length > mostShown ? [`and ${items.length - mostShown} more`] : [];
  return [...items.slice(0, mostShown), ...more].join(separator);
}
