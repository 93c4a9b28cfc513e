import type { BeltEvent, Emit } from "../state/events.ts";
import type { CliContext } from "./context.ts";
import { say } from "./output.ts";

/** The events that show that nothing refuses the work any more. */
const begins: ReadonlySet<BeltEvent["event"]> = new Set(["phase-started", "work-started", "file-changed"]);

/** What a command is about to do. It is printed as the work begins, so that a refusal comes alone. */
export interface Announcement {
  add(...lines: readonly string[]): void;
  /** Prints it now. */
  print(): void;
  /** Prints it before a question, unless `--yes` answers that. */
  printIfAsking(): void;
  /** Open the cluster with this: it passes events on, and notices the first work. */
  readonly emit: Emit;
}

/** An empty announcement. */
export function announcement(context: CliContext, emit: Emit): Announcement {
  const lines: string[] = [];
  const print = (): void => {
    for (const line of lines.splice(0)) say(context, line);
  };
  return {
    add: (...more) => {
      lines.push(...more);
      if (context.globals.dryRun) print(); // no work follows, and a refusal is a part of the result
    },
    print,
    printIfAsking: () => {
      if (!context.globals.yes) print();
    },
    emit: (event) => {
      if (begins.has(event.event)) print();
      emit(event);
    },
  };
}
