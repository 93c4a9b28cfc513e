import type { Journal } from "./journal/journal.ts";
import type { JournalState } from "./journal/state.ts";

/** Whether a machine was created according to this journal, or its creation was started. */
export function sawMade({ made, open }: JournalState, name: string): boolean {
  return made.includes(name) || open.some(({ operation, on }) => operation === "create" && on === name);
}

/** Records that a machine that was created here has answered: from now on it may hold data. */
export async function noteReached(journal: Journal, name: string): Promise<void> {
  if (sawMade(journal.state, name)) await recordAttached(journal, name);
}

/** Records that a machine may hold data, because its history is unknown here. */
export async function recordAttached(journal: Journal, name: string): Promise<void> {
  if (!journal.state.met.has(name)) await journal.record({ kind: "met", machine: name });
}
